package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAtTheNextHaltALateNodeGetsThePreviousUpgradeWithoutAProof(t *testing.T) {
	t.Parallel()
	for name, exited := range map[string]bool{"the other nodes respond": false, "the other nodes have exited": true} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			v3 := chain.Upgrade{Name: "v3", Height: 900}
			f.LastBlock, f.Network.Spec.Upgrades = v3.Height, []v1alpha1.UpgradeSpec{{Name: v3.Name, Image: "chain:v3"}}
			f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: v2.Name, Height: v2.Height, Image: "chain:v2", Applied: true, PreviousRevisions: []string{steptest.Revision}}}
			for _, v := range f.Validators {
				v.TemplateImage, v.TemplateRevision, v.NextPodRevision, v.CurrentRevision = "chain:v2", "second", "second", "second"
			}
			exitWith(f.Validators[0], `UPGRADE "v2" NEEDED at height: 500`)
			for _, v := range f.Validators[1:] {
				v.PodRevision = "second"
				if exited {
					exitWith(v, `UPGRADE "v3" NEEDED at height: 900`)
				}
			}
			s, began := sessionWithPlan(t, f, v3), time.Now()
			require.NoError(t, finishPreviousUpgrade(t.Context(), s, restart.New(s, steptest.DefaultTimeouts), nil, v3))
			require.Equal(t, []string{"0 second"}, f.DeletedPods)
			require.Less(t, time.Since(began), time.Second, "no block can prove the node")
		})
	}
}
