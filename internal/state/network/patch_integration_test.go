//go:build integration

package network_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestAWriteTakesEffectOnceAfterAReset(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		applied, edited bool
		want            fault.Code
		height          int64
	}{
		"the request is lost":                   {height: 1},
		"the reply is lost":                     {applied: true, height: 1},
		"the request is lost, and a user edits": {edited: true, want: fault.Transient},
		"the reply is lost, and a user edits":   {applied: true, edited: true, want: fault.Transient, height: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, reset := newSite(t), kubetest.Reset{Method: http.MethodPatch, Applied: c.applied}
			if c.edited {
				reset.Meanwhile = func() {
					_, err := s.objects().Patch(t.Context(), "demo", types.MergePatchType, []byte(`{"spec":{"validators":9}}`), metav1.PatchOptions{})
					require.NoError(t, err)
				}
			}
			_, err := s.store(t, "run", reset.Edit).UpdateStatus(t.Context(), 7, func(n *v1alpha1.ValidatorNetwork) bool { n.Status.Height++; return true })
			require.Equal(t, c.want, fault.CodeOf(err), "%v", err)
			require.Equal(t, c.height, s.get(t).Status.Height)
		})
	}
}

func TestACountIsAcceptedAlthoughEveryReplyIsLost(t *testing.T) {
	t.Parallel()
	s, members := newSite(t), []string{"a", "b", "c", "d", "e"}
	n, err := s.store(t, "run", kubetest.Reset{Method: http.MethodPatch, Applied: true}.Edit).SetMembership(t.Context(), 7, network.Membership{Members: members})
	require.NoError(t, err)
	require.Equal(t, s.get(t), n)
	require.EqualValues(t, 5, n.Spec.Wanted)
	require.Equal(t, members, n.Status.Members)
}
