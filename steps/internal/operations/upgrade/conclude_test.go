package upgrade

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAnUpgradeFailsIfItCannotRecordAStalledNode(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a denied write", func(t *testing.T, f *steptest.Fake) {
		f.RecordRestart(4).Kind = v1alpha1.TransitionUpgrade
		s := f.Session(t)
		client, ok := s.Clients.Dynamic.(*dynamicfake.FakeDynamicClient)
		require.True(t, ok)
		client.PrependReactor("patch", "*", func(a clienttesting.Action) (bool, runtime.Object, error) {
			patch, ok := a.(clienttesting.PatchAction)
			return ok && strings.Contains(string(patch.GetPatch()), "has not synced"), nil, apierrors.NewBadRequest("denied by a webhook")
		})
		d := &upgradeRun{session: s, runner: restart.New(s, steptest.DefaultTimeouts)}
		_, err := d.finish(t.Context(), nextAction{unverifiedNodes: roster.Ordinals{4}})
		require.ErrorContains(t, err, "denied by a webhook")
	})
}
