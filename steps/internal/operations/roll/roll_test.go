package roll

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// The new pod of an unready validator ends a halt, because it relays votes, but it does not sign. If the other
// validators are connected only through that node, its rollback pauses the chain again.
func TestARollbackOfARelayAfterAHaltNeedsAllowPause(t *testing.T) {
	t.Parallel()
	const middle = 2
	rolledBack := []string{"2 bad", "2 " + steptest.Revision}
	for name, c := range map[string]struct {
		isLine, allowPause bool
		want               string
		deleted            []string
	}{
		"a relay":                    {isLine: true, want: "a rollback of validator-2 could halt it again"},
		"a relay with --allow-pause": {isLine: true, allowPause: true, want: "was rolled back", deleted: rolledBack},
		"a full mesh":                {want: "was rolled back", deleted: rolledBack},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.IsLine, f.LastBlock = c.isLine, steptest.LongPastHeight
			for _, v := range f.Validators {
				v.TemplateRevision = "bad"
			}
			f.Validators[middle].MakeUnready()
			f.AfterRecreate = func(v *steptest.Validator) {
				f.LastBlock, v.Signs = 0, nil
				if v.PodRevision == "bad" {
					v.Signs = steptest.NeverSigns
				}
			}
			session := f.Session(t)
			rolling := plan.RollingRestart{Ordinals: roster.Ordinals{middle}, DeploysTemplate: true, AllowPause: c.allowPause}

			_, err := Run(t.Context(), session, restart.New(session, steptest.DefaultTimeouts), rolling, Limits{AtOnce: 1})

			require.ErrorContains(t, err, c.want)
			require.Equal(t, c.deleted, f.DeletedPods)
		})
	}
}
