# SPDX-License-Identifier: Apache-2.0
"""The operator's side of runs: submitting them, and reading and exporting their results."""
