# Rollcall. `make help` lists the targets.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
export GO ?= go
# The flags of test/demo/demo.sh: packages that two programs share are then compiled once.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false

# `make help` lists the targets marked ##, and `make help-all` also those marked ###.
targets = @sed -nE 's/^([a-z0-9%-]+):[^\#]* \#{$(1)} /\1\t/p' $(MAKEFILE_LIST) | awk -F'\t' '{printf "  %-18s %s\n", $$1, $$2}'
say = @printf '\n==> %(%H:%M:%S)T %s\n' -1 "$(1)"
# $(call need,COMMAND,PACKAGES) installs the Debian packages if the command is missing.
need = @command -v $(1) >/dev/null || test/apt.sh install $(2)

help: ## list the main targets
	$(call targets,2)

help-all: ## list all targets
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

# test/runner/cases.go is the table of all tests. The runner skips what has passed on the same files.
runner = $(GO) build -o bin/runner ./test/runner && exec bin/runner

test: ## the tests for every change: the product's unit tests, the documentation, a real API server and a real chain
	@export KUBERNETES=$${KUBERNETES:-auto}; $(runner) change

test-ci: ## the landing, which CI runs: make test, the other unit and integration tests, the embedded cluster, and the linters
	@$(runner) landing

test-release-gate: ## what a release needs after the landing: every operation on real pods, Flux, a lost node, several clusters
	@$(runner) gate

test-long: ## all other tests; takes many hours, and resumes like every tier
	@$(runner) extended

test-sim: ## the simulator: random histories and all pairs of operations; SEED=N replays one; ONLY=REGEXP selects scenarios
	@test/sim/run.sh

test-mutants: ### mutation tests of the functions that permit something irreversible; SINCE=BRANCH of the changed lines
	@$(GO) run ./tools/mutants $(if $(SINCE),-since '$(SINCE)')

test-gitops: ### the cluster scenarios with Flux and Argo CD
	@export LABELS=gitops; $(runner) e2e

test-laptop: ### the cluster scenario for make demo, make dist and Tilt without root
	@export LABELS=laptop; $(runner) e2e

test-live: ### the cluster scenarios on a public chain, and the alert rules
	@export LABELS=public-chain,alerts; $(runner) e2e

test-%: ## a case or a group of cases, such as test-api, test-steps or test-search; ONLY=REGEXP selects tests; AGAIN=1 repeats those that have passed; KEEP=1 keeps passes from before an edit
	@$(runner) $*

results: ## print the last result of every case with its commit, and save this checkout's results in test/results.jsonl
	@$(runner) -results change landing gate extended search

list-tests: ## list the cases of every tier
	@$(runner) -list change landing gate extended search

prepare: ### build what the tests need (Kubernetes, Argo, the demo chain); quick when cached
	@test/demo/demo.sh prepare

ROUNDS ?= 1
bench: ## measure times, counts and sizes against their goals; over an hour; ONLY=speed selects the speed targets
	$(call say,benchmarks)
	@ONLY='$(ONLY)' test/bench.sh -rounds $(ROUNDS)

bench-snapshot: ### of make bench, only the unpacking of a 2 GiB lz4 snapshot; needs 5 GiB in TMPDIR
	$(call need,lz4,lz4)
	@test/gotest.sh . -tags bench -count=1 -timeout 30m -v -run '^TestSnapshot$$' ./test/bench

session: ### run the demo's tutorial on the embedded cluster and record it in test/e2e/testdata/session.txt
	@$(GO) -C test/e2e test -tags e2e -count=1 -timeout 0 -v -run //demo-tutorial -record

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
LINT_TAGS = adopt,bench,browser,chain,daemons,e2e,integration,long,record
lint-static: ### gofmt, go vet, golangci-lint, shellcheck, yamllint, argo lint
	$(call say,lint)
	@test -z "$$(gofmt -l api cmd internal steps test images tools workflows)" || { gofmt -l api cmd internal steps test images tools workflows; exit 1; }
	@$(GO) vet -tags $(LINT_TAGS) ./...
	@$(GO) vet -tags controls ./internal/guardswitch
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
