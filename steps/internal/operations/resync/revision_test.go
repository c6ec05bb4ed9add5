package resync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhichTemplateANodeGetsThatHasMissedAnUpgrade(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		image   string
		failed  []string
		refusal string
	}{
		"the upgraded template":         {image: "chain:v2"},
		"a template that has failed":    {image: "chain:v2", failed: []string{"next"}, refusal: "did not sign"},
		"the image of the next upgrade": {image: "chain:v3", refusal: `belongs to upgrade "v3"`},
		"the previous image":            {image: "chain:v1", refusal: `predates upgrade "v2"`},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Upgrades = []v1alpha1.UpgradeSpec{{Name: "v3", Image: "chain:v3"}}
			f.Network.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Applied: true, PreviousImages: []string{"chain:v1"}}}
			f.Validators[0].TemplateRevision, f.Validators[0].TemplateImage, f.Network.Status.FailedRevisions = "next", c.image, c.failed
			s := f.Session(t)
			rs := &resyncer{Runner: restart.New(s, steptest.DefaultTimeouts), session: s}
			found, err := rs.TakeCensus(t.Context())
			require.NoError(t, err)
			planned, err := rs.planRestart(t.Context(), found, *found.Get(0))
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, "next", planned.ToRevision)
		})
	}
}
