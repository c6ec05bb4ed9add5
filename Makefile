# Rollcall. `make help` lists the targets.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
export GO ?= go
# The flags of test/demo/demo.sh: packages that two programs share are then compiled once.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false

# `make help` lists the targets marked ##, and `make help-all` also those marked ###.
targets = @sed -nE 's/^([a-z0-9-]+):[^\#]* \#{$(1)} /\1\t/p' $(MAKEFILE_LIST) | awk -F'\t' '{printf "  %-18s %s\n", $$1, $$2}'
say = @printf '\n==> %(%H:%M:%S)T %s\n' -1 "$(1)"
# $(call need,COMMAND,PACKAGES) installs the Debian packages if the command is missing.
need = @command -v $(1) >/dev/null || { apt-get update -qq && apt-get install -qq -y --no-install-recommends $(2); }
# $(call tagged,TAG) lists the packages that have tests behind exactly that build tag.
tagged = $(sort $(patsubst %/,./%,$(dir $(shell grep -rlx --include='*_test.go' '//go:build $(1)' api cmd internal steps test tools))))

help: ## list the main targets
	$(call targets,2)

help-all: ## list all targets, with the single suites and the long ones
	$(call targets,2$(comma)3)
comma := ,

# These two targets and `make test` prefer a prebuilt Kubernetes. The other suites test the newest,
# built from source.
demo: ## start the embedded cluster with a chain of 4 validators and scale it to 5; CHAIN=cosmos, cometbft or exec; WORKLOADS=each; NODES=4; CLUSTERS=4; KUBE_CONTEXT=NAME uses your own cluster
	@KUBERNETES=$${KUBERNETES:-auto} test/demo/demo.sh demo

up: ## only start the cluster, Argo, the chain and Rollcall
	@KUBERNETES=$${KUBERNETES:-auto} test/demo/demo.sh up

down: ## stop the embedded cluster and leave nothing behind
	@test/demo/demo.sh down

env: ## print shell settings for eval: KUBECONFIG and PATH
	@test/demo/demo.sh env

build: ## build programs and images into bin/ and out/
	@test/demo/demo.sh build

# Suites are selected by package and build tag: none (unit), integration (API servers), chain
# (chains on loopback) and e2e (the embedded cluster). The tag long adds what CI has no time for.
# test/suites checks that these lists reach every test.
# `make test` sets PART=quick, which narrows test-unit and test-sim-ci. `make test-ci` then runs both with PART=rest.
QUICK_SUITES = test-unit docs-check test-sim-ci prepare-quick test-steps-quick
# The suites that need a responsive API server or chain run alone, one after another.
CI_SUITES = test-unit test-sim-ci test-api test-lock-timing test-steps-slow test-chain test-e2e-ci test-interactions-sample
CI_BESIDE = lint-static test-fuzz
E2E_BESIDE = test-installation test-lock-sample
LONG_SUITES = test-race test-sim test-sim-controls test-mutants test-chains test-lock test-steps-long test-e2e-all test-names \
	test-interactions test-live test-recovery test-adopt test-shared test-foreign test-layouts test-nodes test-clusters test-soak test-soak-nodes test-fuzz \
	test-browser test-keys test-daemons test-matrix test-versions test-release test-production test-gitops test-laptop

test: ## the tests for every change, cheapest first: the product's unit tests, the documentation, a sample of the simulator, a real API server and a real chain
	@PART=quick KUBERNETES=$${KUBERNETES:-auto} test/phases.sh $(QUICK_SUITES)

test-ci: ## what CI runs: make test, the other unit and integration tests, the embedded cluster, samples of the long suites, and the linters
	@test/phases.sh prepare
	@PART=rest KUBERNETES=$${KUBERNETES:-source} test/ci.sh "test $(CI_SUITES)" "$(CI_BESIDE)"

test-long: ## every other suite, as the nightly workflow runs them; takes many hours
	@test/phases.sh --keep-going $(LONG_SUITES)

list-long-suites:
	@printf '%s\n' $(LONG_SUITES)

list-suites: list-long-suites
	@printf '%s\n' $(sort $(QUICK_SUITES) $(CI_SUITES) $(E2E_BESIDE))

prepare: ### build what the tests need (Kubernetes, Argo, the demo chain); quick when cached
	@test/demo/demo.sh prepare

prepare-quick:
	@test/demo/demo.sh control-plane

MODULES = . images/build images/demo-chain test/argo test/cluster
# $(call in_modules,MODULES,FLAGS) tests all packages of these modules.
in_modules = $(foreach module,$(1),test/gotest.sh $(module) $(2) ./... &&) true
# lint-static vets the root module. On a first run, go vet would analyze every dependency.
test-unit: ## unit tests of every module
ifneq ($(PART),rest)
	$(call say,unit tests of the product)
	@test/gotest.sh . -vet=off ./api/... ./cmd/... ./internal/... ./steps/... ./workflows/...
endif
ifneq ($(PART),quick)
	$(call say,unit tests of the images and tools)
	@test/gotest.sh . -vet=off ./images/... ./test/... ./tools/...
	@$(call in_modules,$(filter-out .,$(MODULES)))
endif

test-race: export CGO_ENABLED := 1
test-race: ### unit tests with the race detector
	$(call say,unit tests with the race detector)
	$(call need,gcc,gcc libc6-dev)
	@$(call in_modules,$(filter-out images/demo-chain,$(MODULES)),-race)

test-sim: ## the simulator: random histories and all pairs of operations; SEED=N replays one; ONLY=REGEXP selects scenarios
	$(call say,the simulator)
	@test/sim/run.sh

test-sim-ci: ### the simulator with the fixed seeds of CI
ifeq ($(PART),quick)
	$(call say,a sample of the simulator)
	@test/sim/run.sh sample
else
	$(call say,the simulator with fixed seeds)
	@test/sim/run.sh ci
endif

test-sim-controls: ### disable each safety guard in turn; the simulator must notice
	$(call say,the simulator with each guard disabled)
	@test/sim/run.sh controls

test-mutants: ### mutation tests, which resume after an interruption; ONLY=ID,ID reruns single mutants
	$(call say,mutation testing)
	@$(GO) run ./tools/mutants

SCENARIOS ?=
test-interactions: ## operations that are interrupted or combined, on the embedded cluster; SCENARIOS selects some
	$(call say,interactions on the embedded cluster)
	@test/interactions/run.sh $(SCENARIOS)

test-interactions-sample:
	$(call say,a sample of the interactions)
	@test/interactions/run.sh sample

test-chart: ### the chart with real Helm 3 and 4: values, equality with kustomize, install and uninstall on an API server
	$(call say,the Helm chart)
	@test/gotest.sh . -tags adopt -count=1 -timeout 30m ./tools/chart

test-release: ### the plugin's binaries for Linux, macOS and Windows, and the vulnerability check on a database of its own
	$(call say,the release's binaries and its vulnerability check)
	@test/gotest.sh . -tags long -vet=off -count=1 -p 1 -timeout 60m ./tools/dist ./tools/vulncheck

test-shared: test-shared-api ### operations by a namespace's admin under cluster policies, and the guides' transcripts; RECORD=1 rewrites those
	$(call say,a shared cluster: operations on the embedded cluster)
	@test/interactions/run.sh shared '$(ONLY)'

test-shared-api: ### the packaged chart on an API server with the policies of a shared cluster; over 10 minutes
	$(call say,a shared cluster: permissions and admission)
	@test/gotest.sh . -tags integration,adopt -count=1 -timeout 30m -run '^TestShared' ./tools/dist

test-production: ### real nodes with a delayed link, an old snapshot, and libp2p
	$(call say,nodes as in production)
	@$(GO) run ./test/daemons/cmd/daemon-binary demo-chain
	@test/gotest.sh . -tags chain,long -vet=off -count=1 -timeout 30m -v -run '^TestProduction' ./test/localnet

test-live: ## one validator on a chain that others run, with its operator key outside the cluster; ONLY=REGEXP selects tests
	$(call say,a validator among strangers on the embedded cluster)
	@test/interactions/run.sh live '$(ONLY)'

test-adopt: test-chart ## adoption of other charts' validators, and Rollcall's own chart, on Helm 3 and 4; ONLY=REGEXP selects tests
	$(call say,adoption on the embedded cluster)
	@test/interactions/run.sh adopt '$(ONLY)'

test-foreign: ## operations and common mistakes on plain StatefulSets without rollcall-node; ONLY=REGEXP selects tests
	$(call say,networks that others built on the embedded cluster)
	@test/interactions/run.sh foreign '$(ONLY)'

test-gitops: ### examples/gitops under the real Flux and the real Argo CD; ONLY=TOOL/REGEXP selects cases; needs micromamba
	$(call say,Flux and Argo CD on the embedded cluster)
	$(call need,redis-server,redis-server)
	@test/interactions/run.sh gitops '^TestGitOps$$$(if $(ONLY),/$(ONLY))'

test-laptop: ### make demo, make dist and the real Tilt, without root, Argo and GNU's own tools; needs micromamba
	$(call say,the commands for a laptop)
	$(call need,bsdtar,libarchive-tools)
	@test/interactions/run.sh laptop

test-layouts: ### small and unequal networks, sentries, a chain without x/staking, and Horcrux, on the embedded cluster; ONLY=REGEXP selects tests
	$(call say,other layouts on the embedded cluster)
	@test/interactions/run.sh layouts '$(ONLY)'

test-recovery: ## damaged volumes, halted chains and growth after an upgrade, on the embedded cluster; ONLY selects tests
	$(call say,recovery on the embedded cluster)
	@test/interactions/run.sh recovery $(if $(ONLY),'$(ONLY)')

test-nodes: ## lost, frozen, partitioned and drained nodes, on an embedded cluster with four nodes; ONLY=REGEXP selects tests
	$(call say,node faults on the embedded cluster)
	@test/interactions/run.sh nodes '$(ONLY)'

test-clusters: ### one validator set in four embedded clusters, and the loss of one; ONLY=REGEXP selects cases, KEEP=1 keeps the clusters
	$(call say,validators in four embedded clusters)
	@test/interactions/run.sh clusters '^TestClusters$$$(if $(ONLY),/($(ONLY)))'

SOAK ?= 20m
test-soak: ### the simulator's random histories on the embedded cluster, from SEED for the time SOAK; NODES=4 adds node faults
	$(call say,random histories on the embedded cluster)
	@SEED=$(SEED) SOAK=$(SOAK) test/interactions/run.sh soak

test-soak-nodes:
	@NODES=4 $(MAKE) --no-print-directory test-soak

test-integration: test-lock-timing test-api test-installation test-steps ### the tests on real API servers

# A lock that is renewed in time needs an API server that answers in time, and a
# validator that signs every block a processor: `make test-ci` leaves the machine to
# these and to test-steps.
test-lock-timing:
	$(call say,the lock: renewals and expiry and takeovers)
	@test/gotest.sh . -tags integration -count=1 -timeout 20m ./internal/state/lock

test-api: ### the CRDs, the plugin and the Kubernetes clients on real API servers
	$(call say,integration tests on real API servers)
	@test/gotest.sh . -tags integration -count=1 -p 2 -timeout 20m \
		$(filter-out ./internal/state/lock ./test/integration ./test/lock ./tools/dist,$(call tagged,integration))

test-installation:
	$(call say,the release's manifests on a real API server)
	@test/gotest.sh . -tags integration -count=1 -timeout 20m ./tools/dist

# PARALLEL is how many tests, each with its own chain, run at once. Two chains saturate two cores.
PARALLEL ?= 1
test-steps: ### every operation as a process, on a real API server and a real chain
	$(call say,the steps as processes on a real API server and a real chain: every operation)
	@test/gotest.sh . -tags integration$(TAGS:%=,%) -count=1 -parallel $(PARALLEL) -timeout 60m ./test/integration

# Each of these has a chain of its own. TestStepsOnARealChain is the one that `make test` keeps.
SLOW_STEPS = ^Test(AResetChain|EveryViewOfANetworkHasTheSameVerdict|RemoteSigners|ValidatorsByName|AKeyMovesToAnotherNetwork|ARetryOfARunThatHasSucceededDoesNotUndoTheNextRun|ADisturbedRoll|Roll|Upgrade)$$
test-steps-quick:
	$(call say,the steps as processes on a real API server and a real chain: scaling and reconcile)
	@test/gotest.sh . -tags integration -vet=off -count=1 -parallel 2 -timeout 20m -skip '$(SLOW_STEPS)' ./test/integration

test-steps-slow:
	$(call say,the steps as processes on a real API server and a real chain: the other operations)
	@test/gotest.sh . -tags integration -count=1 -parallel $(PARALLEL) -timeout 60m -run '$(SLOW_STEPS)' ./test/integration

test-steps-long:
	@$(MAKE) --no-print-directory test-steps TAGS=long

test-chain: ### the chain adapters on real chains; of the conformance suite only CometBFT's run
	$(call say,chain adapters on real chains)
	@test/gotest.sh . -tags chain -count=1 -p 1 -parallel 3 -timeout 20m $(call tagged,chain)

test-chains: ### the conformance suite on every adapter: a table of cases and adapters
	$(call say,conformance of every chain adapter)
	@test/chains.sh

test-browser: ### the board's page in a browser, on a real chain; pictures of it in out/board/; RECORD=1 also renews README's
	$(call say,the board in a browser)
	$(call need,chromium,chromium fonts-dejavu-core)
	@rm -rf out/board
	@test/gotest.sh . -tags browser -count=1 -timeout 10m -run 'Test(HowFast)?ThePage' ./internal/board
	@test/gotest.sh . -tags integration,browser -count=1 -timeout 15m -run '^TestBoard$$' ./test/integration

DAEMONS ?=
test-daemons: ### chains that others wrote, such as pocketd: the conformance suite, a scale-up and a scale-down on each, then test-devnet; builds them the first time, 5 to 30 minutes each
	$(call say,building the daemons)
	$(call need,gcc,gcc libc6-dev)
	@$(GO) run ./test/daemons/cmd/daemon-binary $(DAEMONS) || echo "the table will say which is missing"
	$(call say,the daemons$(and $(DAEMONS),: $(DAEMONS)))
	@test/gotest.sh . -tags integration,daemons -count=1 -v -run 'TestDaemons/($(subst $(EMPTY) ,|,$(strip $(DAEMONS))))' -parallel 16 -timeout 90m ./test/integration
	@$(if $(CHAINS),$(MAKE) --no-print-directory test-devnet)

test-matrix: ### every operation on daemons that others wrote, and an upgrade by vote; writes the table in compatibility.md; DAEMONS and ONLY=REGEXP select some
	$(call say,operations on other daemons on the embedded cluster)
	$(call need,gcc,gcc libc6-dev)
	@DAEMONS="$(DAEMONS)" test/interactions/run.sh matrix '$(ONLY)'

# These need no library of the machine, which an image with nothing else hasn't got.
STATIC = pocketd celestia-appd atomoned
CHAINS ?= $(if $(DAEMONS),$(filter $(STATIC),$(DAEMONS)),$(STATIC))
test-devnet: ### a devnet of CHAINS' own programs on the embedded cluster, in images without a shell: 4 validators, 5, 4
	$(call say,new devnets: $(CHAINS))
	@test/devnet/run.sh $(CHAINS)

test-wasmd: ### test-daemons with wasmd alone
	@$(MAKE) --no-print-directory test-daemons DAEMONS=wasmd

test-lock: ### lock histories in full: at least 10,000 operations, checked for linearizability
	$(call say,lock histories in full)
	@LOCK_OPS=10000 test/gotest.sh . -tags integration -timeout 120m -count=1 -v ./test/lock/... ./internal/state/lock/...

test-lock-sample:
	$(call say,a sample of the lock histories)
	@test/gotest.sh . -tags integration -count=1 -timeout 20m ./test/lock/...

test-e2e: ## the demo and its scenarios on the embedded cluster
	$(call say,end to end on the embedded cluster)
	@$(if $(ONLY),TAGS=long) test/e2e/run.sh $(if $(ONLY),-run '$(ONLY)')

test-e2e-ci:
	$(call say,end to end; beside it: the release's manifests and a sample of the lock histories)
	@BESIDE="make --no-print-directory $(E2E_BESIDE)" test/e2e/run.sh

test-e2e-all: ### all end-to-end tests but those of test-names, and the embedded cluster's own tests
	$(call say,end to end on the embedded cluster: all tests)
	@TAGS=long test/e2e/run.sh -whole -test.skip '^TestNames$$' -test.timeout 5h
	@test/gotest.sh test/cluster -tags e2e -count=1 -timeout 30m ./e2e

# The targets from here to test-pace are shortcuts to the tests of one topic, or of other versions.
test-state: ### the state: CRDs, conflicts, kills, member clusters, upgrades, backup and restore
	$(call say,the state on real API servers)
	@test/gotest.sh . -tags integration,long -count=1 -timeout 40m ./api/... ./internal/state/network/... ./internal/state/backup/... ./test/integration
	$(call say,the loss of the namespace on the embedded cluster)
	@TAGS=long test/e2e/run.sh -run TestSurvival -whole

test-versions: ### the demo, a drift and a refusal on Kubernetes 1.30 to 1.34 and the newest, and on each Argo Workflows; needs micromamba
	@$(GO) run ./test/versions

test-drift: ### every kind of drift, then test-soak
	$(call say,drift on the embedded cluster)
	@TAGS=long test/e2e/run.sh -run TestDrift -whole
	@$(MAKE) --no-print-directory test-soak

test-crash: ### every step killed at its start and after its effect, by SIGKILL and with its pod: takes more than an hour
	$(call say,crash matrix on the embedded cluster)
	@TAGS=long test/e2e/run.sh -run 'TestCrash|TestRollCrashes' -whole

test-safety: ### who may be staked, unstaked, started and stopped: rules, plans, and refusals with their numbers on a real chain
	$(call say,safety: the rules)
	@test/gotest.sh . -count=1 -v ./internal/chain/... ./internal/plan ./internal/census ./internal/roster ./internal/step ./internal/keys ./steps/...
	$(call say,safety: on a real chain)
	@test/gotest.sh . -tags chain -count=1 -p 1 -parallel 3 -timeout 20m -v ./internal/chain/cosmos ./test/localnet
	@test/gotest.sh . -tags integration,long -count=1 -timeout 20m -v -run 'TestStepsOnARealChain|TestOnlyRollcall' ./test/integration ./test/manifests

test-names: ### validators by name: a workload for each, remove and replace, on a real chain
	$(call say,validators by name)
	@test/gotest.sh . -tags integration,long -count=1 -timeout 20m -v -run 'TestValidatorsByName|TestAWorkloadIsDeleted' ./test/integration ./test/manifests
	@WORKLOADS=each TAGS=long test/e2e/run.sh -run '^TestNames$$'

test-roll: ### restarts and upgrades with proof, on a real chain: killed in between, a template that doesn't sign, a vote
	$(call say,restarts with proof)
	@test/gotest.sh . -tags integration,long -count=1 -timeout 20m -v -run '^Test(WhichTemplateARestartedPodGets|ANewImageComesToNoPodByItself)$$' ./internal/kube/workload
	@test/gotest.sh . -tags chain -count=1 -timeout 10m -v -run '^TestUpgrade$$' ./test/localnet
	@test/gotest.sh . -tags integration,long -count=1 -timeout 30m -v -run '^Test(Roll|ADisturbedRoll|Upgrade)$$' ./test/integration
	$(call say,restarts and two node drains and an upgrade by a vote on the embedded cluster)
	@TAGS=long test/e2e/run.sh -run '^Test(Guard|Roll|Upgrade)$$'

test-keys: ### keys with CometBFT's remote signer and new ones, on real chains: stake, hand over, rotate, killed in between; no double signature
	$(call say,keys with remote signers)
	@test/gotest.sh . -count=1 ./internal/keys ./steps/loadkeys ./steps/internal/operations/handover ./steps/internal/operations/rotate
	@test/gotest.sh . -tags integration,long -count=1 -timeout 20m -v -run '^Test(RemoteSigners|AKeyMovesToAnotherNetwork)$$' ./test/integration
	$(call say,the chain on an SDK that changes keys and one with Ethereum accounts; they take 10 minutes to build the first time)
	$(call need,gcc,gcc libc6-dev)
	@$(GO) run ./test/daemons/cmd/daemon-binary demo-chain evmd
	@test/gotest.sh . -tags integration,daemons -count=1 -timeout 20m -v -run '^Test(Rotate|TheChainsOwnToolMakesTheSameAddresses)$$|^TestDaemons$$/^evmd$$' ./test/integration

PACE ?= 1m
test-pace: ### a scale-up on a real chain that makes a block in PACE (1m), without a setting that says so
	$(call say,a chain with $(PACE) between blocks)
	@PACE=$(PACE) test/gotest.sh . -tags integration,long -count=1 -timeout 60m -v -run '^TestPace$$' ./test/integration

ROUNDS ?= 1
bench: ## measure times, counts and sizes against their goals; over an hour; ONLY=speed selects the speed targets
	$(call say,benchmarks)
	@ONLY='$(ONLY)' test/bench.sh -rounds $(ROUNDS)

bench-snapshot: ### of make bench, only the unpacking of a 2 GiB lz4 snapshot; needs 5 GiB in TMPDIR
	$(call need,lz4,lz4)
	@test/gotest.sh . -tags bench -count=1 -timeout 30m -v -run '^TestSnapshot$$' ./test/bench

bench-cold: ### a first `make demo` with empty caches, against version 0.3.0 or AGAINST: the phases, and the ratio of the total times
	@test/bench-cold.sh

session: ### run the demo's tutorial on the embedded cluster and record it in test/e2e/testdata/session.txt
	@test/e2e/run.sh -run TestDemo/main_story -record

FUZZTIME ?= 20s
test-fuzz: ### every parser of outside input for FUZZTIME each
	@nice test/fuzz.sh $(FUZZTIME)

dist: ## make what a release consists of, in dist/; NATIVE=1 builds only for this platform; IMAGE names the image
	@tools/dist/dist.sh

release-notes: ### print the changelog's section for VERSION
	@tools/dist/notes.sh $(VERSION)

generate: ## make the CRDs, deep copies, workflow templates, the Helm chart and the reference from the code, and the guides' output from the transcripts
	@$(GO) -C tools/controller-gen build -o $(CURDIR)/bin/controller-gen sigs.k8s.io/controller-tools/cmd/controller-gen
	@bin/controller-gen object crd paths=./api/... output:crd:dir=manifests/crds
	@$(GO) run ./tools/templates .
	@manifests/components/monitoring/operator.sh
	@$(GO) run ./tools/chart .
	@$(GO) run ./tools/docgen
	@$(GO) run ./tools/doclint -write

docs-check: ### check that the reference is current, that links resolve, and that user-facing text uses standard terms
	@$(GO) run ./tools/docgen -check
	@$(GO) run ./tools/doclint

lint: docs-check lint-static ## all linters, and the overlays against a real API server
	@test/gotest.sh . -tags integration -count=1 ./test/manifests

lint-actions: ### actionlint on the GitHub workflows and the example
	$(call need,shellcheck,shellcheck)
	@"$$(test/tool.sh actionlint)" .github/workflows/*.yaml examples/github-actions/*.yaml

lint-vulnerabilities: ### govulncheck on the released binaries; needs the Go vulnerability database, so make lint omits it
	@$(GO) run ./tools/vulncheck "$$(test/tool.sh govulncheck)" ./cmd/...

# Every build tag of a test suite in this module. test/sim is a module of its own.
LINT_TAGS = adopt,bench,browser,chain,clusters,daemons,e2e,foreign,gitops,integration,laptop,layouts,live,long,matrix,nodes,record,recovery,shared,soak
lint-static: ### gofmt, go vet, golangci-lint, shellcheck, yamllint, argo lint
	$(call say,lint)
	@test -z "$$(gofmt -l api cmd internal steps test images tools workflows)" || { gofmt -l api cmd internal steps test images tools workflows; exit 1; }
	@$(GO) vet -tags $(LINT_TAGS) ./...
	@$(GO) vet -tags controls ./internal/control
	@mkdir -p bin && $(GO) -C tools/lint build -o $(CURDIR)/bin/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	@bin/golangci-lint run ./...
	@$(GO) -C test/sim vet -tags sim,controls,bench ./...
	@cd test/sim && $(CURDIR)/bin/golangci-lint run --build-tags sim,controls,bench ./...
	$(call need,shellcheck,shellcheck)
	$(call need,yamllint,yamllint)
	@shellcheck $$(git ls-files '*.sh' .ci/run)
	@yamllint -c .yamllint manifests workflows
	@test/manifests/argo-lint.sh

# No target makes a file of its name.
.PHONY: $(shell sed -nE 's/^([a-z0-9-]+):.*/\1/p' $(MAKEFILE_LIST))
