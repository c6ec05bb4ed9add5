package roll

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestUnknownSettingsAreReportedOnce(t *testing.T) {
	t.Parallel()
	const report = `{"msg":"node prepared","unknownSettings":["unknown setting x"]}`
	for name, c := range map[string]struct {
		command, log, want string
		err                error
	}{
		"reported":               {command: "rollcall-node", log: report, want: `^.*WARN msg="validator-0: unknown setting x"\n$`},
		"an older rollcall-node": {command: "rollcall-node", log: `{"msg":"node prepared"}`, want: `^$`},
		"another command":        {command: "simd", log: report, want: `^$`},
		"no permission":          {command: "rollcall-node", err: apierrors.NewForbidden(corev1.Resource("pods/log"), "", errors.New("denied")), want: `^.*not checked.*pods/log"\n$`},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Kube.PrependReactor("get", "pods/log", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, &runtime.Unknown{Raw: []byte(c.log)}, c.err
			})
			for _, v := range f.Validators {
				v.Pod.Spec.Containers[0].Command = []string{c.command}
			}
			var log strings.Builder
			s := f.Session(t)
			s.Log = slog.New(slog.NewTextHandler(&log, nil))
			units, err := s.Workload.List(t.Context())
			require.NoError(t, err)
			settingsWarnings{}.logUnknownSettings(t.Context(), s, units, map[int]*v1alpha1.Transition{0: nil, 1: nil})
			require.Regexp(t, c.want, log.String())
		})
	}
}
