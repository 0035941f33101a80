# SPDX-License-Identifier: Apache-2.0
"""Reading a column as numbers rounds it to float64 and no further, or refuses it."""

import datetime
import decimal

import numpy as np
import pytest

from anabranch import read_table
from anabranch._tables.tables import TableError

pd = pytest.importorskip("pandas")
pytest.importorskip("pyarrow")


@pytest.fixture(params=["csv", "parquet"])
def saved(request, tmp_path):
    def save(values):
        file = tmp_path / f"rows.{request.param}"
        getattr(pd.DataFrame({"x": values, "n": 1}), f"to_{request.param}")(file, index=False)
        return file

    return save


@pytest.mark.parametrize("values", [
    [2**24 + 1, 20240101, 2**53 - 1, 2**53 + 1, -2**62 - 1], [0.1, 1e-300, 1 - 2**-53, 123456789.123456789],
    [decimal.Decimal("0.12345678901234567890"), decimal.Decimal("16777217.00000000000000000001")]],
    ids=["integers", "floats", "decimals"])
def test_a_number_becomes_the_nearest_float64(saved, values):
    assert read_table(saved(values), ["x"])["x"].tolist() == list(map(float, values))


@pytest.mark.parametrize("values", [
    [datetime.date(2020, 1, 2)] * 3, np.array([1, 2, 3], "datetime64[ns]"),
    np.array([1, 36], "timedelta64[s]")], ids=["dates", "times", "durations"])
def test_dates_and_durations_are_not_taken_for_numbers(saved, values):
    with pytest.raises(TableError, match="'x' is not numeric"):
        read_table(saved(values), ["x"])
