//go:build e2e && matrix

package interactions

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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

// TestMatrix runs the rows of the daemons in DAEMONS, or all rows. Every subtest builds what it needs
// before it becomes parallel, because a build would starve a running chain.
func TestMatrix(t *testing.T) {
	names := strings.Fields(os.Getenv("DAEMONS"))
	for _, name := range names {
		require.True(t, slices.ContainsFunc(matrixRows, func(r matrixRow) bool { return r.daemon == name }), "the matrix has no daemon %q", name)
	}
	selected := func(daemon string) bool { return len(names) == 0 || slices.Contains(names, daemon) }
	for _, row := range matrixRows {
		if selected(row.daemon) {
			t.Run(row.name(), row.run)
		}
	}
	if selected("pocketd") {
		t.Run("sentries", matrixSentries)
	}
	if selected("wasmd") {
		t.Run("vote", matrixVote)
	}
}

// run gives the cell after a failure a new network, and writes the row if all its cells have passed.
func (r matrixRow) run(t *testing.T) {
	release := buildRelease(t, r.daemon, r.daemon)
	first, forked, fixed, signer := release.image(t, "first"), release.image(t, "forked"), release.image(t, "fixed"), release.signer(t)
	t.Parallel()
	var s *matrixSite
	dir, passed := t.TempDir(), 0
	for _, cell := range matrixCells {
		started := true
		t.Run(cell.name, func(t *testing.T) {
			defer func() {
				if t.Failed() && s != nil {
					s.close(t)
					s = nil
				}
			}()
			if s == nil {
				started, s = false, newMatrixSite(t, r, release, dir)
				s.image, s.forked, s.fixed, s.signer = first, forked, fixed, signer
				if s.start(t); cell.name != "adopt" {
					matrixAdopt(t, s)
				}
			}
			started, s.refusal = true, r.refusals[cell.name]
			s.limitWaits(t)
			cell.run(t, s)
			s.requireSettled(t)
			passed++
		})
		require.True(t, started, "the remaining cells have no network")
	}
	if s != nil {
		s.delete(t)
	}
	if passed == len(matrixCells) && !t.Failed() {
		r.write(t)
	}
}

// matrixVote upgrades wasmd with its own handler, which adds a store and migrates the modules from
// Cosmos SDK 0.50. The new binary cannot replay the chain, so the next validator needs a state sync.
// That validator has no account in the genesis.
func matrixVote(t *testing.T) {
	const plan, newcomer = "v0.60", 4
	old, next := buildRelease(t, "wasmd-0.55", "wasmd"), buildRelease(t, "wasmd", "wasmd")
	first, upgraded := old.image(t, "first"), next.image(t, "first")
	t.Parallel()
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
