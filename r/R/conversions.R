# SPDX-License-Identifier: Apache-2.0
# Converts values to and from the JSON of a call.

# R writes c(a = 1) for both a vector and a mapping.
as_setting <- function(value) {
  if (is.factor(value) || inherits(value, "Date")) value <- as.character(value)
  if (is.list(value) || length(value) > 1 || !is.null(names(value))) return(lapply(unclass(value), as_setting))
  if (anyNA(value) || any(is.infinite(value))) fail("a question cannot contain ", value, ": leave out that value or bound")
  if (is.numeric(value)) as.double(value) else value
}

as_table <- function(table) {
  if (is.character(table)) return(path.expand(table))
  if (!is.data.frame(table)) {
    if (!is.list(table)) fail("a table must be a data frame or the path of a file, but is of class ", class(table)[1])
    return(lapply(table, as_table))
  }
  if (anyDuplicated(names(table))) fail("the table has two columns named ", names(table)[anyDuplicated(names(table))])
  list(.frame = lapply(Filter(function(each) is.atomic(each) && is.null(dim(each)), as.list(table)), as_column))
}

# An infinite number stays text, because JSON would make it a missing value.
as_column <- function(values) {
  is_number <- (is.numeric(values) || inherits(values, "difftime")) && !any(is.infinite(values))
  I(if (is_number) as.double(values) else if (is.logical(values)) as.vector(values) else as.character(values))
}

from_json <- function(value) {
  if (!is.list(value)) return(value)
  if (identical(names(value), ".frame")) return(list2DF(lapply(value$.frame, function(own) from_json(own) %||% NA[0])))
  if (!is.null(names(value)) || any(vapply(value, is.list, TRUE))) return(lapply(value, from_json))
  value[lengths(value) == 0] <- NA
  unlist(value)
}
