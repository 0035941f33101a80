# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
#
# Sourced in the root of the clone. See "Pinned packages" in CONTRIBUTING.md.

pin_files=(python/constraints.txt .ci/python-{constraints,requirements,full-requirements}.txt)

# Pins whatever pip installs from here on, also for a test or to build a wheel. pip splits the value at
# spaces, which a URL does not have.
pin_pip() {
  PIP_CONSTRAINT=$(python3 -c 'import pathlib, sys
print(*(pathlib.Path(file).resolve().as_uri() for file in sys.argv[1:]))' "${pin_files[@]}")
  export PIP_CONSTRAINT PIP_BUILD_CONSTRAINT=$PIP_CONSTRAINT
}

unpin_pip() {
  unset PIP_CONSTRAINT PIP_BUILD_CONSTRAINT
}

# conda_create NAME PREFIX [OPTION...] installs the packages of .ci/conda/NAME.txt.
conda_create() {
  micromamba create --yes --quiet --channel conda-forge --override-channels \
    --file ".ci/conda/$1.txt" --prefix "$2" "${@:3}"
}
