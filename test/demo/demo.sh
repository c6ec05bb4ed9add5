#!/usr/bin/env bash
# The demo, step by step; the Makefile calls it. See --help.
#
# Everything it starts is the embedded cluster's or lies in the namespace
# rollcall-demo. Everything it builds lies in bin/ and in the cache folder.
set -euo pipefail
cd "$(dirname "$0")/../.."

NAME=${ROLLCALL_CLUSTER:-rollcall}    # name of the embedded cluster
CONTEXT=${KUBE_CONTEXT:-}             # a cluster of your own instead
CHAIN=${CHAIN:-cosmos}                # the kind of chain: cosmos, cometbft or exec
WORKLOADS=${WORKLOADS:-one}           # one StatefulSet for all validators, or each its own
IMAGES=${IMAGES:-}                    # a folder with the images, which aren't built then
NS=rollcall-demo
VERSION=$(git describe --tags --always --dirty 2>/dev/null || echo dev)

# Every program is built with the same flags, here and in test/: packages that two
# of them share are then compiled once. Debugging data, which -s -w drops anyway,
# and collecting garbage often would cost the compilers a quarter of their time.
export CGO_ENABLED=0 GOGC=400 GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false"

say() { printf '\033[1m==> %s\033[0m\n' "$*" | if [ -t 1 ]; then cat; else sed 's/\x1b\[[0-9;]*m//g'; fi; }
die() { echo "demo: $*" >&2; exit 1; }

usage() {
	cat <<'HELP'
Usage: test/demo/demo.sh COMMAND

  prepare  install packages; build Kubernetes, Argo and the demo chain
  build    build the binaries and the images
  up       start the cluster, Argo, a chain of 4 validators and Rollcall
  run      scale from 4 to 5 validators and show which validators sign
  demo     up, then run
  down     stop the embedded cluster and remove its files
  env      print the shell settings that point kubectl and argo at the cluster

Variables:
  KUBE_CONTEXT      use this cluster instead of the embedded cluster; it must have
                    Argo Workflows
  LOAD              command that loads an image archive into that cluster, for example
                    "kind load image-archive"
  ROLLCALL_CLUSTER  name of the embedded cluster
  CHAIN             cosmos (default): a Cosmos SDK chain; cometbft: CometBFT's kvstore;
                    exec: the Cosmos SDK chain through its command-line tool
  KUBERNETES        release for a new embedded cluster: 1.37 or 1.30
  ARGO              release for a new embedded cluster: 3.7, 3.6 or 4.1 (default: a lean
                    build of 3.7); an existing cluster keeps both of its releases
  WORKLOADS         each: one StatefulSet per validator, as with Helm charts
  IMAGES            directory with the archives from build, made on this or another host;
                    with KUBE_CONTEXT, only the plugin is then compiled, unless it is in bin/
HELP
}

# program NAME MODULE_DIR PACKAGE: builds bin/NAME.
program() {
	go -C "$2" build -ldflags "-s -w -X github.com/rollcall-dev/rollcall/internal/version.Version=$VERSION" -o "$PWD/bin/$1" "$3"
}

tools() {
	mkdir -p bin
	say "building the test cluster's tools"
	program cluster test/cluster ./cmd/cluster
	program argo-testbed test/argo ./cmd/argo-testbed
}

# prepare installs Debian's packages and builds what takes long, once: it is all
# kept in the cache folder.
prepare() {
	tools
	bin/cluster packages
	say "building Kubernetes (about 8 minutes on 2 cores, the first time)"
	bin/cluster build
	say "building Argo Workflows (several minutes, the first time)"
	bin/argo-testbed build >/dev/null
	say "building the demo chain (about 3 minutes, the first time)"
	go run ./test/localnet/cmd/demo-chain-binary
}

build() {
	kind_of_chain
	say "building Rollcall (several minutes the first time)"
	mkdir -p bin out
	program rollcall . ./cmd/rollcall
	program rollcall-node . ./cmd/rollcall-node
	program kubectl-rollcall . ./cmd/kubectl-rollcall
	images/rollcall/image.sh bin --tag local.test/rollcall:dev --output out/rollcall.tar >out/rollcall.image
	say "building the demo chain (several minutes the first time)"
	go run ./test/localnet/cmd/demo-chain-binary >out/demo-chain.path
	install -m 0755 "$(cat out/demo-chain.path)" bin/demo-chain
	if [ "$CHAIN" = exec ]; then
		images/rollcall/image.sh bin --file "$PWD/bin/demo-chain:/usr/bin/demo-chain" --tag local.test/rollcall-exec:dev --output out/rollcall-exec.tar >out/rollcall-exec.image
	fi
	images/demo-chain/image.sh bin --tag local.test/rollcall-demo-chain:dev --output out/demo-chain.tar >out/demo-chain.image
}

cluster() { bin/cluster --name "$NAME" "$@"; }

# argo_testbed works on the embedded cluster, whose Argo it keeps.
argo_testbed() { bin/argo-testbed --kubeconfig "$KUBECONFIG" "$@"; }

# target sets kubectl's and argo's cluster.
target() {
	if [ -n "$CONTEXT" ]; then
		mkdir -p out
		# It holds credentials, and it may be the very file that kubectl reads.
		(umask 077 && kubectl config view --minify --flatten --context "$CONTEXT" >out/kubeconfig.new)
		mv out/kubeconfig.new out/kubeconfig
		export KUBECONFIG=$PWD/out/kubeconfig
		return
	fi
	eval "$(cluster env)"
	PATH=$(dirname "$(argo_testbed paths argo)"):$PATH
	export PATH
}

load() {
	if [ -z "$CONTEXT" ]; then
		cluster load "$@"
	elif [ -n "${LOAD:-}" ]; then
		for f in "$@"; do $LOAD "$f"; done
	else
		say "not loading images: set LOAD to the command that loads an archive into $CONTEXT"
	fi
}

# kind_of_chain sets what differs from one to the other.
kind_of_chain() {
	APP="" OVERLAY=manifests/overlays/demo
	case $CHAIN in
	cosmos) ;;
	cometbft) APP=kvstore OVERLAY+=-cometbft ;;
	exec) OVERLAY+=-exec ;;
	*) die "CHAIN must be cosmos, cometbft or exec, not $CHAIN" ;;
	esac
	case $WORKLOADS in
	one) ;;
	each)
		[ "$CHAIN" = cosmos ] || die "WORKLOADS=each requires CHAIN=cosmos"
		OVERLAY+=-each
		;;
	*) die "WORKLOADS must be one or each, not $WORKLOADS" ;;
	esac
}

up() {
	kind_of_chain
	local folder archives archive
	folder=$(realpath -m "${IMAGES:-out}")
	archives=("$folder/rollcall.tar" "$folder/demo-chain.tar")
	[ "$CHAIN" != exec ] || archives+=("$folder/rollcall-exec.tar")
	for archive in "${archives[@]}"; do
		[ -z "$IMAGES" ] || [ -f "$archive" ] || die "IMAGES: $archive does not exist; make build writes it to out/"
	done
	if [ -z "$CONTEXT" ]; then
		tools
		say "starting the embedded cluster (the first time builds Kubernetes: about 8 minutes on 2 cores)"
		cluster up
		target
		say "building and installing Argo Workflows (several minutes the first time)"
		argo_testbed build >/dev/null
		# shellcheck disable=SC2046 # one archive a word
		cluster load $(argo_testbed images)
		argo_testbed install
	else
		target
		kubectl get crd workflows.argoproj.io >/dev/null || die "Argo Workflows is not installed in cluster $CONTEXT"
	fi
	[ -n "$IMAGES" ] || build
	load "${archives[@]}"
	say "applying the CRDs, the chain and Rollcall"
	kubectl apply --server-side --force-conflicts -k manifests/crds
	kubectl apply --server-side -f manifests/overlays/demo/namespace.yaml
	# So that "argo submit" and "kubectl get vnet" need no -n.
	kubectl config set-context --current --namespace=$NS >/dev/null
	NEW=
	kubectl -n $NS get configmap chain-genesis >/dev/null 2>&1 || NEW=yes
	if [ -n "$NEW" ] && [ "$CHAIN" != cosmos ]; then # no Job makes their genesis
		go run ./test/localnet/cmd/network --app "$APP" | kubectl apply --server-side -n $NS -f - >/dev/null
	fi
	local runs replicas
	runs=$(kubectl -n $NS get vnet demo -o 'jsonpath={.spec.chain.adapter}' 2>/dev/null || echo "$CHAIN")
	[ "$runs" = "$CHAIN" ] || die "the demo already runs a $runs chain; run make down first"
	if [ "$WORKLOADS" = each ]; then
		each
		return
	fi
	replicas=$(number statefulset/validator .spec.replicas)
	if keep_replicas "$replicas"; then
		kubectl kustomize "$OVERLAY" | apply_nodes validator
	else
		# Nothing keeps the number here: the manifest's 4 would stop validators that are
		# still in consensus.
		kubectl kustomize "$OVERLAY" | sed "s/^  replicas: 4\$/  replicas: $replicas/" | apply_nodes validator
	fi
	await_genesis
	say "waiting for the validators"
	await_pods validator
	await_signatures
}

# each starts the first validators, each by a StatefulSet of its own.
each() {
	local node
	for node in 0 1 2 3; do
		kubectl kustomize "$OVERLAY/node" | sed "s/validator-0/validator-$node/g" | apply_nodes "validator-$node-node" >/dev/null
	done
	kubectl kustomize "$OVERLAY" | kubectl apply --server-side --force-conflicts -f -
	await_genesis
	say "waiting for the validators"
	for node in 0 1 2 3; do
		await_pods "validator-$node-node"
	done
	await_signatures
}

# apply_nodes SET: applies a manifest with that StatefulSet, and restarts none of its pods.
# Kubernetes would replace them within seconds, and one that has lost all its peers by that is
# jailed. OnDelete, since the image has one tag: an old template may not run with it.
apply_nodes() {
	local set=statefulset/$1 before
	before=$(kubectl -n $NS get "$set" --ignore-not-found -o 'jsonpath={.spec.updateStrategy}')
	if [ -z "$before" ]; then
		kubectl apply --server-side --force-conflicts -f -
		return
	fi
	kubectl -n $NS patch "$set" --type=merge -p '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}' >/dev/null
	sed 's/^    type: RollingUpdate$/    type: OnDelete/' | kubectl apply --server-side --force-conflicts -f -
	kubectl -n $NS wait "$set" --for="jsonpath={.status.observedGeneration}=$(field "$set" .metadata.generation)" >/dev/null
	if [ "$(field "$set" .status.updatedReplicas)" = "$(field "$set" .status.replicas)" ]; then
		kubectl -n $NS patch "$set" --type=merge -p "{\"spec\":{\"updateStrategy\":$before}}" >/dev/null
	else
		say "the pods of $1 keep their current template; to update them, run: kubectl rollcall roll" >&2
	fi
}

# await_pods SET
await_pods() {
	local set=statefulset/$1
	kubectl -n $NS wait "$set" --timeout=5m --for="jsonpath={.status.availableReplicas}=$(field "$set" .spec.replicas)" >/dev/null
}

await_genesis() {
	[ -n "$NEW" ] && [ "$CHAIN" = cosmos ] || return 0
	local job=app.kubernetes.io/component=genesis
	say "waiting for the Job that generates the keys and the genesis"
	kubectl -n $NS wait --for=condition=Complete --timeout=5m job -l $job && return
	kubectl -n $NS logs -l $job --all-containers >&2 || true
	die "the genesis Job did not complete; to find the cause, run: kubectl rollcall doctor"
}

# await_signatures: a validator that has just started misses some blocks, and a plan counts it as silent.
await_signatures() {
	have_plugin
	timeout --foreground 60 bin/kubectl-rollcall -n $NS verify >/dev/null 2>&1 ||
		say "some validators are not signing; to list them, run: kubectl rollcall verify"
}

# keep_replicas REPLICAS: lets the API server keep the number of pods, whatever is
# applied, and waits until it does. API servers before 1.36 can't.
keep_replicas() {
	kubectl get --raw /apis/admissionregistration.k8s.io/v1 | grep -q '"mutatingadmissionpolicies"' || return 1
	kubectl apply --server-side --force-conflicts -f manifests/components/keep-replicas/policy.yaml
	kubectl -n $NS get statefulset/validator >/dev/null 2>&1 || return 0
	local deadline=$((SECONDS + 60))
	until [ "$(kubectl -n $NS patch statefulset/validator --type=merge -p "{\"spec\":{\"replicas\":$(($1 + 1))}}" --dry-run=server -o 'jsonpath={.spec.replicas}')" = "$1" ]; do
		[ "$SECONDS" -lt "$deadline" ] || return 1
		sleep 0.5
	done
}

# field OBJECT PATH
field() { kubectl -n $NS get "$1" -o jsonpath="{$2}"; }

# number OBJECT PATH: a number of the demo as it is, or 4 for a new one.
number() { field "$@" 2>/dev/null | grep . || echo 4; }

# have_plugin builds it where IMAGES has spared the other builds.
have_plugin() { [ -x bin/kubectl-rollcall ] || program kubectl-rollcall . ./cmd/kubectl-rollcall; }

# plugin ARGUMENTS: shows a command of the plugin, and runs it.
plugin() {
	say "kubectl rollcall $*"
	bin/kubectl-rollcall -n $NS "$@"
}

run() {
	target
	have_plugin
	local wanted
	wanted=$(number statefulset/validator .spec.replicas)
	[ "$WORKLOADS" = one ] || wanted=$(number vnet/demo .status.wanted)
	[ "$wanted" -ge 5 ] || wanted=5
	plugin scale "$wanted" --reason demo
	say "the ValidatorNetwork"
	kubectl -n $NS get vnet
	plugin verify
}

down() {
	[ -z "$CONTEXT" ] || { kubectl --context "$CONTEXT" delete namespace $NS --ignore-not-found; return; }
	[ -x bin/cluster ] || program cluster test/cluster ./cmd/cluster
	cluster down
	rm -rf out
}

case "${1:-}" in
prepare | build | up | run | down) "$1" ;;
demo) up && run ;;
env)
	if [ -n "$CONTEXT" ]; then
		[ -e out/kubeconfig ] || die "run make demo first"
		printf "export KUBECONFIG='%s'\n" "$PWD/out/kubeconfig"
		exit 0
	fi
	[ -x bin/argo-testbed ] || die "run make demo first"
	cluster env
	eval "$(cluster env)"
	printf "export PATH='%s:%s':\$PATH\n" "$PWD/bin" "$(dirname "$(argo_testbed paths argo)")"
	;;
-h | --help | help) usage ;;
*) usage >&2; exit 2 ;;
esac
