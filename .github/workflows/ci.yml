name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      long-step:
        description: Run only this step of the long suite
        type: string
        required: true

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.long-step && 350 || 120 }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The programs of the releases come from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup toolchain install
      - name: Install the library for wrong clocks
        if: inputs.long-step
        run: sudo apt-get update -q && sudo apt-get install -yq libfaketime
      - name: Install the fuzzer
        if: inputs.long-step == 'fuzzing'
        run: cargo install --locked cargo-fuzz
      - name: Install cargo-semver-checks
        if: inputs.long-step == 'interface of the SDK'
        run: cargo install --locked cargo-semver-checks@0.51.0
      # Faults of networks and disks need root.
      - name: Run .ci/run
        env:
          STEP: ${{ inputs.long-step }}
        run: |
          options=()
          if [ -n "$STEP" ]; then
            options=(--long --only "$STEP")
          fi
          sudo env "PATH=$PATH" "HOME=$HOME" .ci/run "${options[@]}"
      - uses: actions/upload-artifact@v5
        if: failure()
        with:
          name: logs of ${{ inputs.long-step || 'CI' }}
          path: |
            target/xtask
            target/nightly
