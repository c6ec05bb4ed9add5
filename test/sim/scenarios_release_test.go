//go:build sim

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	installReleasedCRDs history.Kind = "install the CRDs of release 149a465"
	installCurrentCRDs  history.Kind = "install the current CRDs"
	// writeImageOnly is the first of the two writes with which that release prepares an upgrade. The second is the pin.
	writeImageOnly history.Kind = "write the image of the upgrade without a pin"
)

func addReleaseActions(t *testing.T) {
	t.Helper()
	for kind, dir := range map[history.Kind]string{installReleasedCRDs: "testdata/crds-149a465", installCurrentCRDs: "../../manifests/crds"} {
		crds, err := cluster.ReadCRDs(dir)
		require.NoError(t, err)
		topicActions[kind] = func(w *world, _ history.Action, _ *validator) {
			if w.cluster.InstallCRDs(crds); w.network().Status.ProvenRevisions != nil {
				w.violate(Model, "the released CRD has not pruned the status")
			}
		}
	}
	topicActions[writeImageOnly] = func(w *world, _ history.Action, _ *validator) {
		w.setTemplate(template{image: imageOf(2)})
	}
}

// effectWith returns the number of the first command's first effect whose line has a text.
func effectWith(t *testing.T, r Result, text string) (effect int) {
	t.Helper()
	before, _, found := strings.Cut(strings.Join(r.Trace, "\n"), ": "+text)
	require.True(t, found, "no effect is %q", text)
	_, err := fmt.Sscanf(before[strings.LastIndex(before, "#"):], "#%d", &effect)
	require.NoError(t, err)
	return effect
}

func TestARunStopsAtOutdatedCRDs(t *testing.T) {
	addReleaseActions(t)
	r := play(t, scenario(history.Setup{}, action{Kind: installReleasedCRDs}, on(history.RollTemplate, 2), action{Kind: installCurrentCRDs}), false)
	trace := strings.Join(r.Trace, "\n")
	require.ErrorContains(t, r.LastErr, "update the CRDs", trace)
	require.NotContains(t, trace, "delete pods/")
}

// The released CRDs prune the status of a killed run to the fields that this release has stored. Reconcile must still reach
// the result of an uninterrupted run.
func TestOperationsOfRelease149a465AreFinished(t *testing.T) {
	addReleaseActions(t)
	const deletion = "delete pods/"
	for name, c := range map[string]struct {
		kind   history.Kind
		how    history.Interruption
		effect string
		then   []action
	}{
		"a roll before a deletion":    {history.RollTemplate, history.KillBefore, deletion, nil},
		"a roll with a proven node":   {history.RollTemplate, history.KillAfter, deletion + "validator-2", nil},
		"a roll that must roll back":  {history.RollCrashing, history.KillAfter, deletion, nil},
		"a roll that migrates data":   {history.RollMigrating, history.KillAfter, deletion + "validator-2", nil},
		"an upgrade before its image": {history.Upgrade, history.KillBefore, "patch statefulsets/", nil},
		"an upgrade before its pin":   {history.Upgrade, history.KillBefore, "patch statefulsets/", []action{{Kind: writeImageOnly}}},
		"an upgrade after a deletion": {history.Upgrade, history.KillAfter, deletion, nil},
		"a resync before a deletion":  {history.Resync, history.KillBefore, deletion, nil},
		"a resync after a deletion":   {history.Resync, history.KillAfter, deletion, nil},
	} {
		for _, each := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/each=%t", name, each), func(t *testing.T) {
				setup, released, command := history.Setup{Each: each, Resyncs: true}, action{Kind: installReleasedCRDs}, on(c.kind, 2)
				whole := play(t, scenario(setup, command), false)
				require.Nil(t, whole.Violation)
				require.Equal(t, c.kind == history.RollCrashing, whole.LastErr != nil, "%v", whole.LastErr)
				killed := command.interrupted(c.how, effectWith(t, whole, c.effect))
				r := play(t, scenario(setup, append([]action{killed, released, {Kind: installCurrentCRDs, Delay: time.Second}}, c.then...)...), false)
				trace := strings.Join(r.Trace, "\n")
				require.Nil(t, r.Violation, trace)
				require.ErrorIs(t, r.LastErr, errKilled, trace)
				require.Empty(t, r.Outcome.Exemptions, trace)
				require.Equal(t, whole.Outcome.Nodes, r.Outcome.Nodes, trace)
				require.Equal(t, whole.Outcome.Final, r.Outcome.Final, trace)
				// A resync that has not stopped its node is withdrawn.
				require.Equal(t, c.kind == history.Resync && c.how == history.KillAfter, strings.Contains(trace, "event Resynced"), trace)
			})
		}
	}
}
