#!/usr/bin/env bash
# phases.sh [--keep-going] TARGET...: makes the targets one after another, and prints the time of
# each. It stops at the first failure, unless --keep-going is specified.
set -euo pipefail
cd "$(dirname "$0")/.."

keep_going=
[ "${1:-}" != --keep-going ] || { keep_going=1 && shift; }

summary='' failed=0
row() { printf '  %-22s %3d:%02d  %s' "$1" $(($2 / 60)) $(($2 % 60)) "$3"; }
trap 'printf "\n==> phases (minutes:seconds)\n%s%s\n" "$summary" "$(row total "$SECONDS" "")"' EXIT
trap 'exit 130' INT TERM

for target; do
	start=$SECONDS result=passed
	make --no-print-directory "$target" || result=FAILED failed=1
	line=$(row "$target" $((SECONDS - start)) "$result")
	echo "==>${line# }"
	summary+=$line$'\n'
	[ "$failed" = 0 ] || [ -n "$keep_going" ] || break
done
exit "$failed"
