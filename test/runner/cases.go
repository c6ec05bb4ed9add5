package main

import (
	"fmt"
	"os"
	"strings"
)

// Setup commands. Each is quick once its result is cached.
const (
	// controlPlane builds an API server and the demo chain, and resolves KUBERNETES=auto.
	controlPlane = `test/demo/demo.sh control-plane; [ "${KUBERNETES:-}" != auto ] || KUBERNETES=$(cat out/kubernetes)`
	buildDaemons = "go run ./test/daemons/cmd/daemon-binary "
	withCgo      = "export CGO_ENABLED=1"
)

// Tests that are divided among tiers.
const (
	landingSteps = "^Test(EveryViewOfANetworkHasTheSameVerdict|RemoteSigners|Roll|Upgrade)$"
	gateSteps    = "^Test(AResetChain|ValidatorsByName|AKeyMovesToAnotherNetwork|ARetryOfARunThatHasSucceededDoesNotUndoTheNextRun|ADisturbedRoll)$"
	sample       = "^(replaced-secret|copied-volume)$"
	gateRecovery = "^TestRecovery(OfADivergedNode|OfAHaltAfterAKill|GrowthAfterAnUpgrade)$"
	gateNodes    = "^TestNodesLostValidator$"
	gateLive     = "^TestLiveSoleValidator$"
	e2eApart     = "^Test(Crash|RollCrashes|Names)$"
)

// cases is the table of all tests, in the order in which they run. TestEveryTestIsReachedByACase
// names a test that it misses.
func cases() []testCase {
	product := []string{"./api/...", "./cmd/...", "./internal/...", "./steps/...", "./workflows/..."}
	everything := []string{"./..."}
	steps := []string{"./test/integration"}
	e2e := []string{"./test/e2e"}
	servers := []string{controlPlane}
	gcc := debian("gcc", "gcc libc6-dev")

	return []testCase{
		// make test: the cheapest first.
		{name: "unit-product", tier: change, readsDocs: true, tests: selection{packages: product}},
		{name: "docs", tier: change, readsDocs: true, script: "make --no-print-directory docs-check"},
		{name: "sim-sample", tier: change, script: "test/sim/run.sh sample"},
		{name: "steps-quick", tier: change, setup: servers, flags: "-parallel 2 -timeout 20m",
			tests: selection{packages: steps, tags: "integration", skip: landingSteps + "|" + gateSteps}},

		// The landing: 50 minutes on two cores with empty caches. Tests on API servers and chains mostly
		// wait, but need the processor at once, so they run one case at a time.
		{name: "prepare", tier: landing, always: true, script: "test/demo/demo.sh prepare"},
		{name: "lint", tier: landing, beside: true, script: "make --no-print-directory lint-static"},
		{name: "make-test", tier: landing, readsDocs: true, script: "KUBERNETES=${KUBERNETES:-source} make --no-print-directory test"},
		{name: "sim-ci", tier: landing, beside: true, script: "test/sim/run.sh ci", covers: []string{"test/sim/"}},
		{name: "unit-tools", tier: landing, readsDocs: true, tests: selection{packages: []string{"./images/...", "./test/...", "./tools/..."}}},
		{name: "unit-image-builder", tier: landing, tests: selection{module: "images/build", packages: everything}},
		{name: "unit-demo-chain", tier: landing, beside: true, tests: selection{module: "images/demo-chain", packages: everything}},
		{name: "unit-argo", tier: landing, tests: selection{module: "test/argo", packages: everything}},
		{name: "unit-cluster", tier: landing, tests: selection{module: "test/cluster", packages: everything}},
		{name: "api", tier: landing, readsDocs: true, setup: servers, flags: "-p 2 -timeout 20m", tests: selection{
			packages: append([]string{"./test/kubetest", "./test/manifests"}, product...), except: "./internal/state/lock", tags: "integration"}},
		{name: "lock-timing", tier: landing, setup: servers, flags: "-timeout 20m",
			tests: selection{packages: []string{"./internal/state/lock"}, tags: "integration"}},
		{name: "installation", tier: landing, readsDocs: true, setup: servers, flags: "-timeout 20m",
			tests: selection{packages: []string{"./tools/dist"}, tags: "integration"}},
		{name: "steps-operations", tier: landing, setup: servers, flags: "-parallel 1 -timeout 60m",
			tests: selection{packages: steps, tags: "integration", run: landingSteps}},
		{name: "chain-adapters", tier: landing, setup: servers, flags: "-p 1 -parallel 3 -timeout 20m",
			tests: selection{packages: product, tags: "chain"}},
		{name: "e2e", tier: landing, readsDocs: true, script: `test/e2e/run.sh -run "$RUN"`, tests: selection{packages: e2e, tags: "e2e"}},
		{name: "interactions-sample", tier: landing, script: "test/interactions/run.sh sample",
			tests: selection{packages: interactions, tags: "e2e", run: "^TestRestarts$", subtests: sample}},

		// The release gate: 150 minutes on two cores with warm caches, after the landing.
		{name: "steps-disturbed", tier: gate, setup: servers, flags: "-parallel 1 -timeout 60m",
			tests: selection{packages: steps, tags: "integration", run: gateSteps}},
		{name: "steps-long", tier: gate, setup: servers, flags: "-parallel 1 -timeout 60m",
			tests: selection{packages: steps, tags: "integration,long"}},
		{name: "chain-nodes", tier: gate, setup: servers, flags: "-p 1 -parallel 3 -timeout 20m",
			tests: selection{packages: []string{"./test/localnet/..."}, tags: "chain"}},
		{name: "lock-sample", tier: gate, setup: servers, flags: "-timeout 20m",
			tests: selection{packages: []string{"./test/lock"}, tags: "integration"}},
		{name: "interactions-all", tier: gate, script: "SKIP=\"${SKIP:+$SKIP|}\"'^TestRestarts$/" + sample + "' test/interactions/run.sh",
			tests: selection{packages: interactions, tags: "e2e"}},
		suite("recovery-core", gate, selection{tags: "recovery", run: gateRecovery}),
		suite("live-core", gate, selection{tags: "live", run: gateLive}),
		suite("gitops-flux", gate, selection{tags: "gitops", subtests: "^flux$"}),
		suite("nodes-lost", gate, selection{tags: "nodes", run: gateNodes}),
		suite("clusters", gate, selection{tags: "clusters"}),

		// The rest, for many hours.
		{name: "race-unit", tier: extended, readsDocs: true, setup: []string{gcc, withCgo}, flags: "-race -timeout 30m",
			tests: selection{packages: product}},
		{name: "race-api", tier: extended, setup: []string{controlPlane, gcc, withCgo}, flags: "-race -p 1 -timeout 30m",
			tests: selection{packages: product, tags: "integration"}},
		{name: "race-chain", tier: extended, setup: []string{controlPlane, gcc, withCgo}, flags: "-race -p 1 -parallel 3 -timeout 30m",
			tests: selection{packages: product, tags: "chain"}},
		{name: "sim-all", tier: extended, script: "test/sim/run.sh"},
		{name: "sim-controls", tier: extended, script: "test/sim/run.sh controls"},
		{name: "lock-full", tier: extended, setup: []string{controlPlane, "export LOCK_OPS=10000"}, flags: "-timeout 120m",
			tests: selection{packages: []string{"./test/lock"}, tags: "integration", run: "AreLinearizable$"}},
		{name: "chains", tier: extended, script: "test/chains.sh",
			covers: []string{"internal/chain/cosmos/conformance_test.go", "internal/chain/exec/conformance_test.go"}},
		{name: "production", tier: extended, setup: []string{buildDaemons + "demo-chain"}, flags: "-timeout 30m",
			tests: selection{packages: []string{"./test/localnet"}, tags: "chain,long"}},
		{name: "browser-page", tier: extended, setup: []string{debian("chromium", "chromium fonts-dejavu-core"), "rm -rf out/board"},
			flags: "-timeout 10m", tests: selection{packages: []string{"./internal/board"}, tags: "browser"}},
		{name: "browser-chain", tier: extended, setup: []string{controlPlane, debian("chromium", "chromium fonts-dejavu-core")},
			flags: "-timeout 15m", tests: selection{packages: steps, tags: "integration,browser"}},
		{name: "chart", tier: extended, readsDocs: true, flags: "-timeout 30m", tests: selection{packages: []string{"./tools/chart"}, tags: "adopt"}},
		{name: "shared-api", tier: extended, readsDocs: true, flags: "-timeout 30m",
			tests: selection{packages: []string{"./tools/dist"}, tags: "integration,adopt"}},
		{name: "release", tier: extended, readsDocs: true, flags: "-p 1 -timeout 60m",
			tests: selection{packages: []string{"./tools/dist", "./tools/vulncheck"}, tags: "long"}},
		{name: "daemons-keys", tier: extended, setup: []string{controlPlane, gcc, buildDaemons + "demo-chain evmd"}, flags: "-timeout 20m",
			tests: selection{packages: steps, tags: "integration,daemons", skip: "^TestDaemons$"}},
		// A daemon that cannot be built fails its own subtest.
		{name: "daemons-loopback", tier: extended, setup: []string{controlPlane, gcc, buildDaemons + "${DAEMONS:-} || true"},
			flags: "-parallel 16 -timeout 90m", independentSubtests: true,
			tests: selection{packages: steps, tags: "integration,daemons", run: "^TestDaemons$", subtests: anyOf(os.Getenv("DAEMONS"))}},
		{name: "embedded-cluster", tier: extended, setup: []string{"test/demo/demo.sh prepare"}, flags: "-timeout 30m",
			tests: selection{module: "test/cluster", packages: []string{"./e2e"}, tags: "e2e"}},
		// These chains need no shared library, so they run in an otherwise empty image.
		{name: "daemons-devnet", tier: extended, script: "ONLY=$RUN test/devnet/run.sh ${CHAINS:-pocketd celestia-appd atomoned}",
			tests: selection{packages: []string{"./test/devnet"}, tags: "e2e"}},
		{name: "e2e-whole", tier: extended, readsDocs: true, script: wholeE2E, tests: selection{packages: e2e, tags: "e2e"}},
		{name: "e2e-long", tier: extended, readsDocs: true, script: wholeE2E, tests: selection{packages: e2e, tags: "e2e,long", skip: e2eApart}},
		{name: "e2e-crash", tier: extended, script: wholeE2E, tests: selection{packages: e2e, tags: "e2e,long", run: "^Test(Crash|RollCrashes)$"}},
		{name: "e2e-names", tier: extended, script: `WORKLOADS=each TAGS=long test/e2e/run.sh -run "$RUN"`,
			tests: selection{packages: e2e, tags: "e2e,long", run: "^TestNames$"}},
		suite("recovery-rest", extended, selection{tags: "recovery", skip: gateRecovery}),
		suite("live-rest", extended, selection{tags: "live", skip: gateLive}),
		suite("gitops-argocd", extended, selection{tags: "gitops", subtests: "^argocd$"}, debian("redis-server", "redis-server")),
		suite("nodes-rest", extended, selection{tags: "nodes", skip: gateNodes}),
		suite("adopt", extended, selection{tags: "adopt"}),
		suite("foreign", extended, selection{tags: "foreign"}),
		suite("layouts", extended, selection{tags: "layouts"}),
		suite("shared", extended, selection{tags: "shared"}),
		suite("laptop", extended, selection{tags: "laptop"}, debian("bsdtar", "libarchive-tools")),
		suite("matrix", extended, selection{tags: "matrix"}, gcc),
		{name: "versions", tier: extended, script: "go run ./test/versions"},

		// Searches report findings, and gate nothing.
		{name: "sim-search", tier: search, script: "SEED= FIRST=$SAMPLE SEEDS=${SEEDS:-2000} test/sim/run.sh"},
		{name: "fuzz", tier: search, script: "test/fuzz.sh ${FUZZTIME:-20s}"},
		{name: "mutants-sample", tier: search, script: "go run ./tools/mutants -seed $SAMPLE"},
		{name: "soak", tier: search, script: "SEED=$SAMPLE test/interactions/run.sh soak", tests: selection{packages: interactions, tags: "e2e,soak"}},
		{name: "soak-nodes", tier: search, script: "SEED=$SAMPLE NODES=4 test/interactions/run.sh soak",
			tests: selection{packages: interactions, tags: "e2e,soak"}},
	}
}

const wholeE2E = `TAGS=long test/e2e/run.sh -run "$RUN" -whole -test.timeout 5h`

var interactions = []string{"./test/interactions"}

// suite returns the case for the tests behind one build tag of test/interactions.
func suite(name string, t tier, tests selection, setup ...string) testCase {
	tag := tests.tags
	tests.packages, tests.tags = interactions, "e2e,"+tag
	return testCase{name: name, tier: t, setup: setup, tests: tests, readsDocs: tag == "shared", script: "test/interactions/run.sh " + tag + ` "$RUN"`}
}

// debian returns a setup command that installs packages if a command is missing.
func debian(command, packages string) string {
	return fmt.Sprintf("command -v %s >/dev/null || { apt-get update -qq && apt-get install -qq -y --no-install-recommends %s; }", command, packages)
}

// anyOf returns a pattern for any of the words, or the empty pattern for no words.
func anyOf(words string) string {
	if strings.TrimSpace(words) == "" {
		return ""
	}
	return "(" + strings.Join(strings.Fields(words), "|") + ")"
}
