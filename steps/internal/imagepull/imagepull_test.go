package imagepull

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

const (
	cached = "{name: node, image: 'chain:v1', imagePullPolicy: IfNotPresent}"
	always = "{name: node, image: 'chain:v1', imagePullPolicy: Always}"
	proxy  = "{name: proxy, image: 'proxy:v1', imagePullPolicy: Always}"
)

func spec(t *testing.T, containers string) (spec corev1.PodSpec) {
	t.Helper()
	require.NoError(t, yaml.UnmarshalStrict([]byte("{containers: "+containers+"}"), &spec))
	return spec
}

func open(t *testing.T, f *steptest.Fake) (*step.Session, *workload.NodeStates) {
	t.Helper()
	s := f.Session(t)
	u, err := s.Workload.List(t.Context())
	require.NoError(t, err)
	return s, u
}

func requireNoPods(t *testing.T, f *steptest.Fake) {
	t.Helper()
	left, err := f.Kube.CoreV1().Pods(f.Network.Namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	require.Empty(t, left.Items)
}

func TestAPodPullsOnlyWhatTheKubeletWouldPull(t *testing.T) {
	t.Parallel()
	const newImage = "[{name: node, image: 'chain:v2', imagePullPolicy: IfNotPresent}]"
	for name, c := range map[string]struct {
		own, pod, next string // the pod is its own revision by default, and so is the next pod
		dryRun, down   bool
		want           []string
	}{
		"a cached image":                   {own: "[" + cached + "]"},
		"a new template with that image":   {own: "[" + cached + "]", next: "[" + cached + "], hostname: a"},
		"a new image":                      {own: "[" + cached + "]", next: newImage, want: []string{"chain:v2 IfNotPresent []"}},
		"a new image in a dry run":         {own: "[" + cached + "]", next: newImage, dryRun: true},
		"an unchanged template":            {own: "[" + always + "], imagePullSecrets: [{name: a}]", want: []string{"chain:v1 Always [{a}]"}},
		"an unchanged template in dry run": {own: "[" + always + "]", dryRun: true, want: []string{"chain:v1 Always []"}},
		"a node that is down":              {own: "[" + always + "]", down: true},
		"a new policy":                     {own: "[" + cached + "]", next: "[" + always + "]", want: []string{"chain:v1 Always []"}},
		"an init container": {
			own: "[" + cached + "]", next: "[" + cached + "], initContainers: [" + proxy + "]", want: []string{"proxy:v1 Always []"},
		},
		"a policy that admission sets": {own: "[" + cached + "]", pod: "[" + always + "]", want: []string{"chain:v1 IfNotPresent []"}},
		"an injected sidecar": {
			own: "[" + cached + "]", pod: "[" + cached + "," + proxy + "], imagePullSecrets: [{name: mesh}]", want: []string{"proxy:v1 Always [{mesh}]"},
		},
		"other credentials": {
			own: "[" + cached + "]", next: "[" + cached + "], imagePullSecrets: [{name: b}]", want: []string{"chain:v1 IfNotPresent [{b}]"},
		},
		"a rollback with its own credentials": {
			own: "[" + always + "], imagePullSecrets: [{name: a}]", next: "[" + always + "], imagePullSecrets: [{name: b}]",
			want: []string{"chain:v1 Always [{b}]", "chain:v1 Always [{a}]"},
		},
		"a removed sidecar, which only a rollback needs": {
			own: "[" + cached + "," + proxy + "]", next: "[" + cached + "]", want: []string{"proxy:v1 Always []"},
		},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SetPodSpec(t, spec(t, c.own))
			restarts := []restartcheck.Restart{{Ordinal: 0, Revision: steptest.Revision}, {Ordinal: 1, Revision: steptest.Revision}}
			for o := range restarts {
				if c.pod != "" {
					f.Validators[o].Pod.Spec = spec(t, c.pod+", nodeName: worker")
				}
				if c.next != "" {
					restarts[o].Revision, restarts[o].RollbackRevision = "next", steptest.Revision
				}
				if c.down {
					f.Validators[o].Crash()
				}
			}
			if c.next != "" {
				f.AddRevision(t, "next", spec(t, c.next))
			}
			var pulled []string
			f.FakeImagePulls(func(p *corev1.Pod, container corev1.Container) string {
				pulled = append(pulled, fmt.Sprintf("%s %s %v", container.Image, container.ImagePullPolicy, p.Spec.ImagePullSecrets))
				return ""
			})
			s, u := open(t, f)
			s.Common.DryRun = c.dryRun

			result, err := Pull(t.Context(), s, u, restarts, AllImages, time.Minute)
			require.NoError(t, err)
			require.Equal(t, Result{Waited: len(c.want) > 0}, result)
			require.Equal(t, c.want, pulled)
			requireNoPods(t, f)
		})
	}
}

func TestWhatAFailedPullIsBlamedOn(t *testing.T) {
	t.Parallel()
	const refused = "dial tcp: connection refused"
	for name, c := range map[string]struct {
		next, failing, message string
		want                   Failure
		advice                 string
	}{
		"an outage": {next: "[" + always + "], hostname: a", failing: "chain:v1", message: refused, advice: "registry docker.io responds"},
		"a new image": {
			next: "[{name: node, image: 'r.example/chain:v2'}]", failing: "r.example/chain:v2", message: "not found",
			want: Failure{CausedByTemplate: true}, advice: "registry r.example responds",
		},
		"the previous image": {
			next: "[{name: node, image: 'chain:v2'}]", failing: "chain:v1", message: "not found", want: Failure{OnlyForRollback: true}, advice: "roll --outdated --no-rollback",
		},
		"a registry that hangs": {next: "[" + always + "]", failing: "chain:v1", message: steptest.PullHangs, advice: "has not ended within 1m0s"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SetPodSpec(t, spec(t, "["+always+"]"))
			f.AddRevision(t, "next", spec(t, c.next))
			f.FakeImagePulls(func(_ *corev1.Pod, container corev1.Container) string {
				return map[string]string{c.failing: c.message}[container.Image]
			})
			s, u := open(t, f)

			result, err := Pull(t.Context(), s, u, []restartcheck.Restart{{Revision: "next", RollbackRevision: steptest.Revision}}, AllImages, time.Minute)
			require.NoError(t, err)
			require.NotNil(t, result.Failure)
			c.want.Image, c.want.Cause = c.failing, result.Failure.Cause
			require.Equal(t, c.want, *result.Failure)
			require.ErrorContains(t, result.Failure.RestartError(u), c.advice)
			requireNoPods(t, f)
		})
	}
}

func TestADryRunLeavesThePodOfARun(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "and warns", func(t *testing.T, f *steptest.Fake) {
		f.SetPodSpec(t, spec(t, "["+always+"]"))
		require.NoError(t, f.Kube.Tracker().Add(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: f.Network.Namespace, Name: "validator-0-pull"}}))
		s, u := open(t, f)
		s.Common.DryRun = true

		result, err := Pull(t.Context(), s, u, []restartcheck.Restart{{Revision: steptest.Revision}}, AlwaysPulled, time.Minute)
		require.NoError(t, err)
		require.Len(t, result.Warnings, 1)
		_, err = f.Kube.CoreV1().Pods(f.Network.Namespace).Get(t.Context(), "validator-0-pull", metav1.GetOptions{})
		require.NoError(t, err)
	})
}

func TestTheImagesOfAnUpgradeArePulledWithoutTheLock(t *testing.T) {
	t.Parallel()
	for failing, want := range map[string]fault.Code{"none": fault.OK, "chain:v2": fault.Config, "proxy:v1": fault.Config} {
		steptest.Run(t, failing, func(t *testing.T, f *steptest.Fake) {
			f.SetPodSpec(t, spec(t, "["+cached+","+proxy+"]"))
			for _, v := range f.Validators {
				v.MakeUnready() // as on a halted chain
			}
			f.Validators[2].Pod.Spec.NodeName = "other"
			var pulled []string
			f.FakeImagePulls(func(p *corev1.Pod, c corev1.Container) string {
				require.Subset(t, p.Labels, map[string]string{"app.kubernetes.io/name": "rollcall", "team": "a"})
				pulled = append(pulled, c.Image+" on "+p.Spec.NodeName)
				return map[string]string{failing: "not found"}[c.Image]
			})
			s, u := open(t, f)
			s.LockHold, s.Common.HelperPods = nil, `{"labels": {"team": "a"}}`

			err := PullForHaltedRestart(t.Context(), s, u, u.ExpectedValidators(), "chain:v2", time.Minute)
			require.Equal(t, want, fault.CodeOf(err), err)
			require.Equal(t, []string{"chain:v2 on worker", "proxy:v1 on worker", "chain:v2 on other", "proxy:v1 on other"}, pulled)
			requireNoPods(t, f)
		})
	}
}
