# SPDX-License-Identifier: Apache-2.0
"""The page on which a data steward makes a site's decisions, and the report for an auditor."""
