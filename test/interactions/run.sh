#!/usr/bin/env bash
# run.sh [SCENARIO...]: runs the interaction scenarios on an embedded cluster of its own, and removes
# the cluster. Without an argument it runs all scenarios; suite_test.go lists their names. "sample"
# selects two short scenarios. NETWORKS is the number of networks that run at the same time.
#
# run.sh soak: plays random histories instead, from seed SEED (default 1) for the time SOAK (20m).
# run.sh live|recovery|adopt|foreign|layouts|matrix|shared|gitops|laptop|nodes|clusters [REGEXP]: runs the tests behind that build tag, whose names
# start with TestLive, TestRecovery and so on. REGEXP selects some, as for "go test -run".
#
# NODES is the number of Kubernetes nodes: 4 for the suite "nodes", otherwise 1 by default.
# KEEP=1 reuses the four clusters of the suite "clusters", and leaves them running. TAGS adds build tags.
# DAEMONS selects rows of the suite "matrix".
# RECORD=1 rewrites the transcripts that the guides quote.
set -euo pipefail
cd "$(dirname "$0")/../.."
export CGO_ENABLED=0 GOGC=400 GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false"
export ROLLCALL_CLUSTER=${ROLLCALL_CLUSTER:-rollcall-interactions}

known=$(sed -n 's/^\t*scenario{"\([a-z-]*\)",.*/\1/p' test/interactions/suite_test.go)
suite='' pattern=''
case ${1:-} in
soak | live | recovery | adopt | foreign | layouts | matrix | shared | gitops | laptop | nodes | clusters)
	suite=$1 pattern=${2:-^Test${1^}} known=''
	set --
	;;
esac
[ "$suite" != nodes ] || export NODES=${NODES:-4}
[ "$*" != sample ] || set -- replaced-secret copied-volume
for name in "$@"; do
	grep -qxF -- "$name" <<<"$known" || { echo "run.sh: unknown scenario $name; choose from: sample ${known//$'\n'/ }" >&2; exit 2; }
done
selected=${*:-${known//$'\n'/ }}
tags=e2e${suite:+,$suite}${TAGS:+,$TAGS}
flags=(-test.timeout 90m -test.skip "${SKIP:-}" -test.parallel "${NETWORKS:-2}" -test.run "/^(${selected// /|})\$")
[ -z "$suite" ] || flags+=(-test.run "$pattern")

out=$(mktemp -d)
cluster() { bin/cluster --name "$ROLLCALL_CLUSTER" "$@"; }
remove() {
	if [ "$suite" != clusters ]; then
		cluster down
	elif [ -z "${KEEP:-}" ]; then
		test/demo/clusters.sh down
	fi
}
down() {
	code=$?
	trap - EXIT
	[ ! -x bin/cluster ] || remove || code=1
	rm -rf "$out"
	exit "$code"
}
trap down EXIT
trap 'exit 130' INT TERM

if [ "$suite" = clusters ]; then test/demo/demo.sh control-plane; else test/demo/demo.sh prepare; fi
test/demo/demo.sh build
go test -tags "$tags" -c -o "$out/interactions.test" ./test/interactions
if [ -n "$suite" ] && ! "$out/interactions.test" -test.list "${pattern%%/*}" | grep '^Test' >/dev/null; then
	echo "run.sh: no test of the suite $suite matches $pattern" >&2
	exit 2
fi
# This build takes minutes the first time, and would starve a running chain.
[[ " $selected " != *" killed-rotation "* && $suite != live && $suite != shared ]] || go run ./test/daemons/cmd/daemon-binary demo-chain

[ "$suite" != gitops ] || test/flux/build.sh >/dev/null

remove # a run that was killed leaves its cluster behind
if [ "$suite" = clusters ]; then
	CLUSTERS=4 NAMESPACE=demo test/demo/clusters.sh up out/rollcall.tar out/demo-chain.tar
	eval "$(test/demo/clusters.sh env)"
elif [[ $suite == gitops || $suite == laptop ]]; then # these install Rollcall themselves, without Argo
	cluster up
	eval "$(test/demo/demo.sh env)"
	[ "$suite" = laptop ] || cluster load out/rollcall.tar
else
	cluster up
	eval "$(test/demo/demo.sh env)"
	# shellcheck disable=SC2046 # one archive per word
	cluster load $(bin/argo-testbed --kubeconfig "$KUBECONFIG" images) out/rollcall.tar out/demo-chain.tar
	bin/argo-testbed --kubeconfig "$KUBECONFIG" install
	kubectl apply --server-side -k manifests/crds
fi
[ "$suite" != matrix ] || flags+=(-test.timeout 4h) # it builds the daemons
[ "$suite" != soak ] || flags+=(-test.timeout 0 -seed "${SEED:-1}" -duration "${SOAK:-20m}")
(cd test/interactions && "$out/interactions.test" -test.v "${flags[@]}") | tee "$out/log"
! grep -q 'no tests to run' "$out/log" || { echo "run.sh: no test matches $pattern" >&2; exit 2; }
