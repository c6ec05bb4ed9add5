# This workflow passes actionlint, but has not run on GitHub yet.
name: Nightly
"on":
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  suite:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-adopt
          - test-foreign
          - test-chains
          - test-e2e-all
          - test-fuzz
          - test-interactions
          - test-live
          - test-lock
          - test-names
          - test-nodes
          - test-race
          - test-recovery
          - test-sim
          - test-sim-controls
          - test-soak
          - test-soak NODES=4
          - test-steps TAGS=long
          - test-versions
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - if: matrix.target == 'test-versions'
        uses: mamba-org/setup-micromamba@v2
      - uses: ./.github/actions/run-as-root
        with:
          command: make ${{ matrix.target }}
