# SPDX-License-Identifier: Apache-2.0
"""Keeps the import paths of earlier releases, which programs and stored pickles use.

An old path resolves to the same module object as the new one, so classes stay identical and patches apply.
"""
from __future__ import annotations

import importlib
import importlib.abc
import importlib.util
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

# Each package, with the former paths of the modules that it holds.
_PACKAGES = {
    "_base": "_durable factory formats randomness schedule seeding step_hooks "
             "text_file vectors",
    "_memory": "budget.allocator budget.data_limit budget.errors budget.process",
    "_tables": "_totals.frames _totals.tables",
    "_wire": "_session features notices records reported resolution schema_version signature "
             "signing_key writer_schema",
    "codec": "_noised frozen innovation lookahead tensor_list",
    "_storage": "archive spool vector_file",
    "_transport": "access block_cache cluster console download download_journal idle_readers local_login "
                  "model_wait runs topics transaction transfer transport_memory",
    "_data": "batches budget.micro_batches forward inputs metrics readings",
    "_model": "adapter base_digests batchnorm finite fixed frozen_blocks layout manifest model "
              "own_segments snapshot spans views weights wrappers",
    "_loop": "ask dp_gradients dp_rows extension method_steps score stepped steps",
    "_methods": "method_api method_checks method_loop method_run method_segments method_store "
                "method_tensors personal",
    "_site": "alone client early_manifest external_base fit_result local method_residual outbox "
             "replica state training trial uplink",
    "_server": "_java_locale jvm jvm_process kept_jvm",
    "simulation": "progress simulated_sites",
    "_audit": "audit_history audit_lists audit_methods audit_rules audit_step bands",
}
MOVED = {f"anabranch.{old}": f"anabranch.{package}.{old.rpartition('.')[2]}"
         for package, modules in _PACKAGES.items() for old in modules.split()}


class _Aliases(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    def find_spec(self, fullname: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return importlib.util.spec_from_loader(fullname, self) if fullname in MOVED else None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(MOVED[module.__name__])


def keep_attributes(package: str) -> None:
    """Lets `package.module` find a moved module without an import statement."""

    def moved_module(name: str) -> ModuleType:
        if f"{package}.{name}" not in MOVED:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return importlib.import_module(f"{package}.{name}")

    vars(sys.modules[package])["__getattr__"] = moved_module


sys.meta_path.append(_Aliases())
