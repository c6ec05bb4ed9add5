#!/usr/bin/env bash
# Connected embedded clusters with one chain, for CLUSTERS=4 make demo and test/e2e.
# It needs the binaries and images of make build.
#
#   up ARCHIVE...     start CLUSTERS members named a, b and so on, with these images and the CRDs
#   members           print the members that exist
#   env               print shell settings: a kubeconfig with a context for each member, and PATH
#   chain MEMBER...   install Rollcall in every member, and a new chain with a validator in each MEMBER
#   node N MEMBER [KEYS]
#                     start the node of validator-N, with the keys of validator-KEYS (default N)
#   connect           give every member the credentials of all members
#   down              remove the members
#
# NAMESPACE has the chain. The peers' addresses are fixed, so only one chain can exist at a time.
set -euo pipefail
cd "$(dirname "$0")/../.."

NAME=${ROLLCALL_CLUSTER:-rollcall}
NS=${NAMESPACE:-rollcall-demo}
DIR=$PWD/out/clusters/$NAME
LETTERS=(a b c d e f g h)

# cluster MEMBER ARGUMENTS
cluster() { bin/cluster --name "$NAME-$1" "${@:2}"; }

# inside MEMBER ARGUMENTS runs kubectl.
inside() { kubectl --context "$1" -n "$NS" "${@:2}"; }

apply() { inside "$1" apply --server-side --force-conflicts "${@:2}"; }

# address MEMBER HOST prints an address in the member's range of Services.
address() { printf '10.%d.0.%d' "'$1" "$2"; } # the code of the letter a is 97

peer_address() { address "$2" $((100 + $1)); }

members() {
	local member
	for member in "${LETTERS[@]}"; do
		! cluster "$member" env >/dev/null 2>&1 || echo "$member"
	done
}

settings() {
	cluster a env
	printf "export KUBECONFIG='%s' PATH='%s':\$PATH\n" "$DIR/kubeconfig" "$PWD/bin"
}

up() {
	local member files='' existing
	existing=$(members | wc -l)
	[[ ${CLUSTERS:-} == [3-8] ]] || { echo "error: CLUSTERS must be a number from 3 to 8" >&2; exit 2; }
	[ "$existing" -le "$CLUSTERS" ] || { echo "error: $existing clusters exist; run make down first" >&2; exit 2; }
	install -d -m 0700 "$DIR"
	for member in "${LETTERS[@]:0:CLUSTERS}"; do
		cluster "$member" heal 2>/dev/null || true # it fails unless the member runs
		cluster "$member" up --member >/dev/null
		cluster "$member" load "$@"
		eval "$(cluster "$member" env)"
		kubectl apply --server-side --force-conflicts -k manifests/crds
		sed -E "s/: (admin|$NAME-$member)\$/: $member/" "$KUBECONFIG" >"$DIR/$member"
		kubectl --kubeconfig "$DIR/$member" config set-context "$member" --namespace "$NS"
		files+=:$DIR/$member
	done
	KUBECONFIG=${files#:} kubectl config view --flatten >"$DIR/kubeconfig"
}

# genesis MEMBER... writes the genesis and the keys. Nodes that start later dial these validators.
genesis() {
	local i=0 member hosts=''
	for member; do
		hosts+=,$(peer_address $i "$member")
		i=$((i + 1))
	done
	# A validator may miss 600 blocks, so a member can stay cut off for longer than the lock's TTL.
	go run ./test/localnet/cmd/network -validators $# -accounts $(($# + 2)) -hosts "${hosts#,}" \
		-signed-blocks-window 1200 -unbonding-time 1h -quorum 0.1 -directory "$DIR"
}

chain() {
	local i=0 member overlay
	inside a get configmap chain-genesis >/dev/null 2>&1 || genesis "$@"
	for member in $(members); do
		sed "s/rollcall-demo/$NS/" manifests/overlays/demo/namespace.yaml | apply "$member" -f -
		overlay=runs
		[[ $member != [ab] || ${RECONCILE:-} = false ]] || overlay=watcher
		apply "$member" -k "test/demo/clusters/$overlay"
		apply "$member" -f "$DIR/chain-genesis.json"
	done
	for member; do install_node $((i++)) "$member"; done
	i=0
	for member; do await_node $((i++)) "$member"; done
}

install_node() {
	sed "s/validator-${3:-$1}-keys/validator-$1-keys/" "$DIR/validator-${3:-$1}-keys.json" | apply "$2" -f -
	kubectl kustomize test/demo/clusters/node |
		sed "s/validator-0/validator-$1/g; s/namespace: rollcall-demo/namespace: $NS/; s/ADDRESS/$(peer_address "$1" "$2")/" |
		apply "$2" -f -
}

await_node() { inside "$2" wait "statefulset/validator-$1-node" --timeout=5m --for='jsonpath={.status.availableReplicas}=1'; }

node() {
	install_node "$@"
	await_node "$@"
}

connect() {
	local member
	for member in $(members); do
		kubectl rollcall -n "$NS" clusters add "$member" --server "https://$(address "$member" 1)"
	done
}

down() {
	local member code=0
	for member in $(members); do cluster "$member" down || code=1; done
	rm -rf "$DIR"
	return $code
}

case ${1:-} in
up | members | down) "$@" ;;
env) settings ;;
chain | node | connect)
	eval "$(settings)"
	"$@"
	;;
*) sed -n '2,/^set /s/^# \?//p' test/demo/clusters.sh >&2; exit 2 ;;
esac
