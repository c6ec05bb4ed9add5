#!/usr/bin/env bash
# gotest.sh MODULE ARGUMENT...: runs go test in a module, and fails if the arguments select no test.
# With PART=quick, as in make test, it does not list the packages that pass.
#
# With SELECTION=1 it only prints its arguments. The other runner scripts then print theirs in the
# same form, so that test/suites can find the tests that no suite reaches.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ -n "${SELECTION:-}" ]; then
	(IFS=$'\t' && printf 'selection\t%s\n' "$*")
	exit
fi
# "demo.sh control-plane" has chosen the release.
if [ "${KUBERNETES:-}" = auto ]; then
	KUBERNETES=$(cat out/kubernetes 2>/dev/null || echo source)
fi

log=$(mktemp)
trap 'rm -f "$log"' EXIT
hidden='\[no test files\]$'
[ "${PART:-}" != quick ] || hidden+='|^ok[[:space:]]'
CGO_ENABLED=${CGO_ENABLED:-0} "${GO:-go}" -C "$1" test "${@:2}" | tee "$log" | { grep --line-buffered -avE "$hidden" || true; }
awk '$1 == "ok" && !/no tests to run/ { ran = 1 } END { exit !ran }' "$log" || {
	echo "error: no test matches: go test ${*:2}" >&2
	exit 2
}
