#!/bin/sh
# A fake test binary that logs its calls. TestB passes only in a run of all tests. TestFlaky and the
# mutant flaky fail once. TestD/second passes only in a run of all of TestD.
for last; do :; done
call=$ROLLCALL_MUTANT:${last#-test.run=}
echo "$call" >>"$0.calls"

fail() {
	printf '\026=== RUN   %s\n\026--- FAIL: %s (0.00s)\n\026FAIL\n' "$1" "$1"
	exit 1
}

case $call in
record:)
	printf '=== DIFFERS initial 1\n\026=== RUN   TestA/case\nother output'
	printf '=== DIFFERS %s 1\n' ignored asserted crashing flaky
	printf '=== DIFFERS obvious 64\n\026--- PASS: TestA/case (3.00s)\n\026--- PASS: TestA (3.00s)\n'
	printf '\026=== RUN   TestB\n=== DIFFERS dependent 1\n\026--- PASS: TestB (2.00s)\n'
	printf '\026=== RUN   TestC\n=== DIFFERS obvious 1\n=== DIFFERS other 1\n\026--- PASS: TestC (1.00s)\n'
	printf '\026=== RUN   TestD/second\n=== DIFFERS staged 1\n'
	;;
*second* | staged:*) fail TestD/second ;;
*TestB*) fail TestB ;;
asserted:* | initial:*TestA*) fail TestA/case ;;
obvious:*) fail TestC ;;
flaky:* | *TestFlaky*) [ "$(grep -cxF "$call" "$0.calls")" -gt 1 ] || fail TestFlaky ;;
crashing:*)
	printf '\026=== RUN   TestA/case\npanic: nil\n'
	exit 2
	;;
esac
