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
CLUSTERS=${CLUSTERS:-1}               # number of embedded clusters
IMAGES=${IMAGES:-}                    # a folder with the images, which aren't built then
RECONCILE=${RECONCILE:-true}          # false omits the watcher and the reconcile CronJob
NS=rollcall-demo
VERSION=$(git describe --tags --always --dirty 2>/dev/null || echo dev)

# Every program is built with the same flags, here and in test/: packages that two
# of them share are then compiled once. Debugging data, which -s -w drops anyway,
# and collecting garbage often would cost the compilers a quarter of their time.
export CGO_ENABLED=0 GOGC=400 GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false"

# shellcheck source=test/demo/progress.sh
. test/demo/progress.sh

die() { echo "demo: $*" >&2; exit 1; }

usage() {
	cat <<'HELP'
Usage: test/demo/demo.sh COMMAND

  prepare  install packages; build Kubernetes, Argo and the demo chain
  control-plane
           build only an API server and the demo chain, as make test needs them
  build    build the binaries and the images
  up       start the cluster, Argo, a chain of 4 validators and Rollcall
  run      scale from 4 to 5 validators with argo submit, and show the proof
  demo     up, then run
  down     stop the embedded cluster and remove its files
  env      print the shell settings that point kubectl and argo at the cluster

Variables:
  KUBE_CONTEXT      use this cluster instead of the embedded cluster; that needs neither
                    root nor Linux, and without Argo Workflows the runs are Jobs
  LOAD              command that loads an image archive into that cluster; known for
                    the contexts of kind, k3d and minikube
  ROLLCALL_CLUSTER  name of the embedded cluster
  CHAIN             cosmos (default): a Cosmos SDK chain; cometbft: CometBFT's kvstore;
                    exec: the Cosmos SDK chain through its command-line tool
  KUBERNETES        release for a new embedded cluster: source (1.37, built from its Go
                    modules), 1.30 to 1.34 or prebuilt (from conda-forge, with micromamba),
                    or auto (prebuilt if it can be installed, otherwise source); the
                    default is auto for make demo, make up and make test, and source elsewhere
  ARGO              release for a new embedded cluster: 3.7, 3.6 or 4.1 (default: a lean
                    build of 3.7); an existing cluster keeps both of its releases
  NODES             number of worker nodes of a new embedded cluster (default: one node
                    for everything)
  ZONES             number of zones for them (default: one per node)
  CLUSTERS          3 to 8: that many connected clusters share the validators; runs are
                    Jobs, and Argo is not installed
  WORKLOADS         each: one StatefulSet per validator, as with Helm charts
  RECONCILE         false: omit the watcher and the reconcile CronJob, so that nothing
                    repairs drift
  IMAGES            directory with the archives from build, made on this or another host;
                    with KUBE_CONTEXT, only the plugin is then compiled, unless it is in bin/
  VERBOSE           1: print downloads and applied objects instead of writing out/demo.log
HELP
}

# compile MODULE_DIR PACKAGE...: builds binaries into bin/, or into the directory INTO. One command links them in parallel.
compile() {
	mkdir -p "${INTO:-bin}"
	go -C "$1" build -ldflags "-s -w -X github.com/rollcall-dev/rollcall/internal/version.Version=$VERSION" -o "$PWD/${INTO:-bin}/" "${@:2}"
}

cluster_tool() {
	phase "building the test cluster's tool" "first run: about 30 s"
	compile test/cluster ./cmd/cluster
}

# from_source succeeds if KUBERNETES names the release that is built from its Go modules.
from_source() {
	local asked=${KUBERNETES:-source}
	[ "$asked" = source ] || grep -qF "k8s.io/kubernetes v${asked#v}" test/cluster/cmd/kube/go.mod
}

# install_kubernetes [FLAG] installs a prebuilt release, and replaces KUBERNETES=auto by what is available.
install_kubernetes() {
	local asked=${KUBERNETES:-}
	if [ "$asked" = auto ]; then
		KUBERNETES=prebuilt
		if ! command -v micromamba >/dev/null; then
			KUBERNETES=source
			note "with micromamba on the PATH, Kubernetes is downloaded instead of compiled"
		fi
	fi
	! from_source || return 0
	phase "installing Kubernetes from conda-forge" "first run: about 30 s"
	cluster build "$@" && return
	[ "$asked" = auto ] || exit 1
	KUBERNETES=source
	note "the installation failed${log_file:+ (see $log_file)}, so Kubernetes is built from source"
}

# build_kubernetes [FLAG] installs or builds the release that KUBERNETES names.
build_kubernetes() {
	install_kubernetes "$@"
	from_source || return 0
	phase "building Kubernetes" "first run: about 8 min"
	cluster build "$@"
}

install_packages() {
	phase "installing missing Debian packages" "first run: about 20 s"
	cluster packages
}

# build_argo [FLAG...] builds Argo's binaries and images.
build_argo() {
	local estimate="about 3 min"
	! from_source || estimate="about 1 min" # Kubernetes has compiled the packages that both use
	[ "${ARGO:-lean}" = lean ] || estimate="about 7 min"
	phase "building Argo Workflows" "first run: $estimate"
	compile test/argo ./cmd/argo-testbed
	bin/argo-testbed "$@" images >/dev/null
}

# The other builds leave a core idle while they download, link or compress. At the lowest priority,
# the demo chain's packages are downloaded and compiled in those gaps.
precompiler='' precompiler_dir=''
start_precompiler() {
	precompiler_dir=$(mktemp -d)
	set -m # a process group, which ends with its compilers
	GOTMPDIR=$precompiler_dir nice -n 19 go -C images/demo-chain list -p 1 -export -deps . </dev/null >/dev/null 2>&1 3>&- 4>&- &
	precompiler=$!
	set +m
}

stop_precompiler() {
	[ -n "$precompiler" ] || return 0
	kill -- "-$precompiler" 2>/dev/null || true
	wait "$precompiler" 2>/dev/null || true
	rm -rf "$precompiler_dir" || true # a compiler may still be exiting
	precompiler=
}

build_chain() {
	phase "building the demo chain" "first run: about 2 min"
	stop_precompiler
	mkdir -p out
	# Another test case may be reading the file.
	go run ./test/localnet/cmd/demo-chain-binary >"out/demo-chain.path.$$"
	mv "out/demo-chain.path.$$" out/demo-chain.path
}

# prepare installs Debian's packages and builds what takes long, once: it is all
# kept in the cache folder.
prepare() {
	cluster_tool
	install_packages
	build_kubernetes
	build_argo
	build_chain
}

# control_plane builds what the tests on API servers and chains need, and writes the release of
# Kubernetes to out/kubernetes.
control_plane() {
	cluster_tool
	build_kubernetes --control-plane
	build_chain
	echo "${KUBERNETES:-source}" >out/kubernetes
}

build() {
	kind_of_chain
	if [ -z "$CONTEXT" ] && [ "$(go env GOHOSTOS)" = linux ]; then build_binaries; else cross_compile; fi
	pack_chain
}

# The images get the binaries in image_bin, which are for this architecture; empty for that of the host.
image_bin=bin image_arch=''

# pack NAME ARCHIVE TAG [FLAG...]
pack() {
	"images/$1/image.sh" "$image_bin" ${image_arch:+--arch "$image_arch"} --tag "local.test/$3:dev" --output "out/$2.tar" "${@:4}" >"out/$2.image"
}

# cross_compile is build_binaries for a cluster whose platform may differ from the host's.
cross_compile() {
	phase "building Rollcall and the demo chain for Linux" "first run: about 10 min"
	image_bin=out/linux image_arch=${image_arch:-$(go env GOHOSTARCH)}
	compile . ./cmd/rollcall ./cmd/kubectl-rollcall
	GOOS=linux GOARCH=$image_arch INTO=$image_bin compile . ./cmd/rollcall ./cmd/rollcall-node
	GOOS=linux GOARCH=$image_arch INTO=$image_bin compile images/demo-chain .
	STEPS=$(bin/rollcall --list-steps)
	export STEPS
	pack rollcall rollcall rollcall
}

# build_binaries compiles Rollcall and the demo chain. It packs Rollcall's image while the precompiler still runs.
build_binaries() {
	phase "building Rollcall" "first run: about 1 min"
	mkdir -p out
	compile . ./cmd/rollcall ./cmd/rollcall-node ./cmd/kubectl-rollcall
	pack rollcall rollcall rollcall
	build_chain
	install -m 0755 "$(cat out/demo-chain.path)" bin/demo-chain
}

# pack_chain writes the images that contain the demo chain.
pack_chain() {
	[ "$CHAIN" != exec ] || pack rollcall rollcall-exec rollcall-exec --file "$PWD/$image_bin/demo-chain:/usr/bin/demo-chain"
	pack demo-chain demo-chain rollcall-demo-chain
}

# The cluster outlives this script, and must not keep the caller's output open.
cluster() { bin/cluster --name "$NAME" "$@" 3>&- 4>&-; }

# argo_testbed works on the embedded cluster, whose Argo it keeps.
argo_testbed() { bin/argo-testbed --kubeconfig "$KUBECONFIG" "$@"; }

# beside COMMAND... runs a short command during a wait for the cluster. await_beside returns its exit code.
background=
beside() {
	"$@" &
	background=$!
}

await_beside() {
	local pid=$background
	background=
	[ -z "$pid" ] || wait "$pid"
}

# up_embedded ARCHIVE... leaves the embedded cluster running with Argo and these images. A new cluster
# starts after the last build, because even an idle cluster takes CPU time from the compilers.
up_embedded() {
	cluster_tool
	[ -n "$IMAGES" ] || start_precompiler
	if cluster env >/dev/null 2>&1; then
		[ "${KUBERNETES:-auto}${ARGO:-}" = auto ] || note "cluster $NAME exists and keeps its releases; to change them, run make down first"
		KUBERNETES=
		phase "checking cluster $NAME"
		cluster up # only a running cluster reports its release of Argo
		eval "$(cluster env)"
		build_argo --kubeconfig "$KUBECONFIG"
	else
		install_packages
		build_kubernetes
		build_argo
	fi
	[ -n "$IMAGES" ] || build_binaries
	phase "starting the cluster and Argo Workflows" "about 30 s"
	[ -n "$IMAGES" ] || beside pack_chain
	cluster up
	target
	# shellcheck disable=SC2046 # one archive a word
	cluster load $(argo_testbed images)
	await_beside
	beside cluster load "$@"
	argo_testbed install
	await_beside
}

# up_context ARCHIVE... checks the cluster of KUBE_CONTEXT, and loads these images into it.
up_context() {
	local archive
	phase "checking cluster $CONTEXT"
	target
	has_argo || note "cluster $CONTEXT has no Argo Workflows, so the runs are Jobs"
	if [ -z "$IMAGES" ]; then
		image_arch=$(kubectl get nodes -o 'jsonpath={.items[0].status.nodeInfo.architecture}')
		build
	fi
	case $CONTEXT in
	kind-*) LOAD=${LOAD-kind load image-archive --name ${CONTEXT#kind-}} ;;
	k3d-*) LOAD=${LOAD-k3d image import --cluster ${CONTEXT#k3d-}} ;;
	minikube) LOAD=${LOAD-minikube image load} ;;
	esac
	if [ -z "${LOAD:-}" ]; then
		note "not loading images: set LOAD to the command that loads an archive into $CONTEXT"
		return
	fi
	phase "loading the images"
	for archive; do $LOAD "$archive"; done
}

has_argo() {
	[ -n "$CONTEXT" ] || return 0
	local found
	found=$(kubectl get crd workflows.argoproj.io --ignore-not-found -o name) || die "cannot read the CRDs of cluster $CONTEXT"
	[ -n "$found" ]
}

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
	if has_members; then
		eval "$(clusters env)"
		return
	fi
	eval "$(cluster env)"
	PATH=$(dirname "$(argo_testbed paths argo)"):$PATH
	export PATH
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
	[[ $RECONCILE =~ ^(true|false)$ ]] || die "RECONCILE must be true or false, not $RECONCILE"
}

# manifest prints the demo's objects.
manifest() {
	local dir=out/overlay omit="patch: '{\$patch: delete, kind: any, metadata: {name: any}}'"
	mkdir -p $dir
	{
		printf 'resources: [../../%s]\npatches:\n' "$OVERLAY"
		[ "$RECONCILE" = true ] || echo "  - {target: {name: 'reconcile|rollcall-(reconcile|watch)(-base)?'}, $omit}"
		has_argo || echo "  - {target: {group: argoproj.io}, $omit}"
	} >$dir/kustomization.yaml
	kubectl kustomize $dir
}

up() {
	kind_of_chain
	local folder archives archive
	folder=${IMAGES:-out}
	[[ $folder == /* ]] || folder=$PWD/$folder
	archives=("$folder/rollcall.tar" "$folder/demo-chain.tar")
	[ "$CHAIN" != exec ] || archives+=("$folder/rollcall-exec.tar")
	for archive in "${archives[@]}"; do
		[ -z "$IMAGES" ] || [ -f "$archive" ] || die "IMAGES: $archive does not exist; make build writes it to out/"
	done
	[ -n "$CONTEXT" ] || [ "$(uname)" = Linux ] || die "the embedded cluster needs Linux; use a cluster of your own: make demo KUBE_CONTEXT=kind-kind"
	[ -n "$CONTEXT" ] || [ "$EUID" = 0 ] || die "the embedded cluster needs root; use sudo, or set KUBE_CONTEXT to a cluster of your own"
	check_clusters
	if [ -z "${VERBOSE:-}" ]; then
		echo "Downloads and applied objects are logged in out/demo.log. Estimates are for 2 cores."
		start_log out/demo.log
	fi
	if [ "$CLUSTERS" != 1 ]; then
		up_clusters "${archives[@]}"
		return
	elif [ -z "$CONTEXT" ]; then
		up_embedded "${archives[@]}"
	else
		up_context "${archives[@]}"
	fi
	phase "starting the chain and Rollcall" "about 20 s"
	kubectl apply --server-side --force-conflicts -k manifests/crds
	kubectl apply --server-side -f manifests/overlays/demo/namespace.yaml
	# So that "argo submit" and "kubectl get vnet" need no -n.
	kubectl config set-context --current --namespace=$NS >/dev/null
	NEW=
	kubectl -n $NS get configmap chain-genesis >/dev/null 2>&1 || NEW=yes
	if [ -n "$NEW" ] && [ "$CHAIN" != cosmos ]; then # no Job makes their genesis
		go run ./test/localnet/cmd/network --app "$APP" | kubectl apply --server-side -n $NS -f - >/dev/null
	fi
	local runs
	runs=$(kubectl -n $NS get vnet demo -o 'jsonpath={.spec.chain.adapter}' 2>/dev/null || echo "$CHAIN")
	[ "$runs" = "$CHAIN" ] || die "the demo already runs a $runs chain; run make down first"
	if [ "$WORKLOADS" = each ]; then each; else shared; fi
	await_roster
	stop_log
}

clusters() { NAMESPACE=$NS test/demo/clusters.sh "$@" 3>&- 4>&-; }

# has_members succeeds if the demo was started with CLUSTERS.
has_members() { [ -z "$CONTEXT" ] && [ -e "out/clusters/$NAME/kubeconfig" ]; }

check_clusters() {
	case $CLUSTERS in
	1) ! has_members || die "the demo runs in several clusters; set CLUSTERS, or run make down first" ;;
	[3-8])
		[ "$CONTEXT$CHAIN${NODES:-1}" = cosmos1 ] || die "CLUSTERS cannot be combined with KUBE_CONTEXT, CHAIN or NODES"
		! cluster env >/dev/null 2>&1 || die "the demo runs in one cluster; run make down first"
		;;
	*) die "CLUSTERS must be 1, or 3 to 8 so that a majority survives the loss of a cluster, not $CLUSTERS" ;;
	esac
}

# up_clusters ARCHIVE... starts 4 validators in the members in turn and a spare node, and adopts them.
up_clusters() {
	local members
	cluster_tool
	build_kubernetes
	[ -n "$IMAGES" ] || build
	have_plugin
	phase "starting $CLUSTERS clusters" "about 20 s each"
	clusters up "$@"
	target
	mapfile -t members < <(clusters members)
	# A validator may have moved since the adoption, and its key must not start again where it was.
	if [ -z "$(kubectl -n $NS get vnet demo --ignore-not-found -o name || echo unknown)" ]; then
		phase "starting the chain and Rollcall" "about 1 min"
		clusters chain a b c "${members[3]:-b}"
		clusters node 4 a
		phase "kubectl rollcall clusters add, for each cluster"
		clusters connect
		plugin "" adopt --yes --network demo --clusters "$(IFS=, && echo "${members[*]}")" --spare validator-4-node
	fi
	await_signatures
	stop_log
}

# shared starts the first validators in one StatefulSet.
shared() {
	local replicas
	replicas=$(number statefulset/validator .spec.replicas)
	if keep_replicas "$replicas"; then
		manifest | apply_nodes validator
	else
		# Nothing keeps the number here: the manifest's 4 would stop validators that are
		# still in consensus.
		manifest | sed "s/^  replicas: 4\$/  replicas: $replicas/" | apply_nodes validator
	fi
	await_genesis
	await_pods validator
	await_signatures
}

# each starts the first validators, each by a StatefulSet of its own.
each() {
	local node
	for node in 0 1 2 3; do
		kubectl kustomize "$OVERLAY/node" | sed "s/validator-0/validator-$node/g" | apply_nodes "validator-$node-node" >/dev/null
	done
	manifest | kubectl apply --server-side --force-conflicts -f -
	await_genesis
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
		note "the pods of $1 keep their current template; to update them, run: kubectl rollcall roll"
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
	kubectl -n $NS wait --for=condition=Complete --timeout=5m job -l $job && return
	kubectl -n $NS logs -l $job --all-containers >&2 || true
	die "the genesis Job did not complete; to find the cause, run: kubectl rollcall doctor"
}

# await_signatures: a validator that has just started misses some blocks, and a plan counts it as silent.
await_signatures() {
	have_plugin
	local limit=''
	! command -v timeout >/dev/null || limit='timeout --foreground 60' # macOS lacks it, and verify has a longer limit of its own
	$limit bin/kubectl-rollcall -n $NS verify >/dev/null 2>&1 ||
		note "some validators are not signing; to list them, run: kubectl rollcall verify"
}

# await_roster waits until the watcher has recorded the validators of a new network.
await_roster() {
	[ -n "$NEW" ] && [ "$RECONCILE" = true ] || return 0
	kubectl -n $NS wait vnet/demo --timeout=1m --for=condition=Ready >/dev/null ||
		note "the watcher has not recorded the validators yet; to find the cause, run: kubectl rollcall doctor"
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
have_plugin() { [ -x bin/kubectl-rollcall ] || compile . ./cmd/kubectl-rollcall; }

# plugin ESTIMATE ARGUMENTS: shows a command of the plugin, and runs it.
plugin() {
	phase "kubectl rollcall ${*:2}" "$1"
	bin/kubectl-rollcall -n $NS "${@:2}"
}

# submit VALIDATORS starts the scale-up with Argo's CLI, and prints each step up to the proof. Only --wait
# makes the CLI fail with the workflow.
submit() {
	local command=(argo submit --log --wait workflows/scale-up.yaml -p "validators=$1")
	phase "${command[*]}" "about 25 s"
	# With ARGO_SERVER, the CLI would ignore the kubeconfig and submit to another cluster.
	env -u ARGO_SERVER "${command[@]}" -n $NS
}

run() {
	target
	have_plugin
	local wanted
	wanted=$(number statefulset/validator .spec.replicas)
	[ "$WORKLOADS" = one ] || wanted=$(number vnet/demo .status.wanted)
	[ "$wanted" -ge 5 ] || wanted=5
	if ! has_members && has_argo && command -v argo >/dev/null; then
		submit "$wanted"
	else
		has_members || ! has_argo || note "argo is not on the PATH, so the plugin submits the workflow"
		plugin "about 25 s" scale "$wanted" --reason demo
	fi
	phase "kubectl get vnet"
	kubectl -n $NS get vnet
}

# suggest VALIDATORS prints the commands to try next.
suggest() {
	local settings=${ROLLCALL_CLUSTER:+ ROLLCALL_CLUSTER=$NAME}${CONTEXT:+ KUBE_CONTEXT=$(printf %q "$CONTEXT")}
	phase "the demo is running; make down$settings removes it. Try next:"
	printf '\n  %-28s  # %s' "eval \"\$(make -s env$settings)\"" "point kubectl and argo at the demo" \
		"kubectl rollcall status" "which validators sign now"
	if has_members; then
		printf '\n  %-28s  # %s' "cluster --name $NAME-c cut" "cut off a cluster; with --api-server, only its API server" \
			"cluster --name $NAME-c heal" "connect it again"
	else
		printf '\n  %-28s  # %s' "kubectl rollcall scale $1" "add validators, and prove that they sign"
	fi
	echo
}

down() {
	[ -z "$CONTEXT" ] || { kubectl --context "$CONTEXT" delete namespace $NS --ignore-not-found; return; }
	[ -x bin/cluster ] || compile test/cluster ./cmd/cluster
	cluster down
	clusters down
	rm -rf out
}

finish() {
	local code=$?
	stop_precompiler
	await_beside || true
	report_exit "$code"
}
trap finish EXIT
trap 'exit 130' INT TERM

case "${1:-}" in
prepare | build | run | down) "$1" ;;
control-plane) control_plane ;;
up)
	up
	suggest 5
	;;
demo)
	up
	run
	suggest 7
	;;
env)
	if [ -n "$CONTEXT" ]; then
		[ -e out/kubeconfig ] || die "run make demo first"
		printf "export KUBECONFIG='%s' PATH='%s':\$PATH\n" "$PWD/out/kubeconfig" "$PWD/bin"
		exit 0
	fi
	! has_members || exec test/demo/clusters.sh env
	[ -x bin/argo-testbed ] || die "run make demo first"
	cluster env
	eval "$(cluster env)"
	printf "export PATH='%s:%s':\$PATH\n" "$PWD/bin" "$(dirname "$(argo_testbed paths argo)")"
	;;
-h | --help | help) usage ;;
*) usage >&2; exit 2 ;;
esac
