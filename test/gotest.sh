#!/usr/bin/env bash
# gotest.sh MODULE ARGUMENT...: runs go test in a module, and fails if the arguments select no test.
set -euo pipefail
cd "$(dirname "$0")/.."

log=$(mktemp)
trap 'rm -f "$log"' EXIT
CGO_ENABLED=${CGO_ENABLED:-0} "${GO:-go}" -C "$1" test "${@:2}" | tee "$log" | { grep --line-buffered -avE '\[no test files\]$' || true; }
awk '$1 == "ok" && !/no tests to run/ { ran = 1 } END { exit !ran }' "$log" || {
	echo "error: no test matches: go test ${*:2}" >&2
	exit 2
}
