package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/step"
)

func TestANetworkThatNothingReconcilesIsAWarning(t *testing.T) {
	t.Parallel()
	watcher := func(replicas, ready int32) runtime.Object {
		d := &appsv1.Deployment{}
		d.Name, d.Spec.Replicas, d.Status.ReadyReplicas = "rollcall-watch", &replicas, ready
		d.Spec.Template.Spec.Containers = []corev1.Container{{Command: []string{"watch"}, Env: []corev1.EnvVar{{Name: "ROLLCALL_NETWORK", Value: "demo"}}}}
		d.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"rollcall.dev/component": "watch"}}
		return d
	}
	cronJob := func(name, network string, suspended bool) runtime.Object {
		j := &batchv1.CronJob{}
		j.Name, j.Labels, j.Spec.Suspend = name, map[string]string{"app.kubernetes.io/part-of": "rollcall"}, &suspended
		j.Spec.JobTemplate.Spec.Template.Spec.Containers = []corev1.Container{{
			Command: []string{name}, Env: []corev1.EnvVar{{Name: "ROLLCALL_NETWORK", Value: network}},
		}}
		return j
	}
	for name, c := range map[string]struct {
		object runtime.Object
		fix    string
	}{
		"a watcher":                      {watcher(1, 1), ""},
		"a CronJob":                      {cronJob("reconcile", "demo", false), ""},
		"neither":                        {cronJob("verify", "", true), "omit --without-reconcile"},
		"the CronJob of another network": {cronJob("reconcile", "other", false), "a copy of the CronJob"},
		"a suspended CronJob":            {cronJob("reconcile", "demo", true), "patch cronjob reconcile"},
		"a stopped watcher":              {watcher(0, 0), "--replicas=1"},
		"a failing watcher":              {watcher(1, 0), "describe deployment rollcall-watch"},
	} {
		clients := &kube.Clients{Kube: fake.NewClientset(c.object)}
		x := &examination{session: &step.Session{Collector: census.Collector{Clients: clients}}, network: &v1alpha1.ValidatorNetwork{}}
		x.network.Name = "demo"
		x.checkReconciler(t.Context())
		if c.fix == "" {
			require.Empty(t, x.checks, name)
			continue
		}
		require.Len(t, x.checks, 1, name)
		require.Equal(t, diag.Warning, x.checks[0].Severity, name)
		require.Contains(t, x.checks[0].Advice.String(), c.fix, name)
	}
}
