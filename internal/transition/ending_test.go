package transition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestHowARestartEnds(t *testing.T) {
	t.Parallel()
	edit := []string{"flags"}
	var (
		same     = v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "a"}
		deploys  = v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "b"}
		kept     = v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "b", NoRollback: true}
		rollback = v1alpha1.Transition{Kind: v1alpha1.TransitionRollback, FromRevision: "b", ToRevision: "a"}
		resync   = v1alpha1.Transition{Kind: v1alpha1.TransitionResync, FromRevision: "a", ToRevision: "a"}
		rotation = v1alpha1.Transition{Kind: v1alpha1.TransitionRotate, FromRevision: "a", ToRevision: "a"}
		retried  = v1alpha1.Transition{Kind: v1alpha1.TransitionRotate, FromRevision: "a", ToRevision: "a", NoRollback: true}
	)
	everything := func(result Result) Evidence {
		return Evidence{Result: result, CanRunPreviousRevision: true, RestorableConfigMaps: edit}
	}
	for name, c := range map[string]struct {
		record v1alpha1.Transition
		seen   Evidence
		want   Ending
	}{
		"proven":           {deploys, everything(Proven), Ending{Outcome: Complete}},
		"interrupted":      {deploys, everything(Interrupted), Ending{Outcome: Defer}},
		"a halted chain":   {deploys, everything(Inconclusive), Ending{Outcome: Defer}},
		"without peers":    {deploys, everything(CutOff), Ending{Outcome: Stall}},
		"jailed before":    {deploys, everything(JailedAndSyncing), Ending{Outcome: Stall}},
		"unscheduled":      {deploys, everything(Unscheduled), Ending{Outcome: Revert, RevertsRevision: true}},
		"no container ran": {deploys, everything(NotStarted), Ending{Outcome: Revert, RevertsRevision: true, BlamesRevision: true}},
		"failed":           {deploys, everything(Failed), Ending{Outcome: Revert, RevertsRevision: true, RestoredConfigMaps: edit, BlamesRevision: true}},

		"only an edit has failed":       {same, everything(Failed), Ending{Outcome: Revert, RestoredConfigMaps: edit}},
		"no container has loaded it":    {same, everything(NotStarted), Ending{Outcome: Stall}},
		"its pod was not scheduled":     {same, everything(Unscheduled), Ending{Outcome: Stall}},
		"nothing has changed":           {same, Evidence{Result: Failed}, Ending{Outcome: Stall}},
		"the user forbids a rollback":   {kept, everything(Failed), Ending{Outcome: Stall, BlamesRevision: true}},
		"the previous revision is gone": {deploys, Evidence{Result: Failed, RestorableConfigMaps: edit}, Ending{Outcome: Stall, BlamesRevision: true}},
		"the revision works elsewhere":  {deploys, Evidence{Result: Failed, CanRunPreviousRevision: true, IsRevisionCleared: true}, Ending{Outcome: Stall}},
		"a rollback has failed":         {rollback, Evidence{Result: Failed, CanRunPreviousRevision: true}, Ending{Outcome: Stall}},
		"it has first loaded the edit":  {rollback, everything(Failed), Ending{Outcome: Revert, RestoredConfigMaps: edit}},
		"its data predates an upgrade":  {kept, Evidence{Result: Failed, IsBelowAppliedUpgrade: true}, Ending{Outcome: Stall}},
		"a key change loaded the edit":  {rotation, everything(Failed), Ending{Outcome: Retry, RestoredConfigMaps: edit}},
		"a key change without an edit":  {rotation, Evidence{Result: Failed}, Ending{Outcome: Stall}},
		"a key change has not started":  {rotation, everything(NotStarted), Ending{Outcome: Stall}},
		"it got an edited template": {rotation, Evidence{Result: NotStarted, HasAccidentalRevision: true, RestorableConfigMaps: edit},
			Ending{Outcome: Retry, RevertsRevision: true, BlamesRevision: true}},
		"it got both edits": {rotation, Evidence{Result: Failed, HasAccidentalRevision: true, RestorableConfigMaps: edit},
			Ending{Outcome: Retry, RevertsRevision: true, BlamesRevision: true, RestoredConfigMaps: edit}},
		"it is retried only once": {retried, Evidence{Result: Failed, HasAccidentalRevision: true, RestorableConfigMaps: edit}, Ending{Outcome: Stall}},
		"a resync undoes nothing": {resync, everything(Failed), Ending{Outcome: Stall}},
	} {
		require.Equal(t, c.want, EndingOf(&c.record, c.seen), name)
	}
}

func TestARollbackUndoesOnlyWhatItsEndingNames(t *testing.T) {
	t.Parallel()
	record := &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "a", ToRevision: "b", ConfigMaps: []string{"flags", "shared"}}
	BeginRollback(record, Ending{Outcome: Revert, RestoredConfigMaps: []string{"flags"}})
	require.Equal(t, v1alpha1.TransitionRollback, record.Kind)
	require.Equal(t, "b", record.ToRevision)
	require.Equal(t, []string{"flags"}, record.ConfigMaps)

	BeginRollback(record, Ending{Outcome: Revert, RestoredConfigMaps: []string{"app", "flags"}})
	require.Equal(t, []string{"app", "flags"}, record.ConfigMaps)
}
