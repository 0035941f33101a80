# SPDX-License-Identifier: Apache-2.0

keys <- function(question) as_setting(question)

test_that("a formula becomes the keys of a question", {
  sexes <- c("F", "M")
  found <- keys(fed_glm(visits ~ age * factor(sex, sexes) + log(creatinine) + `@site` + offset(log(years)), poisson,
                        where = list(age = c(min = 18))))
  expect_mapequal(found, list(
    kind = "glm", outcome = "visits", family = "poisson", offset = "log(years)",
    terms = list("age", "sex", "log(creatinine)", "@site", "age:sex"), categories = list(sex = list("F", "M")),
    derive = list("log(years)" = list(log = "years"), "log(creatinine)" = list(log = "creatinine")),
    where = list(age = list(min = 18L))))
})

test_that("R's operators are expanded", {
  expect_equal(keys(fed_glm(y ~ (a + b + c)^2 - b:c - c))$terms, list("a", "b", "a:b", "a:c"))
  expect_equal(keys(fed_glm(y ~ `blood pressure`))$terms, list("blood pressure"))
  expect_equal(keys(fed_glm(y ~ 1))$terms, list())
})

test_that("a survival formula has its times, strata and clusters", {
  expect_mapequal(keys(fed_coxph(survival::Surv(start, stop, dead) ~ age + strata(ward, sex) + cluster(family))), list(
    kind = "cox", entry = "start", time = "stop", event = "dead", terms = list("age"), strata = list("ward", "sex"),
    cluster = "family", errors = "clustered"))
  expect_mapequal(keys(fed_survfit(Surv(event = dead, time = days) ~ arm, 30)),
                  list(kind = "kaplan-meier", time = "days", event = "dead", group = "arm", times = list(30L)))
  expect_mapequal(keys(fed_table1(~ age + sex | arm)), list(kind = "table1", columns = list("age", "sex"), group = "arm"))
})

test_that("the columns of a propensity model are declared for the whole question", {
  found <- keys(fed_glm(y ~ arm, weights = propensity(arm ~ log(age) + factor(sex, 1:2), estimand = "att")))
  expect_equal(found$weights, list(propensity = list(treatment = "arm", terms = list("log(age)", "sex"), estimand = "att")))
  expect_equal(found[c("derive", "categories")],
               list(derive = list("log(age)" = list(log = "age")), categories = list(sex = list(1L, 2L))))
})

test_that("a link other than the default is never dropped", {
  expect_equal(fed_glm(y ~ x, Gamma)$link, "inverse")
  expect_null(fed_glm(y ~ x, Gamma("log"))$link)
})

test_that("any other part is refused by name", {
  refused <- function(question, text) expect_error(question, text, fixed = TRUE, class = "anabranch_error")
  refused(fed_glm(y ~ poly(age, 2)), "poly(age, 2)")
  refused(fed_glm(y ~ log(age + 1)), "age + 1")
  refused(fed_glm(y ~ log(age, 10)), "log(age, 10)")
  refused(fed_glm(y ~ factor(sex)), "factor(sex): list its levels")
  refused(fed_glm(y ~ rcs(age, 4)), "list the knots")
  refused(fed_glm(y ~ .), "name each column")
  refused(fed_glm(y ~ 0 + x), "always has an intercept")
  refused(fed_glm(cbind(a, b) ~ x), "cbind(a, b)")
  refused(fed_glm(y ~ x + offset(a) + offset(b)), "only one offset")
  refused(fed_glm(y ~ x + strata(ward)), "strata(ward)")
  refused(fed_coxph(Surv(days, status == 2) ~ x), "status == 2")
  refused(fed_coxph(Surv(days, dead, type = "left") ~ x), "type = \"left\"")
  refused(fed_coxph(Surv(days, dead) ~ x * strata(ward)), "strata(ward): it cannot be part of a product")
  refused(fed_coxph(Surv(days, dead) ~ x + offset(z)), "offset(z)")
  refused(fed_survfit(Surv(days, dead) ~ a + b, 1:9), "only one group")
  refused(fed_glm(y ~ factor(sex, 1:2), categories = list(sex = 2:1)), "given twice")
  refused(fed_glm(y ~ x, terms = "z"), "given twice")
  refused(study(fed_glm(y ~ x)), "needs a name")
})

test_that("Python comes from the commit of this package", {
  expect_equal(source_url(list(RemoteType = "xgit", RemoteUrl = "file:///repository", RemoteSha = "abc")),
               "git+file:///repository@abc")
  expect_null(source_url(list()))
})
