# SPDX-License-Identifier: Apache-2.0
"""Evaluation runs, in which sites score a model on their test rows. See docs/evaluation.md."""
