# SPDX-License-Identifier: Apache-2.0
"""Studies: several named questions that are one run, and share its sums. See docs/studies.md."""
