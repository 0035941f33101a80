# SPDX-License-Identifier: Apache-2.0
"""Reads CSV files, Parquet files and DataFrames in chunks, derives columns and selects rows."""
