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
      suites: ${{ steps.list.outputs.suites }}
      searches: ${{ steps.list.outputs.searches }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod, cache: false}
      - id: list
        shell: bash
        run: |
          names() { go run ./test/runner -names "$@" | jq --raw-input . | jq --slurp --compact-output .; }
          suites=$(names gate extended)
          searches=$(names search)
          printf 'suites=%s\nsearches=%s\n' "$suites" "$searches" >>"$GITHUB_OUTPUT"
  suite:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        case: ${{ fromJSON(needs.list.outputs.suites) }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: mamba-org/setup-micromamba@v2
      - uses: ./.github/actions/run-as-root
        with:
          command: make test-${{ matrix.case }} AGAIN=1
  # A search draws a new sample, and prints its seed. A finding fails its job, but not the workflow.
  search:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    continue-on-error: true
    strategy:
      fail-fast: false
      matrix:
        case: ${{ fromJSON(needs.list.outputs.searches) }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/run-as-root
        with:
          command: make test-${{ matrix.case }}
