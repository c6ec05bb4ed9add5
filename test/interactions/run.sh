#!/usr/bin/env bash
# run.sh [SCENARIO...]: runs the interaction scenarios on an embedded cluster of its own, and removes
# the cluster. Without an argument it runs all scenarios; suite_test.go lists their names. "sample"
# selects two short scenarios. NETWORKS is the number of networks that run at the same time.
#
# run.sh soak: plays random histories instead, from seed SEED (default 1) for the time SOAK (20m).
# run.sh live|recovery|adopt|foreign|layouts|matrix|shared|nodes [REGEXP]: runs the tests behind that build tag, whose names
# start with TestLive, TestRecovery and so on. REGEXP selects some, as for "go test -run".
#
# NODES is the number of Kubernetes nodes: 4 for the suite "nodes", otherwise 1 by default.
# DAEMONS selects rows of the suite "matrix".
# RECORD=1 rewrites the transcripts of the suites "shared" and "live", which the guides quote.
set -euo pipefail
cd "$(dirname "$0")/../.."
export CGO_ENABLED=0 GOGC=400 GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false"
export ROLLCALL_CLUSTER=${ROLLCALL_CLUSTER:-rollcall-interactions}

known=$(sed -n 's/^\t*scenario{"\([a-z-]*\)",.*/\1/p' test/interactions/suite_test.go)
suite='' pattern=''
case ${1:-} in
soak | live | recovery | adopt | foreign | layouts | matrix | shared | nodes)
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
flags=(-test.timeout 90m -test.parallel "${NETWORKS:-2}" -test.run "/^(${selected// /|})\$")
[ -z "$suite" ] || flags+=(-test.run "$pattern")
[ -z "${SELECTION:-}" ] || exec test/gotest.sh . -tags "e2e${suite:+,$suite}" "${flags[@]}" ./test/interactions

out=$(mktemp -d)
cluster() { bin/cluster --name "$ROLLCALL_CLUSTER" "$@"; }
down() {
	code=$?
	trap - EXIT
	[ ! -x bin/cluster ] || cluster down || code=1
	rm -rf "$out"
	exit "$code"
}
trap down EXIT
trap 'exit 130' INT TERM

test/demo/demo.sh prepare
test/demo/demo.sh build
go test -tags "e2e${suite:+,$suite}" -c -o "$out/interactions.test" ./test/interactions
if [ -n "$suite" ] && ! "$out/interactions.test" -test.list "${pattern%%/*}" | grep '^Test' >/dev/null; then
	echo "run.sh: no test of the suite $suite matches $pattern" >&2
	exit 2
fi
# This build takes minutes the first time, and would starve a running chain.
[[ " $selected " != *" killed-rotation "* && $suite != live && $suite != shared ]] || go run ./test/daemons/cmd/daemon-binary demo-chain

cluster down # a run that was killed leaves its cluster behind
cluster up
eval "$(test/demo/demo.sh env)"
# shellcheck disable=SC2046 # one archive per word
cluster load $(bin/argo-testbed --kubeconfig "$KUBECONFIG" images) out/rollcall.tar out/demo-chain.tar
bin/argo-testbed --kubeconfig "$KUBECONFIG" install
kubectl apply --server-side -k manifests/crds
[ "$suite" != matrix ] || flags+=(-test.timeout 4h) # it builds the daemons
[ "$suite" != soak ] || flags+=(-test.timeout 0 -seed "${SEED:-1}" -duration "${SOAK:-20m}")
(cd test/interactions && "$out/interactions.test" -test.v "${flags[@]}") | tee "$out/log"
! grep -q 'no tests to run' "$out/log" || { echo "run.sh: no test matches $pattern" >&2; exit 2; }
