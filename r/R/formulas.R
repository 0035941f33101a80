# SPDX-License-Identifier: Apache-2.0
# Translates a formula into the keys of a question. The sites evaluate no text, so any other part is refused.

refuse <- function(part, remedy = "define it under `derive`, and use that name") {
  fail("the formula cannot contain ", deparse1(part), ": ", remedy)
}

function_of <- function(part) {
  if (is.call(part)) sub("^[[:alnum:].]+::", "", deparse1(part[[1]])) else ""
}

# Matches a call to the arguments of `signature`.
arguments_of <- function(part, signature) {
  tryCatch(as.list(match.call(signature, part))[-1], error = function(problem) {
    refuse(part, paste0(function_of(part), "() takes only ", toString(names(formals(signature))), " here"))
  })
}

# `keys` is an environment, which collects the derived columns and the categories of one formula.
new_keys <- function(formula, sides = 2) {
  if (!inherits(formula, "formula") || length(formula) != sides + 1) {
    fail("expected a formula such as ", c("~ age + sex", "died ~ treated + age")[sides])
  }
  if ("." %in% all.vars(formula)) refuse(quote(.), "name each column, because the table stays at the sites")
  list2env(list(derive = list(), categories = list(), scope = environment(formula)))
}

collected <- function(keys) {
  Filter(length, mget(c("derive", "categories"), keys))
}

# Returns the name of the column that a part stands for.
column_of <- function(part, keys) {
  if (is.name(part)) return(as.character(part))
  switch(function_of(part),
    "(" = column_of(part[[2]], keys),
    "|" = refuse(part, "only fed_glm() has a random effect, and only (1 | site)"),
    log = {
      input <- column_of(arguments_of(part, function(x) NULL)$x, keys)
      derived(keys, sprintf("log(%s)", input), list(log = input))
    },
    rcs = {
      given <- arguments_of(part, function(x, parms) NULL)
      knots <- eval(given$parms, keys$scope)
      if (length(knots) < 3) refuse(part, "list the knots, as in rcs(age, c(30, 50, 70))")
      input <- column_of(given$x, keys)
      derived(keys, sprintf("rcs(%s)", input), list(spline = input, knots = knots))
    },
    factor = {
      given <- arguments_of(part, function(x, levels) NULL)
      if (is.null(given$levels)) refuse(part, "list its levels, as in factor(sex, c(\"F\", \"M\"))")
      name <- column_of(given$x, keys)
      keys$categories[[name]] <- as.list(eval(given$levels, keys$scope))
      name
    },
    refuse(part))
}

derived <- function(keys, name, definition) {
  if (!identical(keys$derive[[name]] %||% definition, definition)) fail("the formula defines ", name, " in two ways")
  keys$derive[[name]] <- definition
  name
}

# Returns the `terms` of the right side, and its `specials` by the name of their key.
right_side <- function(formula, keys, specials = character(), needs_intercept = TRUE) {
  parsed <- stats::terms(formula[c(1, length(formula))])
  if (needs_intercept && !attr(parsed, "intercept")) refuse(quote(-1), "the model always has an intercept")
  parts <- as.list(attr(parsed, "variables"))[-1]
  factors <- matrix(attr(parsed, "factors") > 0, length(parts))
  is_special <- vapply(parts, function_of, "") %in% specials
  found <- list()
  for (index in which(is_special)) {
    part <- parts[[index]]
    key <- function_of(part)
    if (any(colSums(factors)[factors[index, ]] > 1)) refuse(part, "it cannot be part of a product")
    if (key != "offset" && !any(factors[index, ])) next
    if (key == "|") {
      if (!deparse1(part) %in% c("1 | site", "1 | `@site`")) refuse(part, "the only random effect is (1 | site)")
      found$random <- list("@site")
      next
    }
    if (!is.null(names(part))) refuse(part, "it takes only columns")
    found[[key]] <- c(found[[key]], lapply(as.list(part)[-1], column_of, keys))
    if (key != "strata" && length(found[[key]]) > 1) refuse(part, paste("a model has only one", key))
  }
  for (part in parts[attr(parsed, "offset")]) if (!"offset" %in% specials) refuse(part, "only a GLM has an offset")
  products <- Filter(function(used) !any(used & is_special), asplit(factors, 2))
  terms <- lapply(products, function(used) paste(vapply(parts[used], column_of, "", keys), collapse = ":"))
  single <- setdiff(names(found), "strata")
  found[single] <- lapply(found[single], `[[`, 1)
  c(list(terms = unname(terms)), found)
}

follow_up_of <- function(formula, keys) {
  part <- formula[[2]]
  if (function_of(part) != "Surv") refuse(part, "the left side must be such as Surv(days, dead)")
  given <- arguments_of(part, function(time, time2, event) NULL)
  if (length(given) < 2) refuse(part, "name the event too, as in Surv(days, dead)")
  stats::setNames(lapply(given, column_of, keys), utils::tail(c("entry", "time", "event"), length(given)))
}

group_of <- function(part, keys) {
  if (identical(part, 1)) return(NULL)
  if (function_of(part) %in% c("+", "*", ":")) refuse(part, "there can be only one group")
  list(group = column_of(part, keys))
}
