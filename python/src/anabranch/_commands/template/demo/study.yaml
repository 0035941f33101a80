# Is the treatment associated with death within a year? The data is synthetic, with a true odds ratio of 0.6.

# What all analyses share.
cohort:
  where: {age: {min: 18}}
  derive: {log_creatinine: {log: creatinine}}
  categories: {treated: [0, 1], sex: [F, M]}

analyses:
  baseline: {kind: table1, group: treated, columns: [age, sex, creatinine]}
  main: {kind: glm, family: binomial, outcome: died, terms: [treated, age, sex, log_creatinine]}
  older: {like: main, where: {age: {min: 65}}}
  # survival: {kind: cox, time: days, event: died, terms: [treated, age, sex, log_creatinine]}
