package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A successor that is created after a change of the strategy gets another revision.
func TestARestartAwaitsTheSuccessorOnlyIfTheStrategyChangesNext(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		override        workload.OnDeleteReason
		revisions, want []string
	}{
		"a partition":                            {"", []string{"current"}, []string{"delete"}},
		"a pin":                                  {workload.OnDeleteForPin, []string{"update"}, []string{"delete"}},
		"the OnDelete of an interrupted restart": {workload.OnDeleteForRestart, []string{"update"}, []string{"delete", "await"}},
		"another revision follows":               {"", []string{"current", "update"}, []string{"delete", "await", "strategy", "delete", "await", "strategy"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "validator", Namespace: "net"}}
			s.Spec.Replicas, s.Status.CurrentRevision, s.Status.UpdateRevision = new(int32(2)), "current", "update"
			if c.override == "" {
				s.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1000))}
			} else {
				s.Spec.UpdateStrategy.Type, s.Annotations = appsv1.OnDeleteStatefulSetStrategyType, map[string]string{workload.OnDeleteAnnotation: string(c.override)}
			}
			var got []string
			fakeAPI := fake.NewSimpleClientset(s)
			fakeAPI.PrependReactor("*", "*", func(a k8stesting.Action) (bool, runtime.Object, error) {
				switch {
				case a.Matches("patch", "statefulsets"):
					got = append(got, "strategy")
				case a.Matches("delete", "pods"):
					got = append(got, "delete")
				case a.Matches("get", "pods"):
					got = append(got, "await")
					return true, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "successor"}}, nil
				}
				return false, nil, nil
			})
			var pods []workload.Replacement
			for o, revision := range c.revisions {
				meta := metav1.ObjectMeta{Name: roster.PodName(s.Name, o), OwnerReferences: controlledBy("StatefulSet", s.Name)}
				pods = append(pods, workload.Replacement{Pod: &corev1.Pod{ObjectMeta: meta}, Revision: revision})
			}
			w := workload.NewSingle(&kube.Clients{Kube: fakeAPI, Namespace: "net"}, order(s.Name))
			require.NoError(t, w.Recreate(t.Context(), pods, underLock))
			require.Equal(t, c.want, got)
		})
	}
}
