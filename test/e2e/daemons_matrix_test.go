//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/scenario"
)

// matrixRow is one way to run a daemon of test/daemons.
type matrixRow struct {
	daemon, profile string
	plain           bool // a shell script starts the daemon, in a StatefulSet for each validator
	contracts       bool // the chain runs CosmWasm
	// refusals has a part of Rollcall's message for each cell that cannot work.
	refusals map[string]string
}

var matrixRows = []matrixRow{
	{daemon: "pocketd", profile: "pocket"},
	{daemon: "pocketd", profile: "pocket", plain: true, refusals: map[string]string{
		"state-sync": "Rollcall cannot start a state sync",
	}},
	{daemon: "celestia-appd", profile: "celestia"},
	{daemon: "atomoned", profile: "atomone", refusals: map[string]string{
		"halt-height": "before Cosmos SDK 0.50, a restarted node continues above its halt height",
	}},
	{daemon: "wasmd", profile: "wasmd", contracts: true},
}

func (r matrixRow) name() string {
	if r.plain {
		return r.daemon + "-plain"
	}
	return r.daemon
}

// matrixCells run in this order on one network. The handover is last, because its signer ends with it.
var matrixCells = []struct {
	name, title string
	run         func(*testing.T, *matrixSite)
}{
	{"adopt", "`adopt`", matrixAdopt},
	{"roll", "`roll`", matrixRoll},
	{"halt-height", "`upgrade --halt-height`", matrixHaltHeight},
	{"state-sync", "`resync`", matrixStateSync},
	{"archive", "`resync --snapshot`", matrixArchive},
	{"recover", "`recover`", matrixRecover},
	{"unjail", "`unjail`", matrixUnjail},
	{"handover", "`handover`", matrixHandover},
}

// group returns a scenario for each cell. If all pass on one network, the row is written to the document.
func (r matrixRow) group() scenario.Group {
	var cells []scenario.Scenario[*matrixSite]
	for _, cell := range matrixCells {
		run := func(t *testing.T, s *matrixSite) {
			if s.passed == 0 && cell.name != "adopt" {
				matrixAdopt(t, s)
			}
			s.refusal = r.refusals[cell.name]
			s.limitWaits(t)
			cell.run(t, s)
			s.requireSettled(t)
			s.passed++
			if s.passed == len(matrixCells) && !t.Failed() {
				r.write(t)
			}
		}
		cells = append(cells, scenario.New(r.name()+"-"+cell.name, extended, "matrix "+r.daemon, run).Needs(daemonBuild(r.daemon), daemonSignerBuild(r.daemon)))
	}
	return scenario.On(oneNode, daemonNetwork(r), cells...)
}

func matrixGroups() (groups []scenario.Group) {
	for _, r := range matrixRows {
		groups = append(groups, r.group())
	}
	return groups
}

// matrixVote upgrades wasmd with its own handler, which adds a store and migrates the modules from
// Cosmos SDK 0.50. The new binary cannot replay the chain, so the next validator needs a state sync.
// That validator has no account in the genesis.
func matrixVote(t *testing.T, _ struct{}) {
	const plan, newcomer = "v0.60", 4
	old, next := buildRelease(t, "wasmd-0.55", "wasmd"), buildRelease(t, "wasmd", "wasmd")
	first, upgraded := old.image(t, "first"), next.image(t, "first")
	s := newMatrixSite(t, matrixRow{daemon: "wasmd", profile: "wasmd", contracts: true}, old, t.TempDir())
	defer s.close(t)
	s.image, s.candidates, s.votingPeriod = first, newcomer, 30*time.Second
	s.start(t)
	s.adopt(t, "--network", s.namespace)

	s.limitWaits(t)
	s.operate(t, "add-candidate", validator(newcomer), "--from", validator(0), "--yes")
	s.requireSettled(t)

	s.limitWaits(t)
	planned := s.expectUpgradeHalt(t)
	s.operate(t, "upgrade", upgraded, "--propose", plan)
	height := planned()
	s.requireImage(t, upgraded)
	require.Equal(t, fmt.Sprint(height), s.rest(t, "cosmos/upgrade/v1beta1/applied_plan/"+plan)["height"])
	s.requireSettled(t)

	s.limitWaits(t)
	s.validators++
	s.operate(t, "scale", fmt.Sprint(s.validators))
	require.Greater(t, recoveryEarliest(t, s.network, newcomer), height, "the first block of the new node")
	s.requireImage(t, upgraded)
	s.executeContract(t, newcomer)
	s.requireSettled(t)
}
