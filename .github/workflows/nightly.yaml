# This workflow passes actionlint, but has not run on GitHub yet.
name: Nightly
"on":
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - id: list
        run: |
          targets=$(make --silent list-long-suites | jq --raw-input . | jq --slurp --compact-output .)
          echo "targets=$targets" >>"$GITHUB_OUTPUT"
  suite:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: mamba-org/setup-micromamba@v2
      - uses: ./.github/actions/run-as-root
        with:
          command: make ${{ matrix.target }}
