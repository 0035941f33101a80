# SPDX-License-Identifier: Apache-2.0
"""Files, vectors, retries and random generators. Knows nothing of federations."""
