package workload_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestOrdinalIsTheInverseOfPodName(t *testing.T) {
	t.Parallel()
	for _, o := range []int{0, 1, 9, 10, 999} {
		got, ok := roster.PodOrdinal("validator", roster.PodName("validator", o))
		require.True(t, ok)
		require.Equal(t, o, got)
	}
	for name, pod := range map[string]string{
		"another StatefulSet's pod":               "full-0",
		"a pod of a StatefulSet with a like name": "validator-full-0",
		"no ordinal":                        "validator-",
		"only the name":                     "validator",
		"a leading zero":                    "validator-01",
		"a sign":                            "validator-+1",
		"a negative number":                 "validator--1",
		"a hash, as a Deployment's pod has": "validator-7d9f8-x2x4z",
		"a number beyond int":               "validator-99999999999999999999",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, ok := roster.PodOrdinal("validator", pod)
			require.False(t, ok, pod)
		})
	}
}

// order is that of a network in the namespace net.
func order(set string, names ...string) roster.Layout {
	n := &v1alpha1.ValidatorNetwork{}
	n.Namespace, n.Spec.Workload.StatefulSet, n.Spec.Workload.Names = "net", set, names
	return roster.LayoutOf(n)
}

func TestReplicas(t *testing.T) {
	t.Parallel()
	require.Equal(t, 1, workload.Replicas(&appsv1.StatefulSet{}), "Kubernetes' default")
	zero := int32(0)
	require.Equal(t, 0, workload.Replicas(&appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &zero}}))
}

func TestReady(t *testing.T) {
	t.Parallel()
	pod := func(s corev1.ConditionStatus) *corev1.Pod {
		return &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
			{Type: corev1.ContainersReady, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: s},
		}}}
	}
	ending := pod(corev1.ConditionTrue)
	ending.DeletionTimestamp = &metav1.Time{}
	for name, c := range map[string]struct {
		pod  *corev1.Pod
		want bool
	}{
		"no pod isn't ready":                   {nil, false},
		"a pod without conditions isn't ready": {&corev1.Pod{}, false},
		"ready containers aren't a ready pod":  {pod(corev1.ConditionFalse), false},
		"a ready pod is ready":                 {pod(corev1.ConditionTrue), true},
		"a pod that is ending isn't ready":     {ending, false},
		"a pod nobody heard of lately is not":  {pod(corev1.ConditionUnknown), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, workload.IsReady(c.pod))
		})
	}
}

func TestTrouble(t *testing.T) {
	t.Parallel()
	waiting := func(reason, message string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: "node", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}
	}
	pod := func(change func(*corev1.PodStatus)) *corev1.Pod {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-4"}}
		if change != nil {
			change(&p.Status)
		}
		return p
	}
	container := func(c corev1.ContainerStatus) *corev1.Pod {
		return pod(func(s *corev1.PodStatus) { s.ContainerStatuses = []corev1.ContainerStatus{c} })
	}
	crashed := waiting("CrashLoopBackOff", "back-off 10s")
	crashed.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Message: "key of another chain\n"}
	for name, c := range map[string]struct {
		pod  *corev1.Pod
		want string
	}{
		"no pod has no trouble":                      {nil, ""},
		"a new pod has no trouble":                   {pod(nil), ""},
		"a pod that is being started has none":       {container(waiting("ContainerCreating", "")), ""},
		"a pod that initialises has none":            {container(waiting("PodInitializing", "")), ""},
		"a running container has none":               {container(corev1.ContainerStatus{Name: "node"}), ""},
		"an image that can't be pulled":              {container(waiting("ErrImagePull", "not found")), "pod validator-4, container node: ErrImagePull: not found"},
		"an image that still can't be pulled":        {container(waiting("ImagePullBackOff", "Back-off")), "pod validator-4, container node: ImagePullBackOff: Back-off"},
		"an image name that can't be":                {container(waiting("InvalidImageName", "bad")), "pod validator-4, container node: InvalidImageName: bad"},
		"a Secret that is missing":                   {container(waiting("CreateContainerConfigError", `secret "x" not found`)), `pod validator-4, container node: CreateContainerConfigError: secret "x" not found`},
		"a crashing container shows its own message": {container(crashed), "pod validator-4, container node: CrashLoopBackOff: key of another chain"},
		"an init container counts": {pod(func(s *corev1.PodStatus) {
			s.InitContainerStatuses = []corev1.ContainerStatus{waiting("ErrImageNeverPull", "no")}
		}), "pod validator-4, container node: ErrImageNeverPull: no"},
		"a pod that no node takes": {pod(func(s *corev1.PodStatus) {
			s.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/1 nodes"}}
		}), "pod validator-4 cannot be scheduled: 0/1 nodes"},
		"a scheduled pod has none": {pod(func(s *corev1.PodStatus) {
			s.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}}
		}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, workload.StartupProblem(c.pod))
		})
	}
}

func TestOutlook(t *testing.T) {
	t.Parallel()
	waiting := func(reason, message string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: "node", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}
	}
	ended := func(c corev1.ContainerStatus, reason, message string) corev1.ContainerStatus {
		c.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Reason: reason, Message: message, ExitCode: 1}
		return c
	}
	const noCommand = `failed to create containerd task: OCI runtime create failed: exec: "nodee": executable file not found in $PATH`
	for name, c := range map[string]struct {
		container corev1.ContainerStatus
		want      workload.Persistence
	}{
		"an image that isn't there":                        {waiting("ErrImagePull", "x: not found"), workload.ProblemPermanent},
		"an image that one may not see":                    {waiting("ErrImagePull", "pull access denied, repository does not exist or may require authorization"), workload.ProblemPermanent},
		"a back-off that says why":                         {waiting("ImagePullBackOff", `Back-off pulling image "x": ErrImagePull: x: not found`), workload.ProblemPermanent},
		"a back-off that says nothing":                     {waiting("ImagePullBackOff", `Back-off pulling image "x"`), workload.ProblemUnknown},
		"a registry that is away":                          {waiting("RegistryUnavailable", "image pull failed"), workload.ProblemTemporary},
		"a registry that doesn't answer":                   {waiting("ErrImagePull", "dial tcp 10.0.0.1:443: i/o timeout"), workload.ProblemTemporary},
		"a registry that limits":                           {waiting("ImagePullBackOff", `Back-off pulling image "x": ErrImagePull: toomanyrequests: You have reached your pull rate limit`), workload.ProblemTemporary},
		"a registry that is overloaded":                    {waiting("ErrImagePull", "unexpected status from HEAD request to x: 503 Service Unavailable"), workload.ProblemTemporary},
		"an image name that can't be":                      {waiting("InvalidImageName", "bad"), workload.ProblemPermanent},
		"a signature that is wrong":                        {waiting("SignatureValidationFailed", "bad"), workload.ProblemPermanent},
		"a Secret that is missing":                         {waiting("CreateContainerConfigError", `secret "x" not found`), workload.ProblemPermanent},
		"a container that is made slowly":                  {waiting("CreateContainerError", "context deadline exceeded"), workload.ProblemTemporary},
		"a name that a slow attempt still has":             {waiting("CreateContainerError", `failed to reserve container name "x": name "x" is reserved for "y"`), workload.ProblemTemporary},
		"a command that isn't there":                       {waiting("RunContainerError", noCommand), workload.ProblemPermanent},
		"a command that still isn't there":                 {ended(waiting("CrashLoopBackOff", "back-off"), "StartError", noCommand), workload.ProblemPermanent},
		"a command that isn't there, between two tries":    {corev1.ContainerStatus{Name: "node", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "StartError", Message: noCommand}}}, workload.ProblemPermanent},
		"a program that fails":                             {ended(waiting("CrashLoopBackOff", "back-off"), "Error", "no genesis yet"), workload.ProblemTemporary},
		"a program that needs more memory than it may use": {ended(waiting("CrashLoopBackOff", "back-off"), "OOMKilled", ""), workload.ProblemTemporary},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := workload.Diagnose(&corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{c.container}}})
			require.NotEmpty(t, d.Text)
			require.Equal(t, c.want, d.Persistence, d.Text)
		})
	}
}

func TestAStatefulSetMayBeginAboveZero(t *testing.T) {
	t.Parallel()
	three := int32(3)
	u := workload.NodeStatesOf(order("validator"), &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &three, Ordinals: &appsv1.StatefulSetOrdinals{Start: 1}}})
	require.Equal(t, roster.Ordinals{1, 2, 3}, u.ExpectedValidators())
	w, err := u.Layout.ValidatorsForCount(4)
	require.NoError(t, err)
	require.Equal(t, roster.Ordinals{1, 2, 3, 4}, w)
	require.Equal(t, w, u.ValidatorsAfterScaling(w))
	require.Equal(t, 3, u.Layout.ValidatorCountForReplicas(3))
	require.Equal(t, roster.Ordinals{1, 2, 3, 4}, u.ValidatorsAfterScaling(roster.Ordinals{1, 4}), "one StatefulSet can't leave out an ordinal")
}
