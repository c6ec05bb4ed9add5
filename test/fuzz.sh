#!/usr/bin/env bash
# fuzz.sh TIME [FOLDER TARGET]: fuzzes every parser of outside input, or that one,
# for TIME each.
#
# Go ends a target that got no processor at its deadline with "context deadline
# exceeded". That is no finding: a finding writes the input that failed into
# testdata/fuzz, and says so.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ $# = 1 ]; then
	grep -rn --include='*_test.go' '^func Fuzz' api cmd internal steps | sed -E 's,^(.*)/[^/]*:[0-9]+:func (Fuzz[A-Za-z]*).*,\1 \2,' |
		xargs -L 1 "$0" "$1"
	exit
fi
log=$(mktemp)
trap 'rm -f "$log"' EXIT
code=0
CGO_ENABLED=0 go test "./$2" -run '^$' -fuzz "^$3\$" -fuzztime "$1" -parallel 1 >"$log" 2>&1 || code=$?
if [ $code != 0 ] && grep -qx ' *context deadline exceeded' "$log" && ! grep -q 'Failing input written' "$log"; then
	echo "ok: no finding until the deadline" >"$log"
	code=0
fi
printf '\n==> %s %s\n%s\n' "$2" "$3" "$(if [ $code = 0 ]; then tail -n 3 "$log"; else cat "$log"; fi)"
exit $code
