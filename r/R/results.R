# SPDX-License-Identifier: Apache-2.0
# Results are plain R lists, so that saveRDS() keeps them.

as_result <- function(found) {
  if (is.data.frame(found)) return(found)
  if ("analyses" %in% names(found)) {
    return(structure(lapply(found$analyses, as_result), errors = found$errors, text = found$text,
                     class = "anabranch_study_result"))
  }
  kind <- if ("strength" %in% names(found)) "anabranch_penalized" else if ("params" %in% names(found)) "anabranch_regression"
  structure(found, class = c(kind, "anabranch_result"))
}

`[[.anabranch_study_result` <- function(x, i) {
  if (is.character(i) && i %in% names(attr(x, "errors"))) fail(i, " has no result: ", attr(x, "errors")[[i]])
  unclass(x)[[i]]
}

`$.anabranch_study_result` <- function(x, name) {
  x[[name]]
}

print.anabranch_study_result <- function(x, ...) {
  writeLines(attr(x, "text"))
  invisible(x)
}

print.anabranch_result <- function(x, ...) {
  writeLines(x$text)
  invisible(x)
}

print.anabranch_summary <- print.anabranch_result

summary.anabranch_result <- function(object, ...) {
  coefficients <- if (inherits(object, "anabranch_regression")) {
    letter <- if (all(is.na(object$df))) "z" else "t"
    matrix(c(object$params, object$bse, object$tvalues, object$pvalues), ncol = 4, dimnames = list(
      terms_of(object), c("Estimate", "Std. Error", paste(letter, "value"), sprintf("Pr(>|%s|)", letter))))
  }
  structure(list(text = object$text, table = object$table, coefficients = coefficients), class = "anabranch_summary")
}

as.data.frame.anabranch_result <- function(x, ...) {
  x$table
}

nobs.anabranch_result <- function(object, ...) {
  object$nobs
}

terms_of <- function(fit) {
  sub("^Intercept$", "(Intercept)", fit$table$term)
}

coef.anabranch_regression <- function(object, ...) {
  stats::setNames(object$params, terms_of(object))
}

coef.anabranch_penalized <- coef.anabranch_regression

vcov.anabranch_penalized <- function(object, ...) {
  fail("a penalized model has no standard errors, because the penalty biases its coefficients")
}

confint.anabranch_penalized <- function(object, parm, level = 0.95, ...) {
  stats::vcov(object)
}

vcov.anabranch_regression <- function(object, ...) {
  structure(do.call(rbind, as.list(object$covariance)), dimnames = rep(list(terms_of(object)), 2))
}

confint.anabranch_regression <- function(object, parm, level = 0.95, ...) {
  shares <- 0.5 + c(-0.5, 0.5) * level
  half <- object$bse * stats::qt(shares[2], ifelse(is.na(object$df), Inf, object$df))
  limits <- cbind(object$params - half, object$params + half)
  dimnames(limits) <- list(terms_of(object), paste(format(100 * shares, trim = TRUE), "%"))
  limits[parm, , drop = FALSE]
}

logLik.anabranch_regression <- function(object, ...) {
  if (is.null(object$llf)) fail("this model has no log-likelihood")
  structure(object$llf, df = round(object$aic / 2 + object$llf), nobs = object$nobs, class = "logLik")
}

predict.anabranch_result <- function(object, newdata, type = c("link", "response"), ...) {
  if (missing(newdata)) fail("predict() needs newdata, because the fitted rows stay at the sites")
  require_no_more(...)
  means <- in_python("predict", document = object$document, table = as_table(newdata))
  means <- if (is.list(means)) do.call(rbind, means) else as.double(means)
  asked <- object$analysis
  if (match.arg(type) == "response" || asked$kind != "glm") return(means)
  stats::make.link(asked$link %||% default_links[[asked$family]] %||% "log")$linkfun(means)
}

require_no_more <- function(...) {
  if (...length()) fail("these arguments are not supported: ", toString(...names()))
}

# The names of the arguments and of the columns are those of broom.
tidy.anabranch_regression <- function(x, conf.int = FALSE, conf.level = 0.95, exponentiate = FALSE, ...) {
  scaled <- function(values) unname(if (exponentiate) exp(values) else values)
  found <- data.frame(term = terms_of(x), estimate = scaled(x$params), std.error = x$bse,
                      statistic = x$tvalues, p.value = x$pvalues)
  if (conf.int) found[c("conf.low", "conf.high")] <- scaled(confint(x, level = conf.level))
  found
}

tidy.anabranch_penalized <- function(x, exponentiate = FALSE, ...) {
  require_no_more(...)
  data.frame(term = terms_of(x), estimate = if (exponentiate) exp(x$params) else x$params, lambda = x$strength)
}

tidy.anabranch_result <- function(x, ...) {
  titles <- c(at_risk = "n.risk", events = "n.event", censored = "n.censor", survival = "estimate",
              low = "conf.low", high = "conf.high", group = "strata")
  if (x$analysis$kind != "kaplan-meier") return(x$table)
  stats::setNames(x$table, ifelse(names(x$table) %in% names(titles), titles[names(x$table)], names(x$table)))
}

glance.anabranch_result <- function(x, ...) {
  list2DF(Filter(Negate(is.null), list(
    logLik = x[["llf"]], AIC = x[["aic"]], deviance = x[["deviance"]], concordance = x[["concordance"]],
    statistic.logrank = x[["logrank"]]$statistic, p.value.logrank = x[["logrank"]]$pvalue,
    lambda = x[["strength"]], site.variance = x[["site_variance"]], nobs = x[["nobs"]], sites = length(x[["sites"]]))))
}
