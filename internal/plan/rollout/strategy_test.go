package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func nodesOf(plans []workload.Update) (nodes []int) {
	for _, p := range plans {
		nodes = append(nodes, p.Ordinal)
	}
	return nodes
}

func TestWhichRolloutsArePaused(t *testing.T) {
	t.Parallel()
	own := func(s strategy) world { return world{pods: "aaa", each: true, strategy: s} }
	for name, c := range map[string]struct {
		facts   *Planner
		desired roster.Ordinals
		want    []int
	}{
		"those of the roster":         {facts: own(rolling).with(withoutLastEntry), want: []int{0, 1}},
		"that of a desired node":      {facts: own(rolling).with(withoutLastEntry), desired: roster.Ordinals{2}, want: []int{0, 1, 2}},
		"that of a follower":          {facts: own(partition).with(withFollower), want: []int{follower}},
		"none that is paused":         {facts: own(partition).with(), desired: all},
		"the OnDelete of a restart":   {facts: own(restarts).with(), want: []int{0, 1, 2}},
		"no pin that is still in use": {facts: own(pinned).with()},
	} {
		require.Equal(t, c.want, nodesOf(c.facts.UpdatesToPause(c.desired)), name)
	}
}

func TestWhichPodWouldReturnWithAnEarlierRevision(t *testing.T) {
	t.Parallel()
	require.True(t, world{pods: "taa"}.facts().WouldRevertIfLost(0))
	for name, f := range map[string]*Planner{
		"it has the current revision": world{pods: "aaa"}.facts(),
		"it does not exist":           world{pods: "-aa"}.facts(),
		"it would get the template":   world{pods: "baa", strategy: pinned}.facts(),
		"the rollout is not paused":   world{pods: "taa"}.with(units(func(u *workload.NodeState) { u.IsRolloutPaused = false })),
	} {
		require.False(t, f.WouldRevertIfLost(0), name)
	}
}

func TestWhichTemplatesArePinned(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts *Planner
		want  []int
	}{
		"every pod has the template":      {world{pods: "ttt"}.facts(), []int{0}},
		"each StatefulSet by itself":      {world{pods: "tat", each: true}.facts(), []int{0, 2}},
		"only a stopped node lacks it":    {world{pods: "tt-"}.with(stopped(2)), []int{0}},
		"migrated data needs it":          {world{pods: "taa", superseded: true}.facts(), []int{0}},
		"a pod lacks it":                  {world{pods: "tta"}.facts(), nil},
		"a node is in transition":         {world{pods: "ttt"}.with(inTransition(2, v1alpha1.Transition{})), nil},
		"it has failed":                   {world{pods: "ttt"}.with(hasFailed("t")), nil},
		"migrated data needs another one": {world{pods: "baa", superseded: true}.facts(), nil},
		"it is pinned already":            {world{pods: "ttt", strategy: pinned}.facts(), nil},
	} {
		require.Equal(t, c.want, nodesOf(c.facts.UpdatesToPin()), name)
	}
}

func TestAReturnRestoresOnlyARevisionThatTheStatefulSetCannotCreate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		strategy strategy
		revision string
		restores bool
	}{
		"the revision of the partition":          {partition, "a", false},
		"the current revision without partition": {rolling, "a", false},
		"the pinned template":                    {pinned, "t", false},
		"the current revision under a pin":       {pinned, "a", true},
		"a forgotten revision":                   {partition, "b", true},
	} {
		var want []workload.Update
		if c.restores {
			want = []workload.Update{{Ordinal: 1, BaseRevision: c.revision, Strategy: workload.PinTemplate}}
		}
		require.Equal(t, want, world{pods: "ttt", strategy: c.strategy}.facts().UpdatesToRollBack(1, c.revision), name)
	}
}
