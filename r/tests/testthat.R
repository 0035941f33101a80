# SPDX-License-Identifier: Apache-2.0
library(testthat)
library(anabranch)

test_check("anabranch")
