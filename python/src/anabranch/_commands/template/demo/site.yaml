# Where this site's data is.
data:
  train: train.csv
  test: test.csv

# The columns that each kind of question may use. The site refuses all others.
statistics:
  train: [age, sex, creatinine, treated, days, died]
analyses:
  train:
    table1: [age, sex, creatinine, treated, days, died]
    glm: [age, sex, creatinine, treated, days, died]
    cox: [age, sex, creatinine, treated, days, died]
    kaplan-meier: [age, sex, creatinine, treated, days, died]

# The columns by which a question may select patients.
where:
  train: [age, sex, creatinine, treated]

# The columns from which a question may compute others.
derive:
  train: [age, creatinine]
