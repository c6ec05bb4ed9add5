package restart

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// signs reports whether a repeated pattern has a signature at a height.
func signs(pattern string, height int64) bool { return pattern[height%int64(len(pattern))] == '#' }

func TestARestartedValidatorMustSignAboutAsWellAsBefore(t *testing.T) {
	t.Parallel()
	const starved = "....#......##..#........#..#..#......#.."
	for name, c := range map[string]struct {
		before, after, others string
		// ago is the number of blocks since the restart, and previousPod the age of its predecessor then.
		ago, previousPod int64
		proven           bool
	}{
		"punctual":                         {"#", "#", "#", 5, 500, true},
		"starved":                          {"#", starved, "#", 5, 500, false},
		"starved, and a later run resumes": {"#", starved, "#", 200, 500, false},
		"every second block":               {"#", "#.", "#", 5, 500, false},
		"starved again after a rollback":   {"#..", "#..", "#", 5, 1, false},
		"as late as before":                {"#..", "#..", "#", 5, 500, true},
		"the same, and a later run":        {"#..", "#..", "#", 200, 500, true},
		"later than before":                {"##.", "#...", "#", 5, 500, false},
		"as late as the others":            {"#", "###.", "###.", 5, 500, true},
		"later than the others":            {"###.", "#..", "###.", 5, 500, false},
		"better than before":               {starved, "#", "#", 5, 500, true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			restart := steptest.StartHeight - c.ago
			created := metav1.NewTime(time.Now().Add(-time.Duration(c.ago+c.previousPod) * time.Second))
			f.RecordRestart(0).Before = &v1alpha1.Baseline{BlockHeight: restart, PodCreated: &created}
			f.Validators[0].Signs = func(height int64) bool {
				if height <= restart {
					return signs(c.before, height)
				}
				return height > restart+4 && signs(c.after, height)
			}
			for o, v := range f.Validators[1:] {
				v.Signs = func(height int64) bool { return signs(c.others, height+int64(o)) }
			}
			proof := runnerOn(t, f).Prove(t.Context(), roster.Ordinals{0}, ProofOptions{})
			proven, err := proof.Proven, proof.Err
			if c.proven {
				require.NoError(t, err)
				return
			}
			require.Empty(t, proven)
			require.ErrorIs(t, err, gate.ErrSignsTooFew)
		})
	}
}
