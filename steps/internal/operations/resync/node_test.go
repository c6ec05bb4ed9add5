package resync

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAPodThatHasStartedWithoutTheRequestEndsTheWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		request string
		want    error
	}{
		"the current request": {request: "current"},
		"an earlier request":  {request: "earlier", want: errRequestNotSeen},
		"no request":          {want: errRequestNotSeen},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			transition := f.RecordRestart(0)
			transition.Kind, transition.Resync = v1alpha1.TransitionResync, &v1alpha1.ResyncRequest{ID: "current"}
			f.Validators[0].MakeUnready()
			log := fmt.Appendf(nil, `{"msg":%q,"resync":%q,"snapshotInterval":100,"reverts":true}`, nodeapi.PreparedMessage, c.request)
			f.Kube.PrependReactor("get", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
				return a.GetSubresource() == "log", &runtime.Unknown{Raw: log}, nil
			})
			s := f.Session(t)
			r := &wrapperReplacer{resyncer: &resyncer{Runner: restart.New(s, steptest.DefaultTimeouts), session: s}}
			p, err := r.pollNewData(t.Context(), f.Validators[0].Pod)
			require.NoError(t, err)
			require.ErrorIs(t, p.Failure, c.want)
			require.False(t, p.Done)
		})
	}
}
