# SPDX-License-Identifier: Apache-2.0
"""Apps: their folder, their archive and signatures, and loading and simulating them."""
