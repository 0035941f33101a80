# Is the treatment associated with death? The tables in this folder are synthetic.
cohort:
  categories: {treated: [0, 1], sex: [F, M]}
analyses:
  baseline: {kind: table1, group: treated, columns: [age, sex, creatinine]}
  main: {kind: glm, family: binomial, outcome: died, terms: [treated, age, sex, creatinine]}
