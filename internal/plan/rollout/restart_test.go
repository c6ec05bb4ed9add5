package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

func TestTheTargetOfARestart(t *testing.T) {
	t.Parallel()
	fresh := RestartRequest{DeploysTemplate: true}
	for name, c := range map[string]struct {
		facts   *Planner
		request RestartRequest
		want    RestartTarget
	}{
		"a missing pod gets the next revision": {world{pods: "aa-"}.facts(), fresh, RestartTarget{"a", "a", false}},
		"no request keeps the revision":        {world{pods: "aab"}.facts(), RestartRequest{}, RestartTarget{"b", "b", false}},
		"a pod with the template has no trial": {world{pods: "aat", proven: "aaa", change: v1alpha1.RolloutAccepted}.facts(), fresh, RestartTarget{"t", "t", false}},
		"a request deploys the template":       {world{pods: "aab"}.facts(), fresh, RestartTarget{"t", "b", false}},
		"a request gives up the rollback":      {world{pods: "aaa"}.facts(), RestartRequest{DeploysTemplate: true, NoRollback: true}, RestartTarget{"t", "a", true}},
		"an earlier request has given it up":   {world{pods: "aaa", change: v1alpha1.RolloutAccepted, irreversible: true}.facts(), fresh, RestartTarget{"t", "a", true}},
		"a crashing pod avoids a failed base":  {world{pods: "aab", crashes: true, proven: "aa-"}.with(hasFailed("a")), fresh, RestartTarget{"t", "b", false}},
		"a working pod ignores its old record": {world{pods: "aab", proven: "aaa", each: true}.facts(), fresh, RestartTarget{"t2", "b2", false}},
		"a stalled recovery yields to migration": {
			world{pods: "baa", superseded: true}.with(inTransition(2, v1alpha1.Transition{NoRollback: true})), fresh, RestartTarget{"t", "b", false},
		},
	} {
		require.Equal(t, c.want, c.facts.RestartTarget(2, c.request), name)
	}
}

func TestARestartDoesNotReturnToAPrematureImage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		power                      int64  // -1 for a node that is not in the roster
		upgrade, template, members string // images; the pod has v2
		want                       string
	}{
		"the pod has the image of a future upgrade": {0, "v2", "v1", "v1", "t2"},
		"a rollback can prevent a jailing":          {1, "v2", "v1", "v1", "a2"},
		"the node is not in the roster":             {-1, "v2", "v1", "v1", "a2"},
		"the upgrade has another image":             {0, "v3", "v1", "v1", "a2"},
		"the template keeps the image":              {0, "v2", "v2", "v1", "a2"},
		"the members run the image too":             {0, "v2", "v1", "v2", "a2"},
	} {
		facts := world{pods: "aaa", each: true, powers: []int64{1, 1, c.power}}.facts()
		if c.power < 0 {
			withoutLastEntry(facts)
		}
		facts.vnet.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "next", Image: c.upgrade}}
		for ordinal, image := range []string{c.members, c.members, "v2"} {
			state := facts.states.ByOrdinal[ordinal]
			state.Pod, state.TemplateImage = state.Pod.DeepCopy(), c.template
			state.Pod.Spec.Containers[0].Image = image
			facts.states.ByOrdinal[ordinal] = state
		}
		require.Equal(t, c.want, facts.RestartTarget(2, RestartRequest{DeploysTemplate: true}).FromRevision, name)
	}
}

func TestWhichPendingTemplateIsIrreversible(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		world
		want bool
	}{
		"another node has migrated with it":   {world{pods: "taa", superseded: true}, true},
		"most nodes merely run it":            {world{pods: "tta"}, false},
		"the pod has it already":              {world{pods: "aat", change: v1alpha1.RolloutAccepted, irreversible: true}, false},
		"the migration used another revision": {world{pods: "baa", superseded: true}, false},
	} {
		require.Equal(t, c.want, c.facts().IsIrreversible(2), name)
	}
}

func TestWhichRollbackIsAllowed(t *testing.T) {
	t.Parallel()
	trial := world{pods: "aat"}
	for name, c := range map[string]struct {
		facts    *Planner
		revision string
		want     bool
	}{
		"to the previous revision":                   {trial.with(), "a", true},
		"of a validator to a failed revision":        {trial.with(hasFailed("a")), "a", true},
		"of a jailed validator":                      {world{pods: "aat", powers: []int64{1, 1, 0}}.with(), "a", true},
		"of a jailed validator to a failed revision": {world{pods: "aat", powers: []int64{1, 1, 0}}.with(hasFailed("a")), "a", false},
		"of a spare node to a failed revision":       {trial.with(withoutLastEntry, hasFailed("a")), "a", false},
		"to a revision that a migration has left":    {world{pods: "aat", superseded: true}.with(), "a", false},
		"to that revision if no pod has migrated":    {world{pods: "aaa", superseded: true}.with(), "a", true},
		"across an upgrade":                          {world{pods: "aat", each: true}.with(upgradedFrom("a2")), "a2", false},
		"below the height of an upgrade":             {world{pods: "aat", each: true}.with(upgradedFrom("a2", "t2")), "a2", true},
		"below that height in a shared StatefulSet":  {trial.with(upgradedFrom("a", "t")), "a", false},
	} {
		require.Equal(t, c.want, c.facts.MayRollBackTo(2, c.revision), name)
	}
}

func TestWhichTemplatesFailTogether(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts    *Planner
		node     int
		revision string
		want     []string
	}{
		"those that are pending":           {world{pods: "tat", each: true}.with(), 0, "t0", []string{"t0", "t1"}},
		"those of an unproven change":      {world{pods: "ttt", each: true, change: v1alpha1.RolloutAccepted}.with(), 0, "t0", []string{"t0", "t1", "t2"}},
		"none of a change that has ended":  {world{pods: "ttt", each: true, change: v1alpha1.RolloutFailed}.with(), 0, "t0", []string{"t0"}},
		"no other edit of the StatefulSet": {world{pods: "baa"}.with(), 0, "b", []string{"b"}},
		"a follower's with a validator's":  {world{pods: "ttt"}.with(withFollower), 0, "t", []string{"t", "tf"}},
		"no validator's with a follower's": {world{pods: "aaa"}.with(withFollower), follower, "tf", []string{"tf"}},
	} {
		require.Equal(t, c.want, c.facts.RevisionsOfSameChange(c.node, c.revision), name)
	}
}
