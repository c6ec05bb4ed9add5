package plan_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestWhichUpgradeARunIsFor(t *testing.T) {
	t.Parallel()
	v2, v3 := chain.Upgrade{Name: "v2", Height: 500}, chain.Upgrade{Name: "v3", Height: 900}
	for name, c := range map[string]struct {
		asked   plan.UpgradeSelection
		want    chain.Upgrade
		refused string
	}{
		"the planned one":                        {asked: plan.UpgradeSelection{Planned: v2, Head: 100}, want: v2},
		"the planned one, by its height":         {asked: plan.UpgradeSelection{Planned: v2, Head: 100, Height: 500}, want: v2},
		"another height than the planned one":    {asked: plan.UpgradeSelection{Planned: v2, Head: 100, Height: 400}, refused: `the chain plans upgrade "v2" at height 500, not at 400`},
		"none is planned":                        {asked: plan.UpgradeSelection{Head: 100}, refused: "the chain has no upgrade planned; it is at height 100"},
		"none is planned at a height to come":    {asked: plan.UpgradeSelection{Head: 100, Height: 500}, refused: "the chain has no upgrade planned; it is at height 100"},
		"one that a killed run left":             {asked: plan.UpgradeSelection{Unfinished: v2, Head: 501}, want: v2},
		"the next one, though one was left":      {asked: plan.UpgradeSelection{Unfinished: v2, Planned: v3, Head: 700}, want: v3},
		"one that was called off":                {asked: plan.UpgradeSelection{Unfinished: v2, Head: 450}, refused: "no upgrade planned"},
		"one that is past, by its height":        {asked: plan.UpgradeSelection{Head: 600, Height: 500}, want: chain.Upgrade{Height: 500}},
		"nobody answers, and somebody knows it":  {asked: plan.UpgradeSelection{Height: 500}, want: chain.Upgrade{Height: 500}},
		"nobody answers after a run that failed": {asked: plan.UpgradeSelection{Unfinished: v2}, want: v2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := c.asked.Select()
			require.Equal(t, c.want, got)
			if c.refused != "" {
				require.True(t, fault.HasCode(err, fault.Config))
				require.ErrorContains(t, err, c.refused)
				return
			}
			require.NoError(t, err)
		})
	}
}

// switching has cosmovisor run the validators' programs.
func (f facts) switching() facts {
	for o, u := range f.NodeStates.ByOrdinal {
		u.RunsCosmovisor = true
		f.NodeStates.ByOrdinal[o] = u
	}
	return f
}

// image sets the image in one validator's template.
func (f facts) image(o int, image string) facts {
	u := f.NodeStates.ByOrdinal[o]
	u.TemplateImage = image
	f.NodeStates.ByOrdinal[o] = u
	return f
}

// parallel starts the pods of the one StatefulSet all at once.
func (f facts) parallel() facts {
	f.NodeStates.SharedStatefulSet.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
	return f
}

func TestThePlanOfAnUpgrade(t *testing.T) {
	t.Parallel()
	v2 := chain.Upgrade{Name: "v2", Height: 500}
	const warning = "Warning: Cosmovisor runs a binary in DAEMON_HOME/cosmovisor, which a new image does not replace if that directory is on a volume; " + plan.CosmovisorAdvice
	at := func(f facts, height int64) facts {
		f.Height = height
		f.Validators[0].Node = &chain.Node{Height: height}
		return f
	}
	for name, c := range map[string]struct {
		facts   facts
		image   string
		begun   bool
		want    []string // first lines
		refused string
	}{
		"a program that changes by itself": {facts: running(4).born(1, 2, 3, 4).parallel().switching(), image: "chain:1", want: []string{
			`Plan: upgrade "v2" at height 500, in 400 blocks, about 7 min`,
			"Image: chain:1 switches to the new binary itself; no pod is replaced",
			"Power: this network has 400 of 400; the chain continues when more than 266 runs the new version",
			warning,
			"VALIDATOR    STATE   ACTION        POWER  ADDRESS",
			"validator-0  Bonded  self-upgrade  100    ADDR0",
		}},
		"one that changes by itself, in a new image all the same": {facts: running(4).born(1, 2, 3, 4).parallel().switching(), image: "chain:2", want: []string{
			`Plan: upgrade "v2" at height 500, in 400 blocks, about 7 min`,
			"Image: chain:1 -> chain:2; 4 pods are replaced concurrently, and cannot be rolled back after that block",
			"Power: this network has 400 of 400; the chain continues when more than 266 runs the new version",
			warning,
		}},
		"one that has changed by itself": {facts: at(running(4).born(1, 2, 3, 4).parallel().switching(), 501), image: "chain:1", want: []string{
			`Plan: upgrade "v2" at height 500, which has passed`, "Nothing to do."}},
		"a new image": {facts: running(4).born(1, 2, 3, 4).parallel(), image: "chain:2", want: []string{
			`Plan: upgrade "v2" at height 500, in 400 blocks, about 7 min`,
			"Image: chain:1 -> chain:2; 4 pods are replaced concurrently, and cannot be rolled back after that block",
			"Power: this network has 400 of 400; the chain continues when more than 266 runs the new version",
			"VALIDATOR    STATE   ACTION      POWER  ADDRESS",
			"validator-0  Bonded  new binary  100    ADDR0",
		}},
		"the template that waits, beside somebody else's power": {facts: at(running(4).born(-1, -2, -3, 4).stranger("else", 800).parallel(), 500), image: "chain:1", want: []string{
			`Plan: upgrade "v2" at height 500, the current height`,
			"Image: chain:1, with the pending pod template; 3 pods are replaced concurrently, and cannot be rolled back after that block",
			"Power: this network has 400 of 1200; the chain continues when more than 800 runs the new version",
		}},
		"templates that differ": {facts: running(4).born(1, 2, 3, 4).parallel().image(0, "chain:2"), image: "chain:2", want: []string{
			`Plan: upgrade "v2" at height 500, in 400 blocks, about 7 min`,
			"Image: chain:1 -> chain:2; 3 pods are replaced concurrently, and cannot be rolled back after that block",
		}},
		"nothing new": {facts: running(4).born(1, 2, 3, 4).parallel(), image: "chain:1",
			refused: `there is nothing to deploy for upgrade "v2" at height 500: all pods have the current pod template, with image chain:1`},
		"all have it from a killed run":      {facts: at(running(4).born(1, 2, 3, 4).parallel(), 500), image: "chain:1", begun: true, want: []string{`Plan: upgrade "v2" at height 500, the current height`, "Nothing to do."}},
		"all have it, and the chain went on": {facts: at(running(4).born(1, 2, 3, 4).parallel(), 600), image: "chain:1", want: []string{`Plan: upgrade "v2" at height 500, which has passed`, "Nothing to do."}},
		"a new image after the upgrade":      {facts: at(running(4).born(1, 2, 3, 4).parallel(), 600), image: "chain:3", refused: "validator-0 is at height 600, and has already passed the upgrade at height 500"},
		"pods that start one after another":  {facts: running(4).born(1, 2, 3, 4), image: "chain:2", want: []string{`Plan: upgrade "v2" at height 500, in 400 blocks, about 7 min`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for o, u := range c.facts.NodeStates.ByOrdinal {
				u.TemplateImage = cmp.Or(u.TemplateImage, "chain:1")
				c.facts.NodeStates.ByOrdinal[o] = u
			}
			p, err := plan.MakeUpgrade(c.facts.Census, c.facts.NodeStates.ExpectedValidators(), v2, c.begun, c.image)
			if c.refused != "" {
				require.True(t, fault.HasCode(err, fault.Config))
				require.ErrorContains(t, err, c.refused)
				return
			}
			require.NoError(t, err)
			var text strings.Builder
			require.NoError(t, p.Write(&text))
			require.Equal(t, strings.Join(c.want, "\n"), strings.Join(strings.Split(strings.TrimSpace(text.String()), "\n")[:len(c.want)], "\n"))
		})
	}
}
