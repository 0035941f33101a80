# The three sites of the Compose profile `study` share this file. Each has its own table.
data:
  train: /data/train.csv
tables:
  train:
    columns:
      age: {unit: years}
      creatinine: {unit: mg/dl}
      sex: {categories: [F, M]}
analyses:
  train:
    table1: [age, sex, creatinine, treated, died]
    glm: [age, sex, creatinine, treated, died]
