# SPDX-License-Identifier: Apache-2.0
# Rehearses questions, and submits them to a server.

rehearse <- function(question, tables, masked = NULL) {
  if (is.data.frame(tables)) fail("tables must have one for each site, as split(rows, rows$site) gives")
  as_result(in_python("rehearse", tables = lapply(tables, as_table), analysis = as_given(question), masked = masked))
}

connect <- function(invitation = NULL, state = NULL) {
  absolute <- function(path) if (!is.null(path)) normalizePath(path, mustWork = FALSE)
  server <- list(invitation = absolute(invitation), state = absolute(state))
  list_runs(server)  # which finds a wrong file or address now
  server
}

submit <- function(server, question, sites = NULL, name = NULL, settings = NULL) {
  in_python("submit", server = server, analysis = as_given(question), sites = if (!is.null(sites)) as.list(sites),
            name = name, settings = if (length(settings)) as_setting(settings))
}

result <- function(server, run) {
  as_result(in_python("result", server = server, run = run))
}

analyze <- function(server, question, ...) {
  result(server, submit(server, question, ...))
}

list_runs <- function(server) {
  in_python("runs", server = server)
}

list_sites <- function(server) {
  in_python("sites", server = server)
}

# A question, or the path of its file.
as_given <- function(question) {
  if (is.character(question)) path.expand(question) else as_setting(question)
}
