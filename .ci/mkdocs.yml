# SPDX-License-Identifier: Apache-2.0
#
# The manual as a site; build it with .ci/docs. Paths in `nav` start at the repository's root.
site_name: Anabranch
docs_dir: ../docs
site_dir: ../target/site
use_directory_urls: false
hooks: [docs_site.py]
watch: [../README.md, ../CONTRIBUTING.md, ../CHANGELOG.md, ../deploy/README.md, ../python/README.md]

theme:
  name: material
  font: false # web fonts would be loaded from another host
  features: [content.code.copy, navigation.footer, search.highlight]

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true

validation:
  omitted_files: warn
  not_found: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Get started:
      - Overview: README.md
      - Installation: docs/installation.md
      - Your first study: docs/tutorial.md
      - Compared with other systems: docs/comparison.md
  - For statisticians:
      - Start here: docs/start/statistician.md
      - From raw files to a paper: docs/paper.md
      - From raw files to a treatment's effect: docs/comparing-treatments.md
      - Descriptive statistics: docs/statistics.md
      - Regression, survival and trees: docs/analyses.md
      - Studies: docs/studies.md
      - Weights and treatment effects: docs/treatment-effects.md
      - Cohorts and derived columns: docs/cohorts.md
      - The R package: docs/r.md
      - The disclosure rule: docs/disclosure.md
      - Working from your own machine: docs/researchers.md
  - For machine-learning researchers:
      - Start here: docs/start/machine-learning.md
      - Apps: docs/apps.md
      - Writing fit: python/README.md
      - Examples: docs/examples.md
      - Simulation: docs/simulation.md
      - Fine-tuning and frozen tensors: docs/fine-tuning.md
      - Evaluation: docs/evaluation.md
      - Using and tracing results: docs/exports.md
      - Choosing settings: docs/choosing-settings.md
      - Compression: docs/presets.md
      - Privacy: docs/privacy.md
  - For sites:
      - Start here: docs/start/site.md
      - Running a site: docs/sites.md
      - Tables: docs/tables.md
      - What leaves a site: docs/what-leaves.md
      - Little memory: docs/memory.md
      - GPUs and torchrun: docs/gpus.md
  - For operators:
      - Start here: docs/start/operator.md
      - Runs: docs/runs.md
      - Dashboard: docs/dashboard.md
      - Operations: docs/operations.md
      - Security: docs/security.md
      - Backup and restore: docs/backup.md
      - Upgrading: docs/upgrading.md
      - Your own cluster: docs/deployment.md
  - For contributors:
      - Start here: CONTRIBUTING.md
      - Architecture and decisions: docs/architecture.md
      - Protocol: docs/protocol.md
      - Plug-ins: docs/extending.md
  - Reference:
      - Commands: docs/commands.md
      - Python API: docs/python-api.md
      - Configuration: docs/configuration.md
      - Secure aggregation: docs/secure-aggregation.md
      - Glossary: docs/glossary.md

extra:
  # Pages that are not in the menu, below the page that must link to them.
  appendix:
    docs/comparison.md: [docs/benchmarks/README.md]
    docs/benchmarks/README.md: [docs/benchmarks/*.md]
    docs/start/machine-learning.md: [docs/your-own-model.md, docs/recipes.md, docs/aggregation.md, docs/triggers.md, docs/methods.md, docs/scalefl.md]
    docs/your-own-model.md: [docs/consistent-data.md]
    docs/choosing-settings.md: [docs/compatibility.md, docs/results/README.md]
    docs/start/operator.md: [docs/fault-tolerance.md, docs/rounds.md, docs/quickstart.md]
    docs/operations.md: [docs/doctor.md, docs/metrics.md]
    docs/security.md: [docs/invitation.md]
    docs/upgrading.md: [docs/migrating.md, docs/api.md]
    docs/deployment.md: [docs/size.md, docs/topics.md]
    docs/quickstart.md: [docs/data.md]
    docs/secure-aggregation.md: [docs/masks-between-sites.md]
  # Former pages, whose addresses lead to the section that has their content.
  moved:
    docs/clients.md: docs/quickstart.md#clients
    docs/decisions.md: docs/architecture.md#design-decisions
    docs/frozen-tensors.md: docs/fine-tuning.md#frozen-tensors
    docs/stages.md: docs/scalefl.md#stages
