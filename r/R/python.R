# SPDX-License-Identifier: Apache-2.0
# Calls the Python package in a process of its own, and turns its errors and warnings into R conditions.

fail <- function(...) {
  stop(errorCondition(paste0(...), class = "anabranch_error"))
}

in_python <- function(call, ...) {
  files <- tempfile(c("request", "reply"), fileext = ".json")
  on.exit(unlink(files))
  jsonlite::write_json(list(call = call, ...), files[1], auto_unbox = TRUE, digits = I(17), na = "null", null = "null")
  status <- system2(python(call == "rehearse"), c("-P", "-m", "anabranch._commands.for_r", shQuote(files)))
  if (status != 0) {
    fail(python(), " has ended with the message above. It needs the Python package anabranch[tables] of this release")
  }
  reply <- jsonlite::read_json(files[2])
  for (text in reply$warnings) warning(warningCondition(text, class = "anabranch_warning"))
  if (!is.null(reply$error)) fail(reply$error)
  from_json(reply$value)
}

# The commit from which this package was installed, as pip writes it.
source_url <- function(installed = utils::packageDescription("anabranch")) {
  url <- switch(installed$RemoteType %||% "none",
    github = sprintf("https://github.com/%s/%s", installed$RemoteUsername, installed$RemoteRepo),
    git = , git2r = , xgit = installed$RemoteUrl)
  if (!is.null(url)) sprintf("git+%s@%s", url, installed$RemoteSha)
}

# Returns the interpreter to use. The first call installs the Python packages of this package's commit.
python <- function(needs_server = FALSE) {
  if (nzchar(own <- Sys.getenv("ANABRANCH_PYTHON"))) return(own)
  if (is.null(url <- source_url())) {
    fail("this package was not installed from a git URL: set ANABRANCH_PYTHON to a Python that has anabranch[tables]")
  }
  folder <- file.path(tools::R_user_dir("anabranch", "cache"), sub(".*@", "", url))
  on_windows <- .Platform$OS.type == "windows"
  interpreter <- file.path(folder, if (on_windows) "Scripts/python.exe" else "bin/python")
  pip <- function(name, path) c("-m", "pip", "install", "--quiet", sprintf("%s @ %s#subdirectory=%s", name, url, path))
  once(folder, "the environment", "Python 3.15", if (on_windows) "py" else "python3.15",
       c(if (on_windows) "-3.15", "-m", "venv", folder))
  once(folder, "anabranch", "git", interpreter, pip("anabranch[tables]", "python"))
  if (needs_server) {
    once(folder, "anabranch-simulate", "JDK 25 and Maven 3.10", interpreter, pip("anabranch-simulate", "python/simulate"))
  }
  interpreter
}

# Runs one step of the installation, unless it has succeeded before.
once <- function(folder, name, needs, program, arguments) {
  if (file.exists(done <- file.path(folder, paste(name, "is installed")))) return()
  message("Installing ", name, " in ", folder)
  if (suppressWarnings(system2(program, shQuote(arguments))) != 0) {
    fail("cannot install ", name, ", which needs ", needs, " on the PATH. You can also set ANABRANCH_PYTHON")
  }
  file.create(done)
}
