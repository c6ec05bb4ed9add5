package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// claimTemplateOf returns the size and the access mode in a manifest's first claim template.
func claimTemplateOf(t *testing.T, file string) (size string, mode corev1.PersistentVolumeAccessMode) {
	t.Helper()
	for _, o := range kubetest.Decode(t, []byte(file)) {
		if o.GetKind() == "StatefulSet" {
			claim := kubetest.As[appsv1.StatefulSet](t, o.Object).Spec.VolumeClaimTemplates[0].Spec
			return claim.Resources.Requests.Storage().String(), claim.AccessModes[0]
		}
	}
	require.FailNow(t, "the manifest has no StatefulSet")
	return "", ""
}

const smallClaim = `{"metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOncePod"],"resources":{"requests":{"storage":"2Gi"}}}}`

// withSmallDevnet returns the responses of a cluster whose devnet "chain" has a StatefulSet with smallClaim.
func withSmallDevnet(t *testing.T, statefulSet string) map[string]string {
	t.Helper()
	n := &v1alpha1.ValidatorNetwork{}
	n.Name, n.Spec.Chain.ChainID, n.Spec.Validators = "chain", "juno-devnet-1", 4
	responses := withNetwork(t, n)
	responses["/apis/apps/v1/namespaces/chain/statefulsets/"+statefulSet] = `{"spec":{"replicas":4,"volumeClaimTemplates":[` + smallClaim + `]}}`
	return responses
}

func TestTheAccessModeSuitsTheCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		version, flags string
		exists         bool
		want           corev1.PersistentVolumeAccessMode
	}{
		"a kubelet that ignores fsGroup for ReadWriteOncePod": {version: "v1.31.14-gke.100", want: corev1.ReadWriteOnce},
		"a kubelet that applies it":                           {version: "v1.32.0-eks-1", want: corev1.ReadWriteOncePod},
		"an unknown version":                                  {want: corev1.ReadWriteOncePod},
		"a driver that applies fsGroup itself":                {version: "v1.30.2", flags: "--access-mode=ReadWriteOncePod", want: corev1.ReadWriteOncePod},
		"a provisioner that rejects ReadWriteOncePod":         {version: "v1.34.0", flags: "--access-mode=readwriteonce", want: corev1.ReadWriteOnce},
		"an existing network":                                 {version: "v1.31.14", exists: true, want: corev1.ReadWriteOncePod},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			responses := map[string]string{}
			if c.exists {
				responses = withSmallDevnet(t, "validator")
			}
			responses["/version"] = `{"gitVersion":"` + c.version + `"}`
			file, _, err := newDevnet(t, append(strings.Fields(c.flags), cluster(t, responses), "--chain=juno", "--name=chain")...)
			require.NoError(t, err)
			_, mode := claimTemplateOf(t, file)
			require.Equal(t, c.want, mode)
		})
	}
	_, _, err := newDevnet(t, nowhere(t), "--chain=juno", "--access-mode=ReadWriteMany")
	require.EqualError(t, err, `invalid --access-mode "ReadWriteMany": must be ReadWriteOncePod or ReadWriteOnce`)
}
