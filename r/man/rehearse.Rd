\name{rehearse}
\alias{rehearse}
\alias{connect}
\alias{submit}
\alias{result}
\alias{analyze}
\alias{list_runs}
\alias{list_sites}
\title{Run a question}
\description{
\code{rehearse} runs a question on local tables, and needs Java. The other functions work with a server:
\code{submit} queues a run, \code{result} waits for it, and \code{analyze} does both.

Errors that you must fix have the class \code{anabranch_error}, and warnings about a result have the class
\code{anabranch_warning}.
}
\usage{
rehearse(question, tables, masked = NULL)
connect(invitation = NULL, state = NULL)
submit(server, question, sites = NULL, name = NULL, settings = NULL)
result(server, run)
analyze(server, question, ...)
list_runs(server)
list_sites(server)
}
\arguments{
\item{question}{A \code{\link{question}} or study, or the path of its YAML file.}
\item{tables}{A list with a data frame for each site, or with the path of its table or of its \file{site.yaml}. Only
  a \file{site.yaml} applies the disclosure rule.}
\item{masked}{Whether to use secure aggregation.}
\item{invitation}{The path of a researcher's invitation.}
\item{state}{For the operator, the server's state folder instead.}
\item{server}{What \code{connect} has returned.}
\item{sites}{The names of the sites that take part. The default is all.}
\item{name}{A name by which to recognize the run.}
\item{settings}{A list with keys of \file{federation.yaml}.}
\item{run}{The id that \code{submit} has returned.}
\item{...}{Arguments of \code{submit}.}
}
\value{
\code{rehearse}, \code{result} and \code{analyze} return a \link[=anabranch_result]{result}, or for a study a list of
results by name. \code{list_runs} and \code{list_sites} return data frames.
}
\examples{
\dontrun{
fit <- rehearse(fed_glm(mpg ~ wt), split(mtcars, mtcars$cyl))
fit <- analyze(connect("researcher.invite"), fed_glm(died ~ treated + age, binomial))
}
}
