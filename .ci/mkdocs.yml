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
  - Overview: README.md
  - Installation: docs/installation.md
  - Tutorials:
      - Quickstart: docs/quickstart.md
      - Your first study: docs/tutorial.md
      - Examples: docs/examples.md
      - Your own model: docs/your-own-model.md
      - Simulation: docs/simulation.md
      - Fine-tuning: docs/fine-tuning.md
      - Notebook of a study: notebooks/study.ipynb
      - Notebook for sites: notebooks/join.ipynb
      - Notebook for operators: notebooks/follow.ipynb
      - Notebook for fine-tuning: notebooks/fine-tuning.ipynb
  - Concepts:
      - Architecture: docs/architecture.md
      - Fault tolerance: docs/fault-tolerance.md
      - Design decisions: docs/decisions.md
      - Compared with Flower and FLARE: docs/comparison.md
      - Glossary: docs/glossary.md
  - Algorithms:
      - Aggregation: docs/aggregation.md
      - Round triggers and sampling: docs/triggers.md
      - Compression: docs/presets.md
      - Frozen tensors: docs/frozen-tensors.md
      - Client algorithms: docs/methods.md
      - Low-memory clients: docs/memory.md
      - SCALEFL: docs/scalefl.md
      - Stages: docs/stages.md
      - Privacy: docs/privacy.md
      - Secure aggregation: docs/secure-aggregation.md
  - Guides:
      - Runs: docs/runs.md
      - Researchers: docs/researchers.md
      - Using and tracing results: docs/exports.md
      - Dashboard: docs/dashboard.md
      - Apps: docs/apps.md
      - Running a site: docs/sites.md
      - Python sites: python/README.md
      - Recipes: docs/recipes.md
      - Statistics: docs/statistics.md
      - Regression, survival and trees: docs/analyses.md
      - Tables: docs/tables.md
      - Evaluation: docs/evaluation.md
      - What leaves a site: docs/what-leaves.md
      - Choosing settings: docs/choosing-settings.md
      - Consistent data: docs/consistent-data.md
      - GPUs and torchrun: docs/gpus.md
      - Deployment: docs/deployment.md
      - Flink and containers: deploy/README.md
      - Clients: docs/clients.md
      - Invitations: docs/invitation.md
      - Operations: docs/operations.md
      - Backup and restore: docs/backup.md
      - Upgrading: docs/upgrading.md
      - Migrating from the preview release: docs/migrating.md
      - Security: docs/security.md
      - Sizing: docs/size.md
      - Diagnostics: docs/doctor.md
      - Plug-ins: docs/extending.md
  - Reference:
      - Configuration: docs/configuration.md
      - Compatibility: docs/compatibility.md
      - Python API: docs/python-api.md
      - Commands: docs/commands.md
      - Datasets and models: docs/data.md
      - API stability: docs/api.md
      - Protocol: docs/protocol.md
      - Topics: docs/topics.md
      - Round reports: docs/rounds.md
      - Metrics: docs/metrics.md
  - Experiments:
      - Methodology: docs/results/README.md
      - docs/results/survey.md
      - docs/results/compression.md
      - docs/results/bytes.md
      - docs/results/memory.md
      - docs/results/devices.md
      - docs/results/scalefl.md
      - docs/results/scalefl-cifar.md
      - docs/results/scalefl-setup.md
      - docs/results/innovation.md
      - docs/results/personal.md
      - docs/results/asynchrony.md
      - docs/results/sampling.md
      - docs/results/robust.md
      - docs/results/privacy.md
      - docs/results/outage.md
  - Benchmarks:
      - Methodology: docs/benchmarks/README.md
      - docs/benchmarks/round.md
      - docs/benchmarks/pipeline.md
      - docs/benchmarks/memory.md
      - docs/benchmarks/pytorch.md
      - docs/benchmarks/protections.md
      - docs/benchmarks/runs.md
      - docs/benchmarks/analyses.md
      - docs/benchmarks/simulation.md
      - docs/benchmarks/kernels.md
  - Development:
      - Contributing: CONTRIBUTING.md
      - Changelog: CHANGELOG.md
      - Security policy: SECURITY.md
