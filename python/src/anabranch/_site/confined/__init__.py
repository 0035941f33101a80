# SPDX-License-Identifier: Apache-2.0
"""Runs an app in a child process of the run's worker, which keeps the site's keys and applies its policy.

The worker starts the child with `process`, in the `sandbox`, and uses it through `runs` and `remote_trainer`.
The child begins in `main`, and trains in `local_trainer`. The two talk through a `channel`. The worker trusts
nothing that the child sends or writes.
"""
