#!/usr/bin/env bash
# chains.sh: every chain adapter on a real network of its chain (pocket: on a
# stand-in), and what came of it: a table of cases and adapters.
set -euo pipefail
cd "$(dirname "$0")/.."
tests=(. -tags 'chain,long' -count=1 -p 2 -timeout 30m "$@" -run 'TestConformance|TestChangesThatWouldStop'
	./internal/chain/cosmos ./internal/chain/cometbft ./internal/chain/exec ./internal/chain/pocket)
ROLLCALL_CONFORMANCE=$(mktemp)
export ROLLCALL_CONFORMANCE
trap 'rm -f "$ROLLCALL_CONFORMANCE"' EXIT
code=0
test/gotest.sh "${tests[@]}" || code=$?
echo
awk -F'\t' '
	!($1 in column) { column[$1] = ++columns; name[columns] = $1 }
	!($2 in row) { row[$2] = ++rows; title[rows] = $2 }
	{ seen[row[$2], column[$1]] = $3 }
	END {
		if (!rows) { print "no case was run"; exit 1 }
		printf "CASE"; for (c = 1; c <= columns; c++) printf "\t%s", toupper(name[c]); print ""
		for (r = 1; r <= rows; r++) {
			printf "%s", title[r]
			for (c = 1; c <= columns; c++) {
				s = (r, c) in seen ? seen[r, c] : "NOT RUN"
				if (s !~ /^(passed|n\/a)/) bad = 1
				printf "\t%s", s
			}
			print ""
		}
		exit bad
	}' "$ROLLCALL_CONFORMANCE" | column -t -s "$(printf '\t')" || code=1
exit "$code"
