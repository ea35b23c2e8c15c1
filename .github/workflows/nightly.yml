name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  group:
    strategy:
      fail-fast: false
      matrix:
        group: [protocol, kernel, ecosystem, lab]
    # A disposable machine with Debian 12, Go and micromamba, whose runner is root.
    runs-on: [self-hosted, linux, x64]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # compat builds the releases
      - run: bash .ci/run ${{ matrix.group }}
        env:
          SEED: ${{ github.run_number }}0000
          SEEDS: 2000
          FUZZ_WITHIN: 3600
