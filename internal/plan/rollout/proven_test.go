package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestTheProvenRevisionOfANode(t *testing.T) {
	t.Parallel()
	// The pods of a world have an empty UID, so a transition with another UID has replaced its pod.
	fromA := func(kind v1alpha1.TransitionKind, pod string, noRollback bool) edit {
		return inTransition(2, v1alpha1.Transition{Kind: kind, FromRevision: "a", ToRevision: "t", Pod: pod, NoRollback: noRollback})
	}
	replaced, recorded := world{pods: "aat"}, world{pods: "aat", proven: "aab"}
	rollback := inTransition(2, v1alpha1.Transition{Kind: v1alpha1.TransitionRollback, FromRevision: "t", ToRevision: "a"})
	for name, c := range map[string]struct {
		facts *Planner
		want  string
	}{
		"that of its pod, despite a record":      {recorded.with(), "t"},
		"the record during a rollout":            {world{pods: "aat", proven: "aab", change: v1alpha1.RolloutAccepted}.with(), "b"},
		"the record after a failure":             {recorded.with(hasFailed("t")), "b"},
		"no record from before its upgrade":      {recorded.with(hasFailed("t"), upgradedFrom("b")), "t"},
		"such a record while it is behind":       {recorded.with(hasFailed("t"), upgradedFrom("b", "t")), "b"},
		"a transition without revisions":         {replaced.with(inTransition(2, v1alpha1.Transition{})), "t"},
		"the target of a rollback":               {replaced.with(rollback), "a"},
		"the source of a trial":                  {replaced.with(fromA(v1alpha1.TransitionRestart, "earlier", true)), "a"},
		"the source of a resync with a rollback": {replaced.with(fromA(v1alpha1.TransitionResync, "earlier", false)), "a"},
		"the pod of a resync without a rollback": {replaced.with(fromA(v1alpha1.TransitionResync, "earlier", true)), "t"},
		"the pod of an upgrade":                  {replaced.with(fromA(v1alpha1.TransitionUpgrade, "earlier", false)), "t"},
		"not before the upgrade replaces it":     {replaced.with(fromA(v1alpha1.TransitionUpgrade, "", false)), "a"},
		"not with the previous binary":           {replaced.with(fromA(v1alpha1.TransitionUpgrade, "earlier", false), upgradedFrom("t")), "a"},
	} {
		require.Equal(t, c.want, c.facts.ProvenRevision(2), name)
	}
}

func TestASharedStatefulSetFollowsOnlyAMigrationThatStarts(t *testing.T) {
	t.Parallel()
	const panics = "panic: bad block"
	migration := world{pods: "aat", proven: "aaa", change: v1alpha1.RolloutAccepted, irreversible: true}
	twoMigrated := migration
	twoMigrated.pods = "att"
	for name, c := range map[string]struct {
		facts *Planner
		want  string
	}{
		"it runs":                        {migration.with(), "t"},
		"it is ready after an exit":      {migration.with(recovered(2, panics, 2)), "t"},
		"it has halted for an upgrade":   {migration.with(exited(2, `UPGRADE "v2" NEEDED at height: 50`, 2)), "t"},
		"the others crash alike":         {migration.with(exited(2, panics)), "t"},
		"it alone crashes":               {migration.with(exited(2, panics, 2)), "a"},
		"the others have recovered":      {migration.with(exited(2, panics, 2), recovered(2, panics, 0, 1)), "a"},
		"the others have another code":   {migration.with(exited(2, panics, 2), exited(3, panics, 0, 1)), "a"},
		"only its revision crashes":      {twoMigrated.with(exited(2, panics, 1, 2)), "a"},
		"all crash, and it has failed":   {migration.with(exited(2, panics), hasFailed("t")), "a"},
		"all exit with the same message": {migration.with(exited(1, panics)), "t"},
	} {
		require.Equal(t, c.want, c.facts.RequiredRevision(2), name)
	}
}

func TestTheBaseOfASharedStatefulSet(t *testing.T) {
	t.Parallel()
	signs := func(f *Planner) { f.vnet.Status.Roster[0].Signing = true }
	previousImage := func(u *workload.NodeState) {
		u.Pod = u.Pod.DeepCopy()
		u.Pod.Spec.Containers[0].Image = "v0"
	}
	// A failed revision wins against one that a migration has left, but only if it works.
	migratedOnce := world{pods: "baa", superseded: true}
	crashLoop := units(func(u *workload.NodeState) { u.Pod = crashingPod }, 1, 2)
	trialFromB := inTransition(2, v1alpha1.Transition{Kind: v1alpha1.TransitionRestart, FromRevision: "b", ToRevision: "t", Pod: "earlier"})
	for name, c := range map[string]struct {
		facts *Planner
		want  string
	}{
		"the most voting power":                {world{pods: "aab", powers: []int64{1, 1, 3}}.with(), "b"},
		"then the most nodes":                  {world{pods: "abb", powers: []int64{2, 1, 1}}.with(), "b"},
		"then not the pending template":        {world{pods: "ua-"}.with(template("a")), "u"},
		"then the first name":                  {world{pods: "ba-"}.with(), "a"},
		"a node without a pod counts":          {world{pods: "a--", proven: "abb"}.with(), "b"},
		"a stopped node does not":              {world{pods: "a--", proven: "abb"}.with(stopped(1), stopped(2)), "a"},
		"unless its pod is still there":        {world{pods: "abb"}.with(stopped(1), stopped(2)), "b"},
		"an upgraded revision comes first":     {world{pods: "aab"}.with(upgradedFrom("a")), "b"},
		"so does an upgraded image":            {world{pods: "aab"}.with(upgradedFrom(), units(previousImage, 0, 1)), "b"},
		"a working revision without a failure": {world{pods: "aab", proven: "aab"}.with(hasFailed("a")), "b"},
		"a revision that has not failed":       {world{pods: "aab"}.with(hasFailed("a")), "b"},
		"unless it has no voting power":        {world{pods: "aab", proven: "aab", powers: []int64{1, 1, 0}}.with(hasFailed("a")), "a"},
		"the source of a trial that crashes":   {world{pods: "abt", proven: "--c", crashes: true}.with(trialFromB), "b"},
		"no new revision that crashes":         {world{pods: "att", proven: "aa-"}.with(crashLoop), "a"},
		"a new revision that runs":             {world{pods: "att", proven: "aa-"}.with(), "t"},
		"a proven revision that crashes":       {world{pods: "att", proven: "aat"}.with(crashLoop), "t"},
		"a crash without any record":           {world{pods: "att"}.with(crashLoop), "t"},
		"no failed revision without evidence":  {migratedOnce.with(hasFailed("b")), "a"},
		"a failed revision that signs":         {migratedOnce.with(hasFailed("b"), signs), "b"},
		"a failed revision that is proven":     {world{pods: "baa", proven: "baa", superseded: true}.with(hasFailed("b")), "b"},
	} {
		require.Equal(t, c.want, c.facts.BaseRevision(0), name)
	}
}
