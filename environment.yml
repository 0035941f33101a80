# SPDX-License-Identifier: Apache-2.0
#
# The server, with Python, Java and Maven from conda-forge. See docs/installation.md.
name: anabranch
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.12
  - openjdk=21
  - maven>=3.8,<4
  - pip
  - pip:
      - ./python
      - ./python/simulate
