#!/usr/bin/env bash
# ci.sh "TARGET..." "TARGET...": makes the first targets as phases, and the second ones beside them.
#
# The tests on real chains mostly wait for blocks. Work that needs only a processor runs beside
# them in the idle scheduling class, which yields to every other process. Job control gives it a
# process group to end; setsid would also give it a share of the processors (autogroup).
set -euo pipefail
cd "$(dirname "$0")/.."
read -ra phases <<<"$1"
read -ra beside <<<"$2"

log=$(mktemp)
set -m
FUZZTIME=5s chrt --idle 0 test/phases.sh --keep-going "${beside[@]}" </dev/null >"$log" 2>&1 &
background=$!
set +m
finish() {
	[ -z "$background" ] || kill -- "-$background" 2>/dev/null || true
	cat "$log"
	rm -f "$log"
}
trap finish EXIT
trap 'exit 130' INT TERM

test/phases.sh "${phases[@]}"

code=0
wait "$background" || code=$?
background=
[ "$code" = 0 ]
