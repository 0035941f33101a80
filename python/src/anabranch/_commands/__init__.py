# SPDX-License-Identifier: Apache-2.0
"""The subcommands of `anabranch` that need no Java."""
