# SPDX-License-Identifier: Apache-2.0
"""Block-wise training (SCALEFL) of an unmodified PyTorch module by an unmodified training loop.

`declaration.declare` divides a module at `publish`. `extension.Stages` runs the stages at a site. All modules
except `extension` and `description` import PyTorch.
"""
