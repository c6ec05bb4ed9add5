#!/usr/bin/env bash
# run.sh [CHAIN...]: networks of chains' own programs, in images without a shell, on an
# embedded cluster of its own: for each a new devnet of 4, then 5, then 4 validators; with the
# first one the other tests, too, such as a node that joins. CHAIN is a name of `kubectl rollcall
# profile list` whose program test/daemons can build, or that program's; pocket by default. One
# that can't be built is left out. ONLY chooses tests by their names.
set -euo pipefail
cd "$(dirname "$0")/../.."
export CGO_ENABLED=0 GOGC=400 GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false"
name=${ROLLCALL_CLUSTER:-rollcall-devnet}
[ "$#" -gt 0 ] || set -- pocket

out=$(mktemp -d)
down() {
	code=$?
	trap - EXIT
	[ ! -x bin/cluster ] || bin/cluster --name "$name" down || code=1
	rm -rf "$out"
	exit "$code"
}
trap down EXIT
trap 'exit 130' INT TERM

mkdir -p bin
go -C test/cluster build -ldflags "-s -w" -o "$PWD/bin/cluster" ./cmd/cluster
for program in rollcall rollcall-node kubectl-rollcall; do
	go build -ldflags "-s -w" -o "bin/$program" "./cmd/$program"
done
images/rollcall/image.sh bin --tag local.test/rollcall:dev --output "$out/rollcall.tar" >/dev/null
images/rollcall-node/image.sh bin --tag local.test/rollcall-node:dev --output "$out/rollcall-node.tar" >/dev/null
go -C images/build build -o "$out/image" ./cmd/image
chains=
for chain in "$@"; do
	known=$(bin/kubectl-rollcall profile list | awk -v is="$chain" '$1 == is || $2 == is { print $1, $2; exit }')
	[ -n "$known" ] || { echo "run.sh: $chain is no chain of kubectl rollcall profile list" >&2; exit 2; }
	read -r chain daemon <<<"$known"
	if ! program=$(go run ./test/daemons/cmd/daemon-binary "$daemon"); then
		echo "run.sh: $chain is left out, since $daemon can't be built" >&2
		continue
	fi
	chains+=" $chain"
	"$out/image" build --file "$program:/bin/$daemon" --entrypoint "/bin/$daemon" --env PATH=/bin --tag "local.test/$chain:dev" --output "$out/$chain.tar" >/dev/null
done
[ -n "$chains" ] || { echo "run.sh: there is no chain to run" >&2; exit 1; }
go test -tags e2e -c -o "$out/devnet.test" ./test/devnet

bin/cluster --name "$name" up
eval "$(bin/cluster --name "$name" env)"
export PATH=$PWD/bin:$PATH
bin/cluster --name "$name" load "$out"/*.tar
(cd test/devnet && ROLLCALL_CLUSTER=$name CHAINS=$chains "$out/devnet.test" -test.v -test.run "${ONLY:-.}" -test.timeout 90m) | tee "$out/log"
! grep -q 'no tests to run' "$out/log" || { echo "run.sh: no test matches ${ONLY:-.}" >&2; exit 2; }
