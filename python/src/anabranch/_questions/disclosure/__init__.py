# SPDX-License-Identifier: Apache-2.0
"""The disclosure rule: which numbers may leave the sites. See docs/disclosure.md.

A number is shown exactly if it rests on at least five pooled rows from at least three sites. Otherwise it is
merged with its neighbors or suppressed. Programs apply the rule through the methods of `limits.Limits`.
"""
