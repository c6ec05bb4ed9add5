//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

var _ = addScenarios(map[string]history.History{
	"irreversible-change": scenario(history.Setup{}, on(history.RollMigrating, 0).interruptedAt(history.Terminated, "clear the transition of validator-0"),
		on(history.Roll, 0), isolated(1, 45).at("delete the pod of validator-1", 0)),
	"recovery-reverts-a-trial": scenario(history.Setup{Each: true}, on(history.RollSilent, 0).killedAt("write the managedFields of statefulsets/validator-0-node #2"),
		on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(10*time.Second)),
})

func TestARecoveryIsOnRecordBeforeItsFirstEffect(t *testing.T) {
	trace := strings.Join(play(t, scenarios["recovery-reverts-a-trial"], true).Trace, "\n")
	before, after, recorded := strings.Cut(trace, "kind:Recover")
	require.True(t, recorded, trace)
	require.NotContains(t, before, "spec:{template:")
	require.Contains(t, after, "TemplateReverted")
}
