package adopt

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

func TestAnOlderInstallationIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.set("val", 1)
	s.set("sentry", 1)
	s.operatorPod("val-operated-pod")
	template := &batchv1.CronJob{ObjectMeta: named("scale-up")}
	template.Labels = map[string]string{"app.kubernetes.io/part-of": "rollcall"}
	s.add(template)
	_, err := s.try(Options{})
	require.ErrorContains(t, err, "upgrade Rollcall")

	current, err := os.ReadFile("../../manifests/base/jobs.yaml")
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(current, template))
	template.Name = "scale-up"
	_, err = s.api.BatchV1().CronJobs("ns").Update(t.Context(), template, metav1.UpdateOptions{})
	require.NoError(t, err)
	_, err = s.try(Options{HasOutdatedCRDs: true})
	require.ErrorContains(t, err, "the CRDs are older")
	p := s.adopt(Options{})
	require.Len(t, p.Network.Spec.Workload.Followers, 1)
	require.Equal(t, "yes/no/no", answersOf(p)["val-operated"])
}
