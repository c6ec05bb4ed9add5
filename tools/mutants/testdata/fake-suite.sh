#!/bin/sh
# A fake test binary. TestB passes only after TestA.
case $ROLLCALL_MUTANT:$* in
record:*)
	printf '\026=== RUN   TestA/case\n=== DIFFERS asserted 1\n=== DIFFERS crashing 1\nother output=== DIFFERS ignored 1\n'
	printf '\026=== RUN   TestB\n=== DIFFERS dependent 1\n'
	exit 0
	;;
*TestB*) printf '\026=== RUN   TestB\n\026--- FAIL: TestB (0.00s)\n' ;;
asserted:*) printf '\026=== RUN   TestA/case\n\026--- FAIL: TestA/case (0.00s)\n' ;;
crashing:*) printf '\026=== RUN   TestA/case\npanic: nil\n' ;;
*) exit 0 ;;
esac
exit 1
