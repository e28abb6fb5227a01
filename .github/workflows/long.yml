name: Long suite

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    # A hosted job ends after six hours, so each step that `--long` adds has its own.
    strategy:
      fail-fast: false
      matrix:
        step:
          - the engine alone
          - the library alone
          - more fixed seeds
          - interface of the SDK
          - upgrade from each release
          - use from outside
          - packages
          - Raft pitfalls
          - planted bugs
          - nightly lockstep
          - nightly twins
          - nightly moving
          - fuzzing
          - nightly simulation 1
          - nightly simulation 2
          - nightly simulation 3
          - nightly simulation 4
          - nightly real faults 1
          - nightly real faults 2
          - nightly real faults 3
          - nightly real faults 4
    uses: ./.github/workflows/ci.yml
    with:
      long-step: ${{ matrix.step }}
