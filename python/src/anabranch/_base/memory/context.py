# SPDX-License-Identifier: Apache-2.0
"""What code below the memory budget needs to know about the calling thread."""
from __future__ import annotations

import contextvars
import pathlib
import threading
import types

# Set in the thread of a simulated site. The site plans as usual, but cannot measure its own memory.
shared_process = contextvars.ContextVar("shared_process", default=False)
# Set in the thread of a site that has max_memory.
has_budget = contextvars.ContextVar("has_budget", default=False)
# The bytes by which the worker of an app's process has grown. They count against the same budget.
worker_growth = types.SimpleNamespace(size=0)
# True while fit runs only to be measured. Values that depend on the model are meaningless then.
in_dry_run = contextvars.ContextVar("in_dry_run", default=False)
# Set when the loop calls `Ask.micro_batches`, whose parts need not divide the batch size.
splits_batches = contextvars.ContextVar("splits_batches", default=False)
# The folder of the checkpoint that is being read, which may have moved since it was written.
reading_from: contextvars.ContextVar[pathlib.Path | None] = contextvars.ContextVar("folder", default=None)
# Running threads of this package that allocate next to nothing.
own_threads: set[threading.Thread] = set()
