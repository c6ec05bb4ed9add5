package loadkeys

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAKeyInTwoClusters(t *testing.T) {
	t.Parallel()
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name, Namespace: "test"} }
	secret := func(name string, v steptest.Validator) runtime.Object { return v.Secret(named(name)) }
	set := &appsv1.StatefulSet{ObjectMeta: named("bob")}
	set.Spec.Template.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "other"}}}}
	bob := steptest.Validator{SecretKeyNumber: 1}
	copied, refusal := []runtime.Object{secret("bob-keys", bob)}, "runs in cluster a, but its private consensus key is in cluster b"
	for name, c := range map[string]struct {
		inB    []runtime.Object
		change func(*step.Session, map[int]chain.Identity)
		want   string
	}{
		"no copy":                     {},
		"a temporary key":             {inB: []runtime.Object{secret("bob-keys", steptest.Validator{SecretKeyNumber: steptest.SpareKey})}},
		"the public key":              {inB: []runtime.Object{secret("bob-keys", steptest.Validator{SecretKeyNumber: 1, HasRemoteSigner: true})}},
		"the Secret of its name":      {inB: copied, want: refusal},
		"a mounted Secret":            {inB: []runtime.Object{set, secret("other", bob)}, want: refusal},
		"interrupted work":            {inB: copied, change: func(s *step.Session, _ map[int]chain.Identity) { s.Common.Resume = true }},
		"its own Secret was not read": {inB: copied, want: refusal, change: func(_ *step.Session, ids map[int]chain.Identity) { delete(ids, 1) }},
		"another validator has the key": {want: "in cluster a have the same consensus key", change: func(_ *step.Session, ids map[int]chain.Identity) {
			ids[0] = ids[1]
			delete(ids, 1)
		}},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SpanClusters()
			s := f.Session(t)
			// Member c has no credentials, so it cannot be read.
			members := map[string]*kube.Clients{"b": {Kube: fake.NewSimpleClientset(c.inB...)}}
			s.Clients.Cluster, s.Clients.MemberClusters = "a", func() (map[string]*kube.Clients, error) { return members, nil }
			ids := map[int]chain.Identity{0: {Address: steptest.Address(0)}, 1: {Address: steptest.Address(1)}}
			if c.change != nil {
				c.change(s, ids)
			}
			err := checkNoKeyCopies(t.Context(), s, ids)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
			require.Equal(t, fault.Refused, fault.CodeOf(err))
		})
	}
}
