# SPDX-License-Identifier: Apache-2.0
# One rehearsal of a study, compared with R's own fits of the pooled rows.

skip_if(!nzchar(Sys.getenv("ANABRANCH_PYTHON")), "ANABRANCH_PYTHON must name a Python that has anabranch[simulate]")
library(survival)

rows <- transform(rotterdam, site = rep(c("north", "south", "south", "west", "west", "west"), length.out = 2982),
                  is_old = age > 60, grade = ifelse(grade == 2, "low", "high"))
rows$nodes[seq(1, 2982, 40)] <- NA
rows$is_old[seq(2, 2982, 50)] <- NA
rows$grade[seq(3, 2982, 60)] <- NA
rows$size[seq(4, 2982, 70)] <- NA
terms <- death ~ hormon * nodes + size + factor(grade, c("high", "low")) + log(age) + factor(is_old, c(FALSE, TRUE))
found <- suppressWarnings(rehearse(study(
  cohort = list(categories = list(size = levels(rows$size))),
  main = fed_glm(terms, binomial),
  hazards = fed_coxph(Surv(dtime, death) ~ hormon + nodes + strata(size)),
  curves = fed_survfit(Surv(dtime, death) ~ factor(hormon, 0:1), c(every = 1, until = 7100)),
  baseline = fed_table1(~ age + size | factor(hormon, 0:1)),
  weighted = fed_glm(death ~ hormon, binomial, weights = propensity(hormon ~ age + nodes + size)),
  mixed = fed_glm(death ~ hormon + age + (1 | site), binomial),
  lasso = fed_glm(death ~ hormon + age, binomial, penalty = list(l1_ratio = 1, lambda = 1e-9)),
  summary = question("statistics", columns = "nodes"),
  collinear = fed_glm(death ~ age + older, derive = list(older = list(scale = "age", subtract = -1)))
), split(rows, rows$site)), classes = "anabranch_warning")

test_that("a GLM equals glm(), with missing values of every type", {
  pooled <- glm(terms, binomial, rows, control = list(epsilon = 1e-14))
  expect_equal(nobs(found$main), nobs(pooled))
  expect_equal(coef(found$main), coef(pooled), tolerance = 1e-6, ignore_attr = TRUE)
  expect_equal(vcov(found$main), vcov(pooled), tolerance = 1e-6, ignore_attr = TRUE)
  expect_equal(coef(summary(found$main)), coef(summary(pooled)), tolerance = 1e-6, ignore_attr = TRUE)
  expect_equal(confint(found$main, "hormon", 0.9), confint.default(pooled, "hormon", 0.9), tolerance = 1e-6)
  expect_equal(AIC(found$main), AIC(pooled))
  expect_equal(glance(found$main)$deviance, deviance(pooled))
  expect_equal(tidy(found$main, conf.int = TRUE, exponentiate = TRUE)$conf.low, exp(confint.default(pooled)[, 1]),
               tolerance = 1e-6, ignore_attr = TRUE)
  for (type in c("link", "response")) {
    expect_warning(own <- predict(found$main, rows[1:9, ], type), class = "anabranch_warning")
    expect_equal(own, unname(predict(pooled, rows[1:9, ], type)), tolerance = 1e-6)
  }
})

test_that("a random intercept and a penalty have the methods that suit them", {
  pooled <- glm(death ~ hormon + age, binomial, rows)
  expect_equal(glance(found$mixed)$site.variance, 0)  # the sites are arbitrary
  expect_equal(coef(summary(found$mixed))[, 1:2], coef(summary(pooled))[, 1:2], tolerance = 1e-3)
  expect_equal(coef(found$lasso), coef(pooled), tolerance = 1e-5)
  expect_equal(tidy(found$lasso, exponentiate = TRUE)$estimate, unname(exp(coef(pooled))), tolerance = 1e-5)
  expect_equal(predict(found$lasso, rows[1:3, ]), unname(predict(pooled, rows[1:3, ])), tolerance = 1e-5)
  expect_output(print(summary(found$lasso)), "Lasso")
  expect_error(confint(found$lasso), "no standard errors", class = "anabranch_error")
  for (other in c(death ~ age + (age | site), death ~ age + (1 | ward))) {
    expect_error(fed_glm(other), "the only random effect", class = "anabranch_error")
  }
})

test_that("survival results equal those of the package survival", {
  pooled <- coxph(Surv(dtime, death) ~ hormon + nodes + strata(size, site), rows)
  expect_equal(coef(found$hazards), coef(pooled), tolerance = 1e-6)
  expect_equal(vcov(found$hazards), vcov(pooled), tolerance = 1e-6)
  curve <- subset(tidy(found$curves), strata == 1 & n.event > 0)
  expect_equal(curve$estimate, summary(survfit(Surv(dtime, death) ~ 1, rows, subset = hormon == 1))$surv)
  expect_equal(glance(found$curves)$statistic.logrank, survdiff(Surv(dtime, death) ~ hormon + strata(site), rows)$chisq)
})

test_that("tables are data frames", {
  expect_equal(found$summary$mean, mean(rows$nodes, na.rm = TRUE))
  expect_s3_class(as.data.frame(found$baseline), "data.frame")
  expect_lt(max(abs(found$weighted$balance$`weighted SMD`)), max(abs(found$weighted$balance$SMD)))
  expect_output(print(found), "hazard ratio")
})

test_that("a saved result still works", {
  file <- tempfile()
  saveRDS(found, file)
  expect_identical(confint(readRDS(file)$main), confint(found$main))
})

test_that("each plot covers its values", {
  pdf(NULL)
  on.exit(dev.off())
  plot(found$hazards)
  expect_true(all(findInterval(confint(found$hazards) / log(10), par("usr")[1:2]) == 1))
  plot(found$curves, main = "Survival")
  expect_gt(par("usr")[2], max(rows$dtime))
  plot(found$weighted, "balance")
  expect_gt(par("usr")[2], max(abs(found$weighted$balance$SMD)))
  plot(found$weighted, "overlap")
  expect_gt(par("usr")[4], 1)
  expect_error(plot(found$main, "balance"), "has the plots forest", class = "anabranch_error")
})

test_that("errors are R conditions", {
  expect_error(found$collinear, "older is collinear with age", class = "anabranch_error")
  expect_error(rehearse(fed_glm(death ~ age, "binomal"), list(rows)), "^[^:]*family", class = "anabranch_error")
  expect_output(print(fed_glm(y ~ x)), '"kind": "glm",')
  expect_error(connect("absent.invite"), "absent.invite", class = "anabranch_error")
})
