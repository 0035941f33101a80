data:
  train: train.csv
  test: test.csv
# To decide on each analysis and statistics run with `anabranch site review`:
# analyses_need_approval: true
# To accept only the runs that fit a named permission:
# permissions:
#   pilot:
#     researchers: [operator]
#     datasets: [train, test]
#     columns: all
#     kinds: [statistics, training, evaluation]
#     until: 2030-12-31
