# SPDX-License-Identifier: Apache-2.0
# Builds questions. Each is a list with the keys of its YAML file, which the Python package checks.

question <- function(kind, ...) {
  new_question(list(kind = kind), list(...))
}

fed_glm <- function(formula, family = "gaussian", ...) {
  keys <- new_keys(formula)
  own <- c(list(kind = "glm", outcome = column_of(formula[[2]], keys)), family_of(family),
           right_side(formula, keys, c("offset", "cluster", "|")))
  new_question(c(own, collected(keys)), list(...))
}

fed_coxph <- function(formula, ...) {
  keys <- new_keys(formula)
  own <- c(list(kind = "cox"), follow_up_of(formula, keys),
           right_side(formula, keys, c("strata", "cluster"), needs_intercept = FALSE))
  new_question(c(own, collected(keys)), list(...))
}

fed_survfit <- function(formula, times, ...) {
  keys <- new_keys(formula)
  own <- c(list(kind = "kaplan-meier", times = as.list(times)), follow_up_of(formula, keys),
           group_of(formula[[3]], keys))
  new_question(c(own, collected(keys)), list(...))
}

fed_table1 <- function(formula, ...) {
  keys <- new_keys(formula, sides = 1)
  group <- NULL
  if (function_of(formula[[2]]) == "|") {
    group <- group_of(formula[[2]][[3]], keys)
    formula[[2]] <- formula[[2]][[2]]
  }
  own <- c(list(kind = "table1", columns = right_side(formula, keys)$terms), group)
  new_question(c(own, collected(keys)), list(...))
}

propensity <- function(formula, ...) {
  keys <- new_keys(formula)
  own <- c(list(treatment = column_of(formula[[2]], keys)), right_side(formula, keys), list(...))
  structure(list(propensity = own), columns = collected(keys))
}

study <- function(..., cohort = NULL) {
  analyses <- list(...)
  require_names(analyses, "each analysis of a study")
  structure(c(if (length(cohort)) list(cohort = with_lists(cohort)), list(analyses = lapply(analyses, with_lists))),
            class = "anabranch_question")
}

print.anabranch_question <- function(x, ...) {
  writeLines(jsonlite::toJSON(as_setting(x), auto_unbox = TRUE, digits = NA, null = "null", pretty = TRUE))
  invisible(x)
}

# R's Gamma() has another default link than the family gamma, so a link is never assumed.
family_of <- function(family) {
  if (is.character(family)) return(list(family = tolower(family)))
  if (is.function(family)) family <- family()
  name <- tolower(family$family)
  c(list(family = name), if (!identical(family$link, default_links[[name]])) list(link = family$link))
}

default_links <- list(binomial = "logit", poisson = "log", gaussian = "identity", gamma = "log")

# own: what the formula has given. more: the other arguments
new_question <- function(own, more) {
  require_names(more, "each argument after the formula")
  for (keys in list(attr(more$weights, "columns"), more)) {
    for (key in names(keys)) own[[key]] <- merged(own[[key]], with_lists(keys)[[key]], key)
  }
  if (!is.null(own$cluster) && is.null(own$errors)) own$errors <- "clustered"
  structure(own, class = "anabranch_question")
}

merged <- function(own, more, key) {
  if (is.null(own)) return(more)
  if (!key %in% c("derive", "categories")) fail(key, " is given twice: leave out the argument")
  for (name in names(more)) {
    if (!identical(as_setting(own[[name]] %||% more[[name]]), as_setting(more[[name]]))) {
      fail(key, " of ", name, " is given twice, in different ways")
    }
    own[[name]] <- more[[name]]
  }
  own
}

# R cannot tell one value from a list of one.
with_lists <- function(keys) {
  listed <- intersect(names(keys), c("terms", "columns", "strata", "differs_by_site"))
  keys[listed] <- lapply(keys[listed], as.list)
  if (!is.null(keys$categories)) keys$categories <- lapply(keys$categories, as.list)
  keys
}

require_names <- function(values, what) {
  if (length(values) && (is.null(names(values)) || !all(nzchar(names(values))) || anyDuplicated(names(values)))) {
    fail(what, " needs a name of its own")
  }
}
