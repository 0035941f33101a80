# SPDX-License-Identifier: Apache-2.0
"""Reads single columns as a run does, with what a site.yaml states about the file."""

import datetime

import numpy as np

from anabranch._site.policy.site_config import SiteConfig
from anabranch._tables.columns import Scan
from anabranch._tables.preparation import Preparation
from anabranch._tables.prepared_table import prepared
from anabranch._tables.table_format import declared


def described(file, keys):
    config = file.with_name("site.yaml")
    config.write_text(f"data: {{train: {file.name}}}\ntables: {{train: {{{keys}}}}}", "utf-8")
    return declared(SiteConfig.read(config).tables)


def _read(file, name, reader, where):
    scan = Scan(prepared(file, Preparation.of(None, where), [name]), [name])
    return [value for chunk in scan.read([reader(scan)]) for value in chunk[0].tolist()]


def numbers(file, name, where=None):
    return [None if np.isnan(each) else each
            for each in _read(file, name, lambda scan: scan.reader(name, None), where)]


def values(file, name, *categories, where=None):
    return [[*categories, "(other)", None][each]
            for each in _read(file, name, lambda scan: scan.reader(name, categories), where)]


def days(file, name, where=None):
    return [None if np.isnan(each) else str(datetime.date.fromordinal(int(each)))
            for each in _read(file, name, lambda scan: scan.date_reader(name), where)]
