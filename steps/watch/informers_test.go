package watch

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// informerSelectors returns the selectors of the three informers' first requests, by resource.
func informerSelectors(t *testing.T, s *step.Session) map[string]string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var mutex sync.Mutex
	selectors := map[string]string{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mutex.Lock()
		selectors[path.Base(r.URL.Path)] = r.FormValue("fieldSelector") + r.FormValue("labelSelector")
		if len(selectors) == 3 {
			cancel()
		}
		mutex.Unlock()
		<-ctx.Done()
	}))
	defer server.Close()
	defer cancel()
	s.Config = &rest.Config{Host: server.URL}
	require.NoError(t, newWatcher(s, Config{}, nil).startInformers(ctx))
	return selectors
}

func TestInformersSelectAStatefulSetOnlyIfItRunsEveryNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit       func(*steptest.Fake)
		sets, pods string
	}{
		"one StatefulSet":                  {func(*steptest.Fake) {}, "metadata.name=validator", "app=validator"},
		"a StatefulSet for each validator": {edit: (*steptest.Fake).SpanClusters},
		"a follower": {edit: func(f *steptest.Fake) {
			f.Network.Spec.Workload.Followers = []v1alpha1.FollowerSpec{{Name: "sentry", StatefulSet: "sentry"}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, set := steptest.New(5), &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "validator", Namespace: "test"}}
			set.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "validator"}}
			require.NoError(t, f.Kube.Tracker().Add(set))
			c.edit(f)
			want := map[string]string{"statefulsets": c.sets, "pods": c.pods, "validatornetworks": "metadata.name=demo"}
			require.Equal(t, want, informerSelectors(t, f.Session(t)))
		})
	}
}
