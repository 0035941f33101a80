\name{question}
\alias{question}
\alias{fed_glm}
\alias{fed_coxph}
\alias{fed_survfit}
\alias{fed_table1}
\alias{propensity}
\alias{study}
\title{Build a question}
\description{
These functions describe an analysis or a study without running it. Pass the question to \code{\link{rehearse}} or
\code{\link{submit}}. Printing it shows its keys as JSON, which the command \command{anabranch run analyze} also reads.
}
\usage{
fed_glm(formula, family = "gaussian", ...)
fed_coxph(formula, ...)
fed_survfit(formula, times, ...)
fed_table1(formula, ...)
propensity(formula, ...)
question(kind, ...)
study(..., cohort = NULL)
}
\arguments{
\item{formula}{Such as \code{died ~ treated + age} or \code{Surv(days, dead) ~ treated}. Table 1 takes
  \code{~ age + sex | treated}, and \code{propensity} takes \code{treated ~ age + sex}.}
\item{family}{A name such as \code{"binomial"}, or a \code{\link[stats]{family}}.}
\item{times}{The times of the curves, or a grid such as \code{c(every = 1, until = 365)}.}
\item{kind}{The kind of a question that has no formula, such as \code{"boosting"}.}
\item{...}{Further keys of the question, such as \code{categories}, \code{where} or \code{weights}. For \code{study},
  the questions by name.}
\item{cohort}{A list of the keys that all analyses of the study share.}
}
\details{
A formula can have columns, their products, \code{`@site`}, \code{log(x)}, \code{factor(x, levels)},
\code{rcs(x, knots)}, \code{offset()}, \code{strata()} and \code{cluster()}. Any other part is an error that names it.

The tables stay at the sites, so a categorical column must be declared, with \code{factor} or under \code{categories}.
Its first value is the reference. A Cox model is stratified by site.
}
\value{A question. \code{propensity} returns a value for the key \code{weights}.}
\examples{
main <- fed_glm(died ~ treated + age + factor(sex, c("F", "M")), binomial,
                weights = propensity(treated ~ age + log(creatinine)))
protocol <- study(main = main, curves = fed_survfit(Surv(days, dead) ~ 1, c(every = 1, until = 180)),
                  cohort = list(where = list(age = c(min = 18))))
}
