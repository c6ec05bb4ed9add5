package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func haltsAt(height int64) edit { return units(func(u *workload.Unit) { u.HaltHeight = height }) }

func TestWhatADeploymentWritesToTheStatefulSetOfANode(t *testing.T) {
	t.Parallel()
	type plan = workload.SetPlan
	const pin = workload.Pin
	node, removed := roster.Ordinals{0}, new(int64(0))
	own, shared := world{pods: "aaa", each: true}, world{pods: "aaa"}
	bases := map[string]string{"t0": "a0"}
	controlled := units(func(u *workload.Unit) { u.Controller = "CosmosFullNode demo" })
	for name, c := range map[string]struct {
		facts *Facts
		d     Deployment
		want  plan // zero for no write
	}{
		"a halted node gets the image, pinned":   {own.with(), Deployment{Image: "v2", Halted: node}, plan{Image: "v2", Strategy: pin}},
		"a template with the image is pinned":    {own.with(), Deployment{Image: "v1", Halted: node}, plan{Strategy: pin}},
		"a template is deployed as it is":        {own.with(), Deployment{Halted: node}, plan{Strategy: pin}},
		"an operator would revert the image":     {own.with(controlled), Deployment{Image: "v2", Halted: node}, plan{}},
		"an operator does not prevent a pin":     {own.with(controlled), Deployment{Halted: node}, plan{Strategy: pin}},
		"an unknown template stays":              {own.with(templateImage("")), Deployment{Image: "v2", Halted: node}, plan{}},
		"a shared one stays for a running node":  {shared.with(templateImage("")), Deployment{Image: "v2"}, plan{}},
		"a halted node pins the shared one":      {shared.with(templateImage("")), Deployment{Halted: node}, plan{Strategy: pin}},
		"a replaced revision must not return":    {own.with(upgradedFrom("a0")), Deployment{}, plan{Strategy: pin}},
		"a stopped node needs no pin":            {own.with(upgradedFrom("a0"), stopped(0)), Deployment{}, plan{}},
		"a later image stays":                    {own.with(), Deployment{Image: "v2", Applied: true, Requested: true}, plan{}},
		"it also stays on a halted node":         {own.with(), Deployment{Image: "v2", Applied: true, Halted: node}, plan{Strategy: pin}},
		"a user replaces it on a halted node":    {own.with(), Deployment{Image: "v2", Applied: true, Requested: true, Halted: node}, plan{Image: "v2", Strategy: pin}},
		"the previous image does not stay":       {own.with(templateImage("v0"), upgradedFrom()), Deployment{Image: "v2", Applied: true}, plan{Image: "v2"}},
		"a partition holds it for a node behind": {own.with(), Deployment{Image: "v2", Behind: node}, plan{Image: "v2"}},
		"the owner's OnDelete cannot hold it":    {world{pods: "aaa", each: true, strategy: onDelete}.with(), Deployment{Image: "v2", Behind: node}, plan{}},
		"a pin cannot hold it":                   {world{pods: "aaa", each: true, strategy: pinned}.with(), Deployment{Image: "v2", Behind: node}, plan{}},
		"a stopped StatefulSet cannot hold it":   {own.with(stopped(0)), Deployment{Image: "v2", Behind: node}, plan{}},
		"a shared one gets it in any case":       {world{pods: "aaa", strategy: pinned}.with(), Deployment{Image: "v2", Behind: node}, plan{Image: "v2"}},

		"an untried template is withheld":      {own.with(), Deployment{Image: "v2", Bases: bases}, plan{Image: "v2", Base: "a0"}},
		"afterwards it stays pending":          {own.with(upgradedFrom("t0")), Deployment{Image: "v2", Bases: bases, Applied: true}, plan{Image: "v2"}},
		"unless it would be pinned":            {own.with(upgradedFrom("a0", "t0")), Deployment{Image: "v2", Bases: bases, Applied: true}, plan{Image: "v2", Base: "a0", Strategy: pin}},
		"or has failed":                        {own.with(upgradedFrom("t0"), hasFailed("t0")), Deployment{Image: "v2", Bases: bases, Applied: true}, plan{Image: "v2", Base: "a0"}},
		"a late run keeps a working template":  {own.with(), Deployment{Image: "v1", Late: true, Halted: node}, plan{Strategy: pin}},
		"a late run keeps a shared template":   {shared.with(hasFailed("t")), Deployment{Image: "v1", Late: true, Halted: node}, plan{Strategy: pin}},
		"a late run without an image keeps it": {own.with(hasFailed("t0")), Deployment{Late: true, Halted: node}, plan{Strategy: pin}},

		"a pin keeps the revision that follows": {world{pods: "baa", each: true}.with(upgradedFrom("a0")), Deployment{Following: node}, plan{Base: "b0", Strategy: pin}},
		"a pin keeps a template that runs":      {world{pods: "taa", each: true}.with(upgradedFrom("a0")), Deployment{Following: node}, plan{Strategy: pin}},
		"without a pin the template stays":      {world{pods: "baa", each: true}.with(), Deployment{Following: node}, plan{}},

		"the image removes a spent halt height": {own.with(haltsAt(9)), Deployment{Image: "v2", SpentHeights: []int64{9}}, plan{Image: "v2", HaltHeight: removed}},
		"so does a template with the image":     {own.with(haltsAt(9)), Deployment{Image: "v1", SpentHeights: []int64{9}}, plan{HaltHeight: removed}},
		"so does a run without an image":        {own.with(haltsAt(9)), Deployment{SpentHeights: []int64{9}}, plan{HaltHeight: removed}},
		"a restored revision may have it":       {own.with(), Deployment{Image: "v2", Bases: bases, SpentHeights: []int64{9}}, plan{Image: "v2", Base: "a0", HaltHeight: removed}},
		"another halt height stays":             {own.with(haltsAt(20)), Deployment{Image: "v2", SpentHeights: []int64{9}}, plan{Image: "v2"}},
		"it stays with the previous binary":     {own.with(haltsAt(9), stopped(0)), Deployment{Image: "v2", Behind: node, SpentHeights: []int64{9}}, plan{}},
	} {
		c.d.Nodes = node
		if plans := c.facts.Deploy(c.d); c.want == (plan{}) {
			require.Empty(t, plans, name)
		} else {
			require.Equal(t, []plan{c.want}, plans, name)
		}
	}
}

func TestASharedStatefulSetGetsOneWrite(t *testing.T) {
	t.Parallel()
	plans := world{pods: "aaa"}.facts().Deploy(Deployment{Image: "v2", Nodes: all, Halted: all[2:]})
	require.Equal(t, []workload.SetPlan{{Image: "v2", Strategy: workload.Pin}}, plans)
}

func TestAFailedOrReplacedTemplateIsNoRemedy(t *testing.T) {
	t.Parallel()
	w := world{pods: "aaa"}
	require.False(t, w.with(hasFailed("a"), upgradedFrom("a")).Rejected(0))
	require.True(t, w.with(hasFailed("t")).Rejected(0))
	require.True(t, w.with(upgradedFrom("t")).Rejected(0))
}

func TestARevertedChangeNamesTheImageThatItNeeds(t *testing.T) {
	t.Parallel()
	u := world{pods: "aaa"}.facts().u
	require.Contains(t, Reverted(u, 0, "v2"), "apply it again with image v2")
	require.Contains(t, Reverted(u, 0, ""), "apply it again afterwards")
}
