#!/usr/bin/env bash
# bench.sh [flags of the end-to-end suite]: measures Rollcall, prints the figures beside their
# goals, and writes them to out/bench.json. A count or size that misses its goal fails the run;
# times are only reported.
#
# ONLY selects parts, separated by commas. "speed" stands for the main figures of
# docs/reference/performance.md. HEIGHT is the old chain's height in the part "height".
set -euo pipefail
cd "$(dirname "$0")/.."

speed=reconcile,image,batches,scale,height,upgrade
on_api_server=(program lock reconcile proof board metrics) # subtests in test/integration
on_cluster=(image growth batches scale answers costs watcher roll upgrade names height clusters) # scenarios in test/e2e
all=(packages snapshot "${on_api_server[@]}" page simulator "${on_cluster[@]}")

IFS=', ' read -ra parts <<<"${ONLY:-${all[*]}}"
IFS=', ' read -ra parts <<<"${parts[*]/#speed/$speed}"
for part in "${parts[@]}"; do
	[[ " ${all[*]} " == *" $part "* ]] || { echo "error: ONLY has the unknown part '$part'; choose from: speed ${all[*]}" >&2; exit 2; }
done

selected() { [[ " ${parts[*]} " == *" $1 "* ]]; }

# among PARTS... prints the selected ones as alternatives of a regular expression.
among() {
	local part found=
	for part; do
		! selected "$part" || found+="|$part"
	done
	echo "${found#|}"
}

ROLLCALL_BENCH=$(mktemp)
export ROLLCALL_BENCH
# The figures that were measured are printed even if a later part fails.
report() {
	local code=$?
	if [ "$code" = 0 ] || [ -s "$ROLLCALL_BENCH" ]; then
		mkdir -p out
		echo
		go run ./test/bench/table "$ROLLCALL_BENCH" out/bench.json || code=1
	fi
	rm -f "$ROLLCALL_BENCH"
	exit "$code"
}
trap report EXIT

if selected packages; then
	echo "==> packages that a first make demo compiles"
	test/gotest.sh . -count=1 -v ./test/demo
fi
if selected snapshot; then
	echo "==> snapshots"
	make --no-print-directory bench-snapshot
fi
subtests=$(among "${on_api_server[@]}")
if [ -n "$subtests" ]; then
	echo "==> on a real API server: $subtests"
	test/demo/demo.sh prepare
	test/demo/demo.sh build
	INTEGRATION_PROGRAM=$PWD/bin/rollcall test/gotest.sh . -tags integration,bench,long -count=1 -timeout 30m -v -run "^TestBench\$/^($subtests)\$" ./test/integration
fi
if selected page && command -v chromium >/dev/null; then
	echo "==> the board's page in a browser"
	test/gotest.sh . -tags browser -count=1 -v -run '^TestHowFastThePageIs$' ./internal/board
fi
if selected simulator; then
	echo "==> the simulator"
	test/sim/run.sh bench
fi
scenarios=$(among "${on_cluster[@]}")
! selected upgrade || scenarios+='|sentries'
if [ -n "$scenarios" ]; then
	echo "==> on embedded clusters: $scenarios"
	LEVEL=bench LABELS='' go -C test/e2e test -tags e2e -count=1 -timeout 0 -v -run "^TestScenarios\$//^bench-($scenarios)\$" -height "${HEIGHT:-5000}" "$@"
fi
