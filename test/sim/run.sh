#!/usr/bin/env bash
# Runs the simulator (see doc.go). It needs neither a cluster nor root.
#
#   run.sh            ci with all pairs of operations
#   run.sh ci         the scenarios, 200 histories whose seed chooses the network, 40 of each family, and a sample of the pairs
#   run.sh search     new seeds for MINUTES (default 20); it reports violations, and does not fail for them
#   run.sh delays     each stored history with SEEDS (default 5) other seeds, for other delays; it reports as search does
#   run.sh sample     every 15th scenario and seed of ci
#   run.sh controls   disables each safety guard in turn; the simulator must notice (GUARDS=a,b: only these)
#   run.sh bench      the time of the default suites against their target
#
#   SEED=N run.sh     the trace of one history: a seed, a pair or a scenario. A failing history is
#                     shrunk first, unless SHRINK=false. GUARD=NAME disables that guard.
#   SEED=NAME@N       the same for a stored history with the delays of seed N
#   STORE=NAME        with SEED: stores that history in testdata/histories
#   ONLY=REGEXP       only the scenarios with such a name, which include the stored histories
#   RECORD=1          rewrites the expected outcomes of the stored histories
#   EXTRA_WRITES=1    adds a harmless write to each step, which must change no scenario
#   SEEDS=N run.sh    only N random histories, from seed FIRST (default 1)
#   FAMILY=NAME       with SEEDS: the histories of that family (test/history); SEED=NAME-N replays one
#   DIGESTS=FILE      writes the digest of each history's trace; a refactoring must not change the file
#   OUTCOMES=FILE     writes a line of JSON for each history: violation, exit codes, final state, exemptions
#   JOBS=N            number of processes (default: one for each core)
#
#   TIER=single run.sh  each operation, in each layout, with one fault at each effect; it resumes an interrupted run
#   RESULTS=DIR       where its results are kept (default: out/sim-single)
#   ONLY=REGEXP       only the parts with such a LAYOUT/OPERATION
#   EVERY=N           only about every Nth case
#   FAILED=1          plays the failed cases again
set -euo pipefail
digests=${DIGESTS:+$(realpath "$DIGESTS")}
[[ -z $digests ]] || : >"$digests"
outcomes=${OUTCOMES:+$(realpath "$OUTCOMES")}
[[ -z $outcomes ]] || : >"$outcomes"
results=${RESULTS:-$(dirname "$0")/../../out/sim-single}
[[ $results == /* ]] || results=$PWD/$results
cd "$(dirname "$0")"

mode=${1:-${TIER:-all}}
[[ $mode != single || -z ${SEED:-} ]] || mode=all
jobs=${JOBS:-$(getconf _NPROCESSORS_ONLN)}
tags=sim
[[ $mode != bench ]] || tags=sim,bench
if [[ $mode == controls || -n ${GUARD:-} ]]; then
	tags=sim,controls
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# jitter_test.go says why the linker needs the flag.
CGO_ENABLED=0 GOGC=400 go test -c -vet=off -tags "$tags" -ldflags='-checklinkname=0 -s -w' -o "$work/sim" .

# simulate FLAGS... runs tests. One history uses one core.
simulate() {
	GOMAXPROCS=1 GOGC=400 ROLLCALL_DISABLED_GUARD=${GUARD:-} "$work/sim" -test.timeout=0 -shrink="${SHRINK:-true}" ${EXTRA_WRITES:+-extra-writes} "$@"
}

# sharded TESTS FLAGS... divides the histories of the tests among the processes.
sharded() {
	local shard pid pids=() failed=0
	for ((shard = 0; shard < jobs; shard++)); do
		simulate -test.run="^Test($1)\$" -shard="$shard" -shards="$jobs" -statistics="$work" -digests="$digests" -outcomes="$outcomes" "${@:2}" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid" || failed=1
	done
	[[ -z $digests ]] || sort -o "$digests" "$digests"
	[[ -z $outcomes ]] || sort -o "$outcomes" "$outcomes"
	return "$failed"
}

# Every test that no mode selects by name, so that a new test runs without an entry here.
check_simulator() {
	../gotest.sh test/sim -vet=off ./...
	simulate -test.skip='^Test(Scenarios|RandomHistories|Families|Pairs|Controls|Search|OtherDelays|Statistics)$' "$@"
}

# With -complete, it fails if a kind of command, edit, fault or interruption has never occurred, or if too many histories are excused.
statistics() {
	simulate -test.run='^TestStatistics$' -statistics="$work" "$@"
}

# quietly COMMAND... prints the output only after a failure.
quietly() {
	local output code=0
	output=$("$@" 2>&1) || code=$?
	[[ $code == 0 ]] || echo "$output"
	return "$code"
}

# single_faults SHARD plays that shard's parts. It continues after a panic, which exits with 2 and counts against its case.
single_faults() {
	local attempt code
	for ((attempt = 0; attempt < 200; attempt++)); do
		code=0
		simulate -test.run='^TestSingleFaults$' -journals="$results" -parts="${ONLY:-}" -every="${EVERY:-1}" ${FAILED:+-failed} -shard="$1" -shards="$jobs" || code=$?
		[[ $code == 2 ]] || break
	done
	return "$code"
}

# The results of another build show nothing about this one.
claim_results() {
	local build
	build=$(cksum <"$work/sim")
	mkdir -p "$results"
	[[ -e $results/build ]] || echo "$build" >"$results/build"
	if [[ $(<"$results/build") != "$build" ]]; then
		echo "error: $results has the results of another build; replay their failures with FAILED=1, or start again with another RESULTS=DIR" >&2
		exit 2
	fi
}

case $mode in
single)
	if [[ ! ${EVERY:-1} =~ ^[1-9][0-9]*$ ]]; then
		echo "error: EVERY must be a positive number" >&2
		exit 2
	fi
	[[ -n ${FAILED:-} ]] || claim_results
	pids=() code=0
	for ((shard = 0; shard < jobs; shard++)); do
		single_faults "$shard" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid" || code=1
	done
	simulate -test.run='^TestSingleFaults$' -journals="$results" -parts="${ONLY:-}" -report
	exit "$code"
	;;
all)
	if [[ -n ${SEED:-} ]]; then
		simulate -test.run='^TestReplay$' -replay="$SEED" -store="${STORE:-}"
	elif [[ -n ${ONLY:-}${RECORD:-} ]]; then
		sharded Scenarios -scenarios="${ONLY:-}" ${RECORD:+-record} -failures=20
	elif [[ -n ${SEEDS:-} && -n ${FAMILY:-} ]]; then
		sharded Families -family="$FAMILY" -first="${FIRST:-1}" -seeds="$SEEDS" -failures="$SEEDS"
		statistics
	elif [[ -n ${SEEDS:-} ]]; then
		sharded RandomHistories -first="${FIRST:-1}" -seeds="$SEEDS" -failures="$SEEDS"
		statistics
	else
		check_simulator
		sharded 'Scenarios|RandomHistories|Families|Pairs' -seeds=200
		statistics -complete
	fi
	;;
ci)
	check_simulator -seeds=10 & # alone, it would use only one core
	checks=$! code=0
	sharded 'Scenarios|RandomHistories|Families|Pairs' -seeds=200 -sample=23 || code=$?
	wait "$checks"
	[[ $code == 0 ]] || exit "$code"
	quietly statistics -complete
	;;
sample)
	quietly sharded 'Scenarios|RandomHistories|Families' -seeds=200 -every=15
	;;
search)
	# Each second has a million seeds of its own, so no two searches play the same one.
	first=${FIRST:-$(date +%s)000000}
	echo "searching for ${MINUTES:-20} minutes, from seed $first"
	sharded Search -first="$first" -search="${MINUTES:-20}m"
	statistics | sed -n '/^SHARE/,/pause:/p'
	;;
delays)
	sharded OtherDelays -first="${FIRST:-$(date +%s)}" -seeds="${SEEDS:-5}"
	;;
controls)
	sharded Controls -guards="${GUARDS:-}" -seeds="${SEEDS:-1000}"
	;;
bench)
	SECONDS=0
	sharded 'Families|Pairs' -family=uniform
	simulate -test.run='^TestBench$' -took="$SECONDS"
	;;
*)
	echo "error: unknown mode $mode; use ci, sample, search, delays, single, controls, bench, or no argument" >&2
	exit 2
	;;
esac
