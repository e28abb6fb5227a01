name: Advisories

on:
  schedule:
    - cron: "43 4 * * *"
  pull_request:
    paths: [Cargo.lock, deny.toml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup toolchain install
      - run: micromamba create --yes --prefix "$RUNNER_TEMP/deny" --channel conda-forge cargo-deny
      - run: '"$RUNNER_TEMP/deny/bin/cargo-deny" --locked --workspace check advisories sources'
