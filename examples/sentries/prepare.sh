#!/usr/bin/env bash
# Gives the cluster of "make up" what the chart needs: two releases of the chain, and the namespace my-chain with
# keys and a genesis. The chart's values and the operator keys are written to out/sentries.
# The argument NAMESPACE replaces both names. CANDIDATE names a further pod that gets keys and funds, but no stake.
set -euo pipefail
cd "$(dirname "$0")/../.."
namespace=${1:-my-chain}
out=out/${1:-sentries}
genesis=$out/genesis/config/genesis.json

# chain HOME ARGUMENT... runs the chain's binary, and prints its output only if it fails.
chain() {
	local output
	output=$(demo-chain "${@:2}" --home "$out/$1" 2>&1) || { echo "$output" >&2; return 1; }
}

# release TAG [FLAG...]
release() {
	images/demo-chain/image.sh bin --file "$(test/tool.sh busybox):/usr/bin/busybox" \
		--tag "local.test/my-chain:$1" --output "$out/$1.tar" "${@:2}" >/dev/null
	cluster --name "${ROLLCALL_CLUSTER:-rollcall}" load "$out/$1.tar"
}

# node POD [FLAG...] creates a node's keys and its Secret.
node() {
	chain "$1" init "$1" --chain-id my-chain
	kubectl -n "$namespace" create secret generic "$1-keys" --from-file "$out/$1/config/node_key.json" "${@:2}"
	echo "    - \"$(demo-chain comet show-node-id --home "$out/$1")\"" >>"$out/values.yaml"
}

# operator NAME creates an operator key, and prints its mnemonic.
operator() {
	demo-chain keys add "$1" --home "$out/genesis" --keyring-backend test --output json | sed -E 's/.*"mnemonic":"([^"]*)".*/\1/'
}

# stake POD makes a node a validator of the genesis.
stake() {
	operator "$1" >"$out/$1.mnemonic"
	chain genesis genesis add-genesis-account "$1" 1000000000stake --keyring-backend test
	chain genesis genesis gentx "$1" 100000000stake --keyring-backend test --chain-id my-chain --moniker "$1" --ip 127.0.0.1 \
		--pubkey "$(demo-chain comet show-validator --home "$out/$1")" --output-document "$out/gentx/$1.json"
}

command -v demo-chain >/dev/null || { echo "prepare.sh: run make up, and then: eval \"\$(make -s env)\"" >&2; exit 1; }
kubectl create namespace "$namespace" # fails before the keys of an existing chain are overwritten
rm -rf "$out"
mkdir -p "$out/gentx"
release v1
release v2 --env DEMO_CHAIN_UPGRADES=v2

chain genesis init genesis --chain-id my-chain
printf 'nodeIDs:\n  validator:\n' >"$out/values.yaml"
for pod in validator-{0..3}; do
	node "$pod" --from-file "$out/$pod/config/priv_validator_key.json"
	stake "$pod"
done
if [ -n "${CANDIDATE:-}" ]; then
	node "$CANDIDATE" --from-file "$out/$CANDIDATE/config/priv_validator_key.json"
	operator "$CANDIDATE" >"$out/$CANDIDATE.mnemonic"
	chain genesis genesis add-genesis-account "$CANDIDATE" 1000000000stake --keyring-backend test
fi
echo '  sentry:' >>"$out/values.yaml"
node sentry-0
node sentry-1
chain genesis genesis collect-gentxs --gentx-dir "$out/gentx"

# One validator can pass a proposal in two seconds, and a validator may miss 300 blocks.
for setting in voting_period=2s expedited_voting_period=1s quorum=0.1 signed_blocks_window=600; do
	sed -i -E "s/(\"${setting%=*}\": *)\"[^\"]*\"/\1\"${setting#*=}\"/" "$genesis"
done
kubectl -n "$namespace" create configmap genesis --from-file "$genesis"
