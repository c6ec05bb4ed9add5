package cli

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestATrialOnTheFallbackNodeIsAWarning(t *testing.T) {
	t.Parallel()
	pod := corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{
			Preference: corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Values: []string{"a"}}}},
		}},
	}}}
	for node, warns := range map[string]bool{"a": false, "b": true} {
		var out bytes.Buffer
		pod.NodeName = node
		printImageTest(newProgress(&out, &out), "chain:v2", pod)
		require.Contains(t, out.String(), "chain:v2 runs on Kubernetes node "+node)
		require.Equal(t, warns, strings.Contains(out.String(), "node a did not accept the trial pod"), out.String())
	}
}

// The kubelet responds with 400 both before a container starts and after its log is gone.
func TestAPodWithoutLogsDoesNotHideTheRetry(t *testing.T) {
	t.Parallel()
	pod := func(name string, phase corev1.PodPhase) corev1.Pod {
		return corev1.Pod{
			TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name)},
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "run"}}}, Status: corev1.PodStatus{Phase: phase},
		}
	}
	reply := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }
	}
	noLog := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no log", http.StatusBadRequest) }

	for name, listed := range map[string]corev1.PodPhase{"evicted before the list": corev1.PodFailed, "evicted since": corev1.PodRunning} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var j finishedJob
			var requests atomic.Int32
			j.step("load-keys").Info("the keys of 3 validators are valid")
			j.fail("plan", fault.New(fault.Refused, "validator-2 is jailed"))
			j.routes = map[string]http.HandlerFunc{
				"/pods": reply(encode(t, corev1.PodList{
					TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"},
					Items:    []corev1.Pod{pod("evicted", listed), pod("retry", corev1.PodRunning)},
				})),
				"/pods/evicted":     reply(encode(t, pod("evicted", corev1.PodFailed))),
				"/pods/evicted/log": noLog,
				// The retry starts and ends between the first request for its log and the check of its phase.
				"/pods/retry": reply(encode(t, pod("retry", corev1.PodFailed))),
				"/pods/retry/log": func(w http.ResponseWriter, r *http.Request) {
					if requests.Add(1) == 1 {
						noLog(w, r)
						return
					}
					reply(j.log.String())(w, r)
				},
			}
			out, _, err := typed(t, "scale", "3", j.cluster(t))
			require.Error(t, err)
			require.Contains(t, out, "the keys of 3 validators are valid")
		})
	}
}
