\name{anabranch_result}
\alias{anabranch_result}
\alias{predict.anabranch_result}
\alias{plot.anabranch_result}
\alias{tidy.anabranch_regression}
\alias{tidy}
\alias{glance}
\title{The result of an analysis}
\description{
A result is a list with the attributes of the Python result, such as \code{table}, \code{flow}, \code{balance} and
\code{notes}. Its tables are data frames, in which a suppressed number is \code{NA}. \code{saveRDS} keeps it.

All results have \code{print}, \code{summary}, \code{nobs}, \code{as.data.frame}, \code{tidy} and \code{glance}.
Regressions also have \code{coef}, \code{vcov}, \code{logLik} and \code{confint}, whose intervals are Wald's.
A penalized one has only \code{coef}.
}
\usage{
\method{predict}{anabranch_result}(object, newdata, type = c("link", "response"), ...)
\method{plot}{anabranch_result}(x, which = NULL, ...)
\method{tidy}{anabranch_regression}(x, conf.int = FALSE, conf.level = 0.95, exponentiate = FALSE, ...)
}
\arguments{
\item{object, x}{A result. Only GLMs and boosted trees predict.}
\item{newdata}{A data frame, or the path of a table.}
\item{type}{For a GLM, whether to return the linear predictor or the mean. Trees always return the mean.}
\item{which}{\code{"forest"}, \code{"curves"}, \code{"cross_validation"}, \code{"balance"} or \code{"overlap"}.
  The default is the first of these that the result has.}
\item{conf.int, conf.level}{Whether to add intervals, and their level.}
\item{exponentiate}{Whether to return ratios instead of coefficients.}
\item{...}{For \code{plot}, graphical parameters.}
}
\value{\code{predict} returns a value for each row, and \code{NA} for a row that cannot be scored.}
