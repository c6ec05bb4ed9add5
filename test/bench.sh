#!/usr/bin/env bash
# bench.sh [flags of the end-to-end suite]: measures Rollcall and shows the figures
# beside their goals. Counts and sizes that miss theirs fail; times are only shown.
# The figures are in out/bench.json afterwards.
set -euo pipefail
cd "$(dirname "$0")/.."
ROLLCALL_BENCH=$(mktemp)
export ROLLCALL_BENCH
trap 'rm -f "$ROLLCALL_BENCH"' EXIT
test/demo/demo.sh prepare
test/demo/demo.sh build
echo "==> packages that a first make demo compiles"
go test -count=1 -v ./test/demo
echo "==> snapshots"
make --no-print-directory bench-snapshot
echo "==> the program, the lock, and a thousand validators on a real API server"
INTEGRATION_PROGRAM=$PWD/bin/rollcall CGO_ENABLED=0 go test -tags integration,bench,long -count=1 -timeout 30m -v -run '^TestBench$' ./test/integration
if command -v chromium >/dev/null; then
	echo "==> the board's page in a browser"
	CGO_ENABLED=0 go test -tags browser -count=1 -v -run '^TestHowFastThePageIs$' ./internal/board
fi
echo "==> the simulator"
test/sim/run.sh bench
echo "==> runs on the embedded cluster"
TAGS=bench,long test/e2e/run.sh -run '^TestBench' "$@"
mkdir -p out
echo
go run ./test/bench/table "$ROLLCALL_BENCH" out/bench.json
