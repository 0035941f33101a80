# SPDX-License-Identifier: Apache-2.0
"""Runs an app on this machine."""

from __future__ import annotations

import os
import pathlib
import warnings
from collections.abc import Mapping, Sequence

from anabranch._apps.code import AppCode, imported
from anabranch._apps.folder import SITES, AppFolder, extra_of
from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy._pair_masks import FEWEST_SITES
from anabranch._protocol.privacy._schemes import BETWEEN_SITES, KEY
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._simulation.server.jvm_process import InvalidSettingsError
from anabranch._simulation.training.simulated_sites import _TestsBySite
from anabranch._site import snapshots
from anabranch._site.policy.permissions import TRAINING
from anabranch._site.policy.site_config import FILE, SiteConfig
from anabranch._site.policy.site_rules import Use, consent_of
from anabranch._tables.table_format import declared
from anabranch.errors import AnabranchError, AnabranchWarning
from anabranch.join import Result
from anabranch.simulate import simulate

# Those of a new server.
DEFAULTS = {"seed": "42", "round.limit": "20"}
_MASKED = {"protection.kind": "masked", KEY: BETWEEN_SITES}
_UNMASKED_PRESETS = {"aono": "encrypted", "esmfl": "sealed", "fedopt-encrypted": "encrypted"}


def simulate_app(app: str | os.PathLike[str], sites: Sequence[str | os.PathLike[str]] = (),
                 settings: Mapping[str, object] | None = None, statistics: Document | None = None
                 ) -> dict[str, Result]:
    """sites: folders with a site.yaml, which give the sites their names; by default those in `APP/sites`"""
    folder = AppFolder(app)
    values, configs = DEFAULTS | folder.settings(settings), _configs(folder, sites)
    protection, obstacle = _stated_protection(values), ""
    if protection is None and len(configs) >= FEWEST_SITES:  # as the server decides for a submitted run
        try:
            return simulate_with(folder, sites, _MASKED | values, statistics)
        except InvalidSettingsError as problem:
            if KEY in values:
                raise
            obstacle = f". The obstacle to masks is: {problem}"
    protection = protection or "plain"
    if protection != "masked" and (strict := [name for name, config in configs.items()
                                              if config.protection == "masked"]):
        raise RefusalError(f"{', '.join(strict)}: the site requires protection.kind=masked{obstacle}",
                           "simulate at least three sites with masks", "floor")
    consents = {name: consent_of(config, Use(TRAINING), protection, len(configs))
                for name, config in configs.items()}
    if waiting := [name for name, consent in consents.items() if consent.is_missing]:
        warnings.warn(f"the real run would wait until {', '.join(waiting)} approved it, because "
                      f"{consents[waiting[0]].why}{obstacle}", AnabranchWarning, stacklevel=2)
    return simulate_with(folder, sites, values, statistics)


def _stated_protection(values: Mapping[str, str]) -> str | None:
    preset = values.get("privacy.preset", "none").lower()
    by_preset = None if preset == "none" else _UNMASKED_PRESETS.get(preset, "masked")
    return values.get("protection.kind", "").lower() or by_preset


def simulate_with(folder: AppFolder, sites: Sequence[str | os.PathLike[str]], values: Mapping[str, str],
                  statistics: Document | None, only_scores: bool = False) -> dict[str, Result]:
    """values: all settings of the run. only_scores: prints nothing, and trains no local-only baseline"""
    configs = _configs(folder, sites)
    for config in configs.values():
        if config.launch or PrivacyFloor(**config.privacy) != PrivacyFloor():
            warnings.warn(f"{config.file}: a simulation ignores launch, and the limits under privacy",
                          AnabranchWarning, stacklevel=2)
    rounds, seed = integer_setting(values, "round.limit"), integer_setting(values, "seed")
    # `fit` may read files too, and all sites call it in this process.
    tables = {path: stated for config in configs.values() for path, stated in config.tables.items()}
    with declared(tables), imported(folder.archive) as module:
        code = AppCode(module, extra_of(values), seed, statistics)
        loaded = {}
        for name, config in configs.items():
            with declared(config.tables):  # two sites may describe the same file differently
                loaded[name] = code.load_data(config.data)
        shared = {key: value for key, value in next(iter(loaded.values())).items()
                  if key in ("metric", "evaluate", "methods")}
        options = code.publish_options()
        if options.pop("rounding", None):
            warnings.warn("a simulation does not round the initial model", AnabranchWarning, stacklevel=2)
        budgets = {name: config.max_memory for name, config in configs.items() if config.max_memory}
        return simulate(
            code.make_model, code.fit, {name: own["data"] for name, own in loaded.items()},
            test=_TestsBySite({name: own.get("test") for name, own in loaded.items()}),
            samples={name: own["samples"] for name, own in loaded.items() if own.get("samples")},
            rounds=rounds, settings=values, max_memory=budgets or None, quiet=only_scores,
            alone=not only_scores, **shared, **options)


def _configs(folder: AppFolder, sites: Sequence[str | os.PathLike[str]]) -> dict[str, SiteConfig]:
    paths = [pathlib.Path(each) for each in sites] or sorted(
        each for each in (folder.path / SITES).glob("[!.]*") if each.is_dir())
    if not paths:
        raise AnabranchError(f"name the folders of the simulated sites, each with a {FILE}, or put them in "
                             f"the app's folder '{SITES}'")
    configs = {}
    for path in paths:
        config = SiteConfig.read(path if path.is_file() else path / FILE)
        snapshots.take_missing(config)
        config.require_data()
        name = config.file.parent.resolve().name
        if name in configs:
            raise AnabranchError(f"two sites are in folders named {name}: give each a name of its own")
        configs[name] = config
    return configs


def integer_setting(settings: Mapping[str, str], key: str) -> int:
    try:
        return int(settings[key])
    except ValueError:
        raise AnabranchError(f"{key} is {settings[key]!r}, but must be an integer") from None
