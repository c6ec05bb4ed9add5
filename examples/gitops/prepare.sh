#!/usr/bin/env bash
# prepare.sh flux|argocd DIRECTORY: copies that example into a new directory, and gives the cluster of "make up" what
# stays outside Git: the images, and the namespace flux-chain or argocd-chain with keys and a genesis.
set -euo pipefail
[[ $# == 2 && $1 =~ ^(flux|argocd)$ ]] || { echo "usage: prepare.sh flux|argocd DIRECTORY" >&2; exit 2; }
[ ! -e "$2" ] || { echo "prepare.sh: $2 exists; name a new directory" >&2; exit 2; }
here=$(dirname "$0")
namespace=$1-chain
out=$here/../../out/$namespace

CANDIDATE=validator-4 "$here/../sentries/prepare.sh" "$namespace"
kubectl -n "$namespace" create secret generic validator-4-operator --from-file "operator.mnemonic=$out/validator-4.mnemonic"
demo-chain init rpc-0 --home "$out/rpc-0" >/dev/null 2>&1
kubectl -n "$namespace" create secret generic rpc-0-keys --from-file "$out/rpc-0/config/node_key.json"
address() { echo "$(demo-chain comet show-node-id --home "$out/$1")@p2p-$1:26656"; }
kubectl -n "$namespace" create configmap sentries --from-literal "peers=$(address sentry-0),$(address sentry-1)"

cp -RL "$here/$1" "$2"
cp "$out/values.yaml" "$2/nodes/node-ids.yaml"
