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
      - Examples: docs/examples.md
      - Compared with other systems: docs/comparison.md
  - Write training code:
      - Writing fit: python/README.md
      - Apps: docs/apps.md
      - Joining with a script: docs/your-own-model.md
      - Simulation: docs/simulation.md
      - Fine-tuning and frozen tensors: docs/fine-tuning.md
      - GPUs and torchrun: docs/gpus.md
  - Run a study:
      - Runs: docs/runs.md
      - Researchers: docs/researchers.md
      - Statistics: docs/statistics.md
      - Evaluation: docs/evaluation.md
      - Regression, survival and trees: docs/analyses.md
      - From a table to a paper: docs/paper.md
      - Dashboard: docs/dashboard.md
      - Using and tracing results: docs/exports.md
      - Choosing settings: docs/choosing-settings.md
  - Run a site:
      - Running a site: docs/sites.md
      - Tables: docs/tables.md
      - The disclosure rule: docs/disclosure.md
      - What leaves a site: docs/what-leaves.md
      - Little memory: docs/memory.md
  - Run a server:
      - Operations: docs/operations.md
      - Security: docs/security.md
      - Backup and restore: docs/backup.md
      - Upgrading: docs/upgrading.md
      - Your own cluster: docs/deployment.md
  - Algorithms:
      - Aggregation: docs/aggregation.md
      - Round triggers and sampling: docs/triggers.md
      - Compression: docs/presets.md
      - Client methods: docs/methods.md
      - Block-wise training: docs/scalefl.md
      - Privacy: docs/privacy.md
      - Secure aggregation: docs/secure-aggregation.md
  - Reference:
      - Commands: docs/commands.md
      - Python API: docs/python-api.md
      - Configuration: docs/configuration.md
      - Round reports: docs/rounds.md
      - Glossary: docs/glossary.md
  - Internals and Java:
      - Architecture and decisions: docs/architecture.md
      - Fault tolerance: docs/fault-tolerance.md
      - Protocol: docs/protocol.md
      - Plug-ins: docs/extending.md
      - Java quickstart and clients: docs/quickstart.md
      - Contributing: CONTRIBUTING.md
  - Measurements:
      - Speed: docs/benchmarks/README.md
      - Accuracy: docs/results/README.md

extra:
  # Pages that are not in the menu, below the page that must link to them.
  appendix:
    docs/your-own-model.md: [docs/recipes.md, docs/consistent-data.md]
    docs/operations.md: [docs/doctor.md, docs/metrics.md]
    docs/security.md: [docs/invitation.md]
    docs/upgrading.md: [docs/migrating.md, docs/api.md]
    docs/deployment.md: [docs/size.md, docs/topics.md]
    docs/choosing-settings.md: [docs/compatibility.md]
    docs/quickstart.md: [docs/data.md]
    docs/analyses.md: [docs/cohorts.md]
    docs/secure-aggregation.md: [docs/masks-between-sites.md]
    docs/benchmarks/README.md: [docs/benchmarks/*.md]
    docs/results/README.md: [docs/results/*.md]
  # Former pages, whose addresses lead to the section that has their content.
  moved:
    docs/clients.md: docs/quickstart.md#clients
    docs/decisions.md: docs/architecture.md#design-decisions
    docs/frozen-tensors.md: docs/fine-tuning.md#frozen-tensors
    docs/stages.md: docs/scalefl.md#stages
