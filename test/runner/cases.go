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
	landingSteps = "^Test(EveryViewOfANetworkHasTheSameVerdict|RemoteSigners|Roll)$"
	gateSteps    = "^Test(AResetChain|ValidatorsByName|AKeyMovesToAnotherNetwork|ARetryOfARunThatHasSucceededDoesNotUndoTheNextRun|ADisturbedRoll|Upgrade)$"
)

// cases is the table of all tests. Cases whose results are equally old run in this order.
// TestEveryTestIsReachedByACase names a test that the table misses.
func cases() []testCase {
	product := []string{"./api/...", "./cmd/...", "./internal/...", "./steps/...", "./workflows/..."}
	everything := []string{"./..."}
	steps := []string{"./test/integration"}
	servers := []string{controlPlane}
	gcc := debian("gcc", "gcc libc6-dev")

	return []testCase{
		// make test: the cheapest first.
		{name: "unit-product", tier: change, readsDocs: true, tests: selection{packages: product}},
		{name: "docs", tier: change, readsDocs: true, script: "make --no-print-directory docs-check"},
		{name: "steps-quick", tier: change, setup: servers, flags: "-parallel 2 -timeout 20m",
			tests: selection{packages: steps, tags: "integration", skip: landingSteps + "|" + gateSteps}},

		// The landing: 60 minutes on two cores with empty caches. Tests on API servers and chains mostly
		// wait, but need the processor at once, so they run one case at a time.
		{name: "prepare", tier: landing, always: true, script: "test/demo/demo.sh prepare"},
		{name: "lint", tier: landing, beside: true, idle: true, script: "make --no-print-directory lint-static"},
		{name: "make-test", tier: landing, readsDocs: true, script: "KUBERNETES=${KUBERNETES:-source} make --no-print-directory test"},
		{name: "sim-ci", tier: landing, beside: true, idle: true, script: "test/sim/run.sh ci", covers: []string{"test/sim/"}},
		{name: "unit-tools", tier: landing, readsDocs: true, tests: selection{packages: []string{"./images/...", "./test/...", "./tools/..."}}},
		{name: "unit-image-builder", tier: landing, tests: selection{module: "images/build", packages: everything}},
		{name: "unit-demo-chain", tier: landing, beside: true, idle: true, tests: selection{module: "images/demo-chain", packages: everything}},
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
		// LEVEL, LABELS and ONLY select other scenarios.
		scenarios("e2e", landing, "", ""),

		// The release gate: 150 minutes on two cores with warm caches, after the landing.
		{name: "chain-nodes", tier: gate, setup: servers, flags: "-p 1 -parallel 3 -timeout 20m",
			tests: selection{packages: []string{"./test/localnet/..."}, tags: "chain"}},
		{name: "lock-sample", tier: gate, setup: servers, flags: "-timeout 20m",
			tests: selection{packages: []string{"./test/lock"}, tags: "integration"}},
		{name: "guard", tier: gate, setup: servers, flags: "-timeout 20m",
			tests: selection{packages: []string{"./test/manifests"}, tags: "integration,adopt"}},
		// One of its chains has no pause between blocks, and starves any other chain.
		{name: "steps-long", tier: gate, setup: servers, flags: "-parallel 1 -timeout 60m",
			tests: selection{packages: steps, tags: "integration,long"}},
		// The scenarios begin on the demo, which is one chain. This case is the second chain that two cores can run.
		{name: "steps-disturbed", tier: gate, beside: true, setup: servers, flags: "-parallel 1 -timeout 60m",
			tests: selection{packages: steps, tags: "integration", run: gateSteps}},
		scenarios("e2e-gate", gate, "LEVEL=gate", ""),

		// The rest, for many hours.
		{name: "race-unit", tier: extended, readsDocs: true, setup: []string{gcc, withCgo}, flags: "-race -timeout 30m",
			tests: selection{packages: product}},
		{name: "race-api", tier: extended, setup: []string{controlPlane, gcc, withCgo}, flags: "-race -p 1 -timeout 30m",
			tests: selection{packages: product, tags: "integration"}},
		{name: "race-chain", tier: extended, setup: []string{controlPlane, gcc, withCgo}, flags: "-race -p 1 -parallel 3 -timeout 30m",
			tests: selection{packages: product, tags: "chain"}},
		{name: "sim-all", tier: extended, script: "test/sim/run.sh"},
		{name: "sim-controls", tier: extended, script: "test/sim/run.sh controls"},
		{name: "mutants-irreversible", tier: extended, script: "ONLY= go run ./tools/mutants"},
		{name: "lock-full", tier: extended, setup: []string{controlPlane, "export LOCK_OPS=10000"}, flags: "-timeout 120m",
			tests: selection{packages: []string{"./test/lock"}, tags: "integration", run: "AreLinearizable$"}},
		{name: "chains", tier: extended, script: "test/chains.sh",
			covers: []string{"internal/chain/cosmos/conformance_test.go", "internal/chain/exec/conformance_test.go"}},
		{name: "production", tier: extended, setup: []string{gcc, debian("ip", "iproute2"), buildDaemons + "demo-chain wasmd"}, flags: "-timeout 60m",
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
			flags: "-parallel 16 -timeout 90m", resumeDepth: 1,
			tests: selection{packages: steps, tags: "integration,daemons", run: "^TestDaemons$", subtests: anyOf(os.Getenv("DAEMONS"))}},
		{name: "embedded-cluster", tier: extended, setup: []string{"test/demo/demo.sh prepare"}, flags: "-timeout 30m",
			tests: selection{module: "test/cluster", packages: []string{"./e2e"}, tags: "e2e"}},
		scenarios("daemons-devnet", extended, "LEVEL=extended LABELS=daemon-devnets", anyOf(os.Getenv("CHAINS"))),
		scenarios("matrix", extended, "LEVEL=extended LABELS=matrix", anyOf(os.Getenv("DAEMONS"))),
		scenarios("e2e-long-demo", extended, "LEVEL=extended LABELS=demo", ""),
		scenarios("e2e-long-rest", extended, "LEVEL=extended LABELS=-daemon-devnets,-matrix,-demo", ""),
		{name: "versions", tier: extended, script: "go run ./test/versions"},

		// Searches report findings, and gate nothing.
		{name: "sim-search", tier: search, script: "test/sim/run.sh search"},
		{name: "sim-delays", tier: search, script: "FIRST=$SAMPLE test/sim/run.sh delays"},
		{name: "fuzz", tier: search, script: "test/fuzz.sh ${FUZZTIME:-20s}"},
		scenarios("soak", search, "LEVEL=search SEED=$SAMPLE", "^soak$"),
		scenarios("soak-nodes", search, "LEVEL=search SEED=$SAMPLE", "^soak-nodes$"),
		scenarios("crash-sample", search, "LEVEL=search SEED=$SAMPLE", "^crash-sample$"),
	}
}

// scenarios returns a case for the rows of test/e2e/table_test.go that some variables and a pattern for their
// names select. The test reads SKIP itself, because it must not start a cluster for scenarios that have passed.
func scenarios(name string, t tier, variables, names string) testCase {
	tests := selection{packages: []string{"./test/e2e"}, tags: "e2e"}
	if names != "" {
		tests.subtests = "/" + names // on any cluster
	}
	return testCase{
		name: name, tier: t, readsDocs: true, tests: tests, resumeDepth: 2,
		script: variables + ` "${GO:-go}" test -json -vet=off -count=1 -timeout 0 -tags e2e -run "$RUN" ./test/e2e`,
	}
}

// debian returns a setup command that installs packages if a command is missing.
func debian(command, packages string) string {
	return fmt.Sprintf("command -v %s >/dev/null || test/apt.sh install %s", command, packages)
}

// anyOf returns a pattern for any of the words, or the empty pattern for no words.
func anyOf(words string) string {
	if strings.TrimSpace(words) == "" {
		return ""
	}
	return "(" + strings.Join(strings.Fields(words), "|") + ")"
}
