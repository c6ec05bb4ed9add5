package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func haltsAt(height int64) edit { return units(func(u *workload.NodeState) { u.HaltHeight = height }) }

func TestWhatADeploymentWritesToTheStatefulSetOfANode(t *testing.T) {
	t.Parallel()
	type plan = workload.Update
	const pin = workload.PinTemplate
	node, removed := roster.Ordinals{0}, new(int64(0))
	own, shared := world{pods: "aaa", each: true}, world{pods: "aaa"}
	bases := map[string]string{"t0": "a0"}
	controlled := units(func(u *workload.NodeState) { u.Controller = "CosmosFullNode demo" })
	for name, c := range map[string]struct {
		facts *Planner
		d     ImageDeployment
		want  plan // zero for no write
	}{
		"a halted node gets the image, pinned":   {own.with(), ImageDeployment{Image: "v2", HaltedNodes: node}, plan{Image: "v2", Strategy: pin}},
		"a template with the image is pinned":    {own.with(), ImageDeployment{Image: "v1", HaltedNodes: node}, plan{Strategy: pin}},
		"a template is deployed as it is":        {own.with(), ImageDeployment{HaltedNodes: node}, plan{Strategy: pin}},
		"an operator would revert the image":     {own.with(controlled), ImageDeployment{Image: "v2", HaltedNodes: node}, plan{}},
		"an operator does not prevent a pin":     {own.with(controlled), ImageDeployment{HaltedNodes: node}, plan{Strategy: pin}},
		"an unknown template stays":              {own.with(templateImage("")), ImageDeployment{Image: "v2", HaltedNodes: node}, plan{}},
		"a shared one stays for a running node":  {shared.with(templateImage("")), ImageDeployment{Image: "v2"}, plan{}},
		"a halted node pins the shared one":      {shared.with(templateImage("")), ImageDeployment{HaltedNodes: node}, plan{Strategy: pin}},
		"a replaced revision must not return":    {own.with(upgradedFrom("a0")), ImageDeployment{}, plan{Strategy: pin}},
		"a stopped node needs no pin":            {own.with(upgradedFrom("a0"), stopped(0)), ImageDeployment{}, plan{}},
		"a later image stays":                    {own.with(), ImageDeployment{Image: "v2", ChainResumed: true, StartedByUser: true}, plan{}},
		"it also stays on a halted node":         {own.with(), ImageDeployment{Image: "v2", ChainResumed: true, HaltedNodes: node}, plan{Strategy: pin}},
		"a user replaces it on a halted node":    {own.with(), ImageDeployment{Image: "v2", ChainResumed: true, StartedByUser: true, HaltedNodes: node}, plan{Image: "v2", Strategy: pin}},
		"the previous image does not stay":       {own.with(templateImage("v0"), upgradedFrom()), ImageDeployment{Image: "v2", ChainResumed: true}, plan{Image: "v2"}},
		"a partition holds it for a node behind": {own.with(), ImageDeployment{Image: "v2", NodesBelowHeight: node}, plan{Image: "v2"}},
		"the owner's OnDelete cannot hold it":    {world{pods: "aaa", each: true, strategy: onDelete}.with(), ImageDeployment{Image: "v2", NodesBelowHeight: node}, plan{}},
		"a pin cannot hold it":                   {world{pods: "aaa", each: true, strategy: pinned}.with(), ImageDeployment{Image: "v2", NodesBelowHeight: node}, plan{}},
		"a stopped StatefulSet cannot hold it":   {own.with(stopped(0)), ImageDeployment{Image: "v2", NodesBelowHeight: node}, plan{}},
		"a shared one gets it in any case":       {world{pods: "aaa", strategy: pinned}.with(), ImageDeployment{Image: "v2", NodesBelowHeight: node}, plan{Image: "v2"}},

		"an untried template is withheld":      {own.with(), ImageDeployment{Image: "v2", Bases: bases}, plan{Image: "v2", BaseRevision: "a0"}},
		"afterwards it stays pending":          {own.with(upgradedFrom("t0")), ImageDeployment{Image: "v2", Bases: bases, ChainResumed: true}, plan{Image: "v2"}},
		"unless it would be pinned":            {own.with(upgradedFrom("a0", "t0")), ImageDeployment{Image: "v2", Bases: bases, ChainResumed: true}, plan{Image: "v2", BaseRevision: "a0", Strategy: pin}},
		"or has failed":                        {own.with(upgradedFrom("t0"), hasFailed("t0")), ImageDeployment{Image: "v2", Bases: bases, ChainResumed: true}, plan{Image: "v2", BaseRevision: "a0"}},
		"a late run keeps a working template":  {own.with(), ImageDeployment{Image: "v1", FinishesEarlierUpgrade: true, HaltedNodes: node}, plan{Strategy: pin}},
		"a late run keeps a shared template":   {shared.with(hasFailed("t")), ImageDeployment{Image: "v1", FinishesEarlierUpgrade: true, HaltedNodes: node}, plan{Strategy: pin}},
		"a late run without an image keeps it": {own.with(hasFailed("t0")), ImageDeployment{FinishesEarlierUpgrade: true, HaltedNodes: node}, plan{Strategy: pin}},

		"a pin keeps the revision that follows": {world{pods: "baa", each: true}.with(upgradedFrom("a0")), ImageDeployment{UpgradedNodes: node}, plan{BaseRevision: "b0", Strategy: pin}},
		"a pin keeps a template that runs":      {world{pods: "taa", each: true}.with(upgradedFrom("a0")), ImageDeployment{UpgradedNodes: node}, plan{Strategy: pin}},
		"without a pin the template stays":      {world{pods: "baa", each: true}.with(), ImageDeployment{UpgradedNodes: node}, plan{}},

		"the image removes a spent halt height": {own.with(haltsAt(9)), ImageDeployment{Image: "v2", HaltHeightsToRemove: []int64{9}}, plan{Image: "v2", HaltHeight: removed}},
		"so does a template with the image":     {own.with(haltsAt(9)), ImageDeployment{Image: "v1", HaltHeightsToRemove: []int64{9}}, plan{HaltHeight: removed}},
		"so does a run without an image":        {own.with(haltsAt(9)), ImageDeployment{HaltHeightsToRemove: []int64{9}}, plan{HaltHeight: removed}},
		"a restored revision may have it":       {own.with(), ImageDeployment{Image: "v2", Bases: bases, HaltHeightsToRemove: []int64{9}}, plan{Image: "v2", BaseRevision: "a0", HaltHeight: removed}},
		"another halt height stays":             {own.with(haltsAt(20)), ImageDeployment{Image: "v2", HaltHeightsToRemove: []int64{9}}, plan{Image: "v2"}},
		"it stays with the previous binary":     {own.with(haltsAt(9), stopped(0)), ImageDeployment{Image: "v2", NodesBelowHeight: node, HaltHeightsToRemove: []int64{9}}, plan{}},
	} {
		c.d.Nodes = node
		if plans := c.facts.UpdatesToDeploy(c.d); c.want == (plan{}) {
			require.Empty(t, plans, name)
		} else {
			require.Equal(t, []plan{c.want}, plans, name)
		}
	}
}

func TestASharedStatefulSetGetsOneWrite(t *testing.T) {
	t.Parallel()
	plans := world{pods: "aaa"}.facts().UpdatesToDeploy(ImageDeployment{Image: "v2", Nodes: all, HaltedNodes: all[2:]})
	require.Equal(t, []workload.Update{{Image: "v2", Strategy: workload.PinTemplate}}, plans)
}

func TestAFailedOrReplacedTemplateIsNoRemedy(t *testing.T) {
	t.Parallel()
	w := world{pods: "aaa"}
	require.False(t, w.with(hasFailed("a"), upgradedFrom("a")).IsTemplateUnusable(0))
	require.True(t, w.with(hasFailed("t")).IsTemplateUnusable(0))
	require.True(t, w.with(upgradedFrom("t")).IsTemplateUnusable(0))
}

func TestWhenANodeRunsAProvenTemplate(t *testing.T) {
	t.Parallel()
	proven := world{pods: "aat", change: v1alpha1.RolloutProven}
	for name, c := range map[string]struct {
		facts *Planner
		want  bool
	}{
		"a validator has signed with it":     {proven.with(), true},
		"its rollout has no record":          {world{pods: "aat"}.with(), false},
		"no validator has signed with it":    {world{pods: "aat", change: v1alpha1.RolloutAccepted}.with(), false},
		"it has failed since":                {proven.with(hasFailed("t")), false},
		"the node has yet to receive it":     {world{pods: "ata", change: v1alpha1.RolloutProven}.with(), false},
		"the node crashes with it":           {proven.with(exited(2, "panic: bad block", 2)), false},
		"only it is from before an upgrade":  {proven.with(upgradedFrom("t")), false},
		"it and the base predate an upgrade": {proven.with(upgradedFrom("a", "t")), true},
	} {
		require.Equal(t, c.want, c.facts.RunsProvenTemplate(2), name)
	}
}

func TestARevertedChangeNamesTheImageThatItNeeds(t *testing.T) {
	t.Parallel()
	u := world{pods: "aaa"}.facts().states
	require.Contains(t, RevertedChangeMessage(u, 0, "v2"), "apply it again with image v2")
	require.Contains(t, RevertedChangeMessage(u, 0, ""), "apply it again afterwards")
}
