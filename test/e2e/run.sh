#!/usr/bin/env bash
# run.sh [go test flags]: brings the demo up on a cluster of its own, runs the
# end-to-end suite on it, takes it down, and checks that nothing is left.
# BESIDE is a shell command that runs all the while, in its place behind the suite.
# TAGS are further build tags of the suite; "long" adds the long tests.
# KUBERNETES and ARGO choose other releases than the demo's.
set -euo pipefail
cd "$(dirname "$0")/../.."
export ROLLCALL_CLUSTER=${ROLLCALL_CLUSTER:-rollcall-e2e}

up=0
beside=
built=
before=$(mktemp)
down() {
	code=$?
	trap - EXIT
	[ -z "$beside" ] || kill -- "-$beside" 2>/dev/null || true
	[ -z "$built" ] || kill "$built" 2>/dev/null || true
	[ "$up" = 0 ] || test/demo/demo.sh down || code=1
	rm -f "$before" "$before".*
	exit "$code"
}
trap down EXIT
trap 'exit 130' INT TERM

# left prints all that a cluster might leave on the machine, processes aside.
left() {
	echo "mounts:"; cut -d' ' -f3- /proc/self/mountinfo | sort
	echo "interfaces:"; ip -brief link | cut -d' ' -f1 | sort
	echo "rules:"; nft --stateless list ruleset; ip rule; ip route show table all
	echo "control groups:"; find /sys/fs/cgroup -type d -name "rollcall-$ROLLCALL_CLUSTER-*" 2>/dev/null | sort || true
	echo "paths:"
	ls -d /var/lib/kubelet /var/lib/cni /var/lib/etcd /var/log/pods /run/netns /run/containerd \
		"$HOME/.cache/rollcall/clusters/$ROLLCALL_CLUSTER" 2>/dev/null || true
}

# processes prints those that may be a cluster's. A zombie has ended: when the
# machine's init takes it off the list isn't up to us.
processes() {
	ps -eo state=,pid=,comm= |
		awk '$1 !~ /[ZX]/ && $3 ~ /kube|etcd|containerd|runc|coredns|argo|workflow-contro|demo-chain|rollcall-node/ { print $2, $3 }' | sort
}

# started prints the processes that weren't there before. One that was, such as a node of
# the test before this one, may end when it likes.
started() { processes | comm -13 "$before.processes" -; }

test/demo/demo.sh prepare # installs packages too, which may bring folders along
bin/cluster --name "$ROLLCALL_CLUSTER" down # what a run left that was killed with its machine
left >"$before"
processes >"$before.processes"
if [ -n "${BESIDE:-}" ]; then
	setsid nice bash -c "$BESIDE" & # a process group of its own, so that it can be ended as one
	beside=$!
fi
up=1
CGO_ENABLED=0 go test -tags "e2e${TAGS:+,$TAGS}" -c -o "$before.test" ./test/e2e &
built=$!
test/demo/demo.sh demo
eval "$(test/demo/demo.sh env)"
wait "$built"
built=
(cd test/e2e && "$before.test" -test.timeout 110m -test.v "${@/#-run/-test.run}") | tee "$before.log"
! grep -q 'no tests to run' "$before.log" || { echo "error: no test matches: $*" >&2; exit 2; }
test/demo/demo.sh down
up=0
if [ -n "$beside" ]; then
	echo "==> waiting for what ran beside it"
	wait "$beside"
	beside=
fi
echo "==> what the cluster leaves behind"
left >"$before.after"
diff "$before" "$before.after" || { echo "this is left, or gone (see above)" >&2; exit 1; }
# What ran beside the suite takes its nodes with it, and a killed process needs a moment.
patience=$((SECONDS + 10))
until [ -z "$(started)" ]; do
	[ "$SECONDS" -lt "$patience" ] || { started; echo "these processes are left" >&2; exit 1; }
	sleep 0.1
done
echo "nothing: mounts, interfaces, rules, processes, control groups and folders are as before"
