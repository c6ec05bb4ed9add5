//go:build integration

package runs_test

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/argoproj/argo-workflows/v3/pkg/client/clientset/versioned"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/runs"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// site is an API server that knows Argo's resources; nobody runs the workflows.
type site struct {
	kubetest.Site
	argo versioned.Interface
	*runs.Workflows
}

func newSite(t *testing.T, opts ...kubetest.Option) *site {
	t.Helper()
	s := &site{Site: kubetest.NewSite(t, opts...)}
	s.argo = versioned.NewForConfigOrDie(s.Config())
	var err error
	s.Workflows, err = runs.NewWorkflows(s.Config(), s.NS)
	require.NoError(t, err)
	return s
}

// define makes Argo's two resources known, without their schemas.
func (s *site) define(t *testing.T) {
	t.Helper()
	crds := dynamic.NewForConfigOrDie(s.Config()).Resource(schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"})
	for kind, plural := range map[string]string{"Workflow": "workflows", "WorkflowTemplate": "workflowtemplates"} {
		_, err := crds.Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": map[string]any{"name": plural + ".argoproj.io"},
			"spec": map[string]any{
				"group": "argoproj.io", "scope": "Namespaced", "names": map[string]any{"kind": kind, "plural": plural},
				"versions": []any{map[string]any{"name": "v1alpha1", "served": true, "storage": true,
					"schema": map[string]any{"openAPIV3Schema": map[string]any{"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}},
			},
		}}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	template := &wfv1.WorkflowTemplate{ObjectMeta: metav1.ObjectMeta{Name: "repair"}}
	require.Eventually(t, func() bool {
		_, err := s.argo.ArgoprojV1alpha1().WorkflowTemplates(s.NS).Create(t.Context(), template, metav1.CreateOptions{})
		return err == nil
	}, time.Minute, 50*time.Millisecond, "the resources are served")
}

func (s *site) end(t *testing.T, name string, phase wfv1.WorkflowPhase, message string) {
	t.Helper()
	w, err := s.argo.ArgoprojV1alpha1().Workflows(s.NS).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	w.Status.Phase, w.Status.Message, w.Status.FinishedAt = phase, message, metav1.Now()
	_, err = s.argo.ArgoprojV1alpha1().Workflows(s.NS).Update(t.Context(), w, metav1.UpdateOptions{})
	require.NoError(t, err)
}

// One server serves all of it: it is stopped in between.
func TestRuns(t *testing.T) {
	s := newSite(t, kubetest.Dedicated())
	r := runs.Request{Name: "repair-demo-7", Template: "repair", Network: "demo", Parameters: map[string]string{"validators": "5"}}

	t.Run("without Argo it says so", func(t *testing.T) {
		_, err := s.Submit(t.Context(), r)
		require.ErrorIs(t, err, runs.ErrNoArgo)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	})
	s.define(t)

	t.Run("a parameter that the template would ignore is refused", func(t *testing.T) {
		_, err := s.Submit(t.Context(), runs.Request{Name: "old", Template: "repair", RequiredParameters: []string{"noRollback"}})
		require.ErrorContains(t, err, "does not support parameter noRollback")
		require.NotErrorIs(t, err, runs.ErrNoArgo)
	})

	t.Run("of many with one name one is fresh", func(t *testing.T) {
		const many = 8
		var wg sync.WaitGroup
		submitted := make([]runs.Run, many)
		for i := range many {
			wg.Go(func() {
				var err error
				if submitted[i], err = s.Submit(t.Context(), r); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		count := 0
		for i := range many {
			require.Equal(t, "repair-demo-7", submitted[i].Name)
			if !submitted[i].AlreadyExisted {
				count++
			}
		}
		require.Equal(t, 1, count)
		w, err := s.argo.ArgoprojV1alpha1().Workflows(s.NS).Get(t.Context(), "repair-demo-7", metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, "repair", w.Spec.WorkflowTemplateRef.Name)
		require.Equal(t, "demo", w.Labels[runs.NetworkLabel])
		require.Equal(t, "demo", w.Spec.Arguments.GetParameterByName("network").Value.String())
		require.Equal(t, "5", w.Spec.Arguments.GetParameterByName("validators").Value.String())
	})

	t.Run("following outlives the API server", func(t *testing.T) {
		seen := make(chan string, 16)
		type answer struct {
			runs.Outcome
			err error
		}
		done := make(chan answer, 1)
		go func() {
			o, err := s.Follow(t.Context(), runs.Run{Name: "repair-demo-7"}, runs.FollowOptions{OnPhaseChange: func(phase, _ string) { seen <- phase }})
			done <- answer{o, err}
		}()
		<-seen // it follows
		s.RestartServer(t)
		s.end(t, "repair-demo-7", wfv1.WorkflowFailed, "run: Error (exit code 3): busy")
		got := <-done
		require.NoError(t, got.err)
		require.False(t, got.Succeeded)
		require.True(t, got.IsLockBusy())
	})

	t.Run("one that has ended gets a successor", func(t *testing.T) {
		run, err := s.Submit(t.Context(), r)
		require.NoError(t, err)
		require.False(t, run.AlreadyExisted)
		require.Equal(t, "repair-demo-7-2", run.Name)
		s.end(t, run.Name, wfv1.WorkflowSucceeded, "")
		o, err := s.Follow(t.Context(), run, runs.FollowOptions{})
		require.NoError(t, err)
		require.True(t, o.Succeeded)
	})

	t.Run("one that was deleted is told", func(t *testing.T) {
		require.NoError(t, s.argo.ArgoprojV1alpha1().Workflows(s.NS).Delete(t.Context(), "repair-demo-7-2", metav1.DeleteOptions{}))
		_, err := s.Follow(t.Context(), runs.Run{Name: "repair-demo-7-2"}, runs.FollowOptions{})
		require.ErrorContains(t, err, "was deleted before it ended")
		require.Equal(t, fault.Transient, fault.CodeOf(err))
	})

	t.Run("one that no controller takes is told, and withdrawn", func(t *testing.T) {
		none := ""
		run, err := s.Submit(t.Context(), runs.Request{Name: "plan-1", Template: "repair", Network: "demo", InstanceID: &none})
		require.NoError(t, err)
		_, err = s.Follow(t.Context(), run, runs.FollowOptions{StartTimeout: time.Nanosecond})
		require.True(t, runs.IsNoController(err), "%v", err)
		require.ErrorContains(t, err, "no Argo controller has picked up workflow "+s.NS+"/plan-1")
		_, err = s.Follow(t.Context(), run, runs.FollowOptions{StartTimeout: time.Nanosecond, DeleteIfNotStarted: true})
		require.True(t, runs.IsNoController(err), "the first Follow has left the workflow: %v", err)
		require.Equal(t, fault.Config, fault.CodeOf(err))
		_, err = s.argo.ArgoprojV1alpha1().Workflows(s.NS).Get(t.Context(), run.Name, metav1.GetOptions{})
		require.True(t, apierrors.IsNotFound(err), "%v", err)
	})

	t.Run("the controller's instance id is that of the workflow it took last, or the template's", func(t *testing.T) {
		const instance, phase = "workflows.argoproj.io/controller-instanceid", "workflows.argoproj.io/phase"
		submit := func(name string) string {
			_, err := s.Submit(t.Context(), runs.Request{Name: name, Template: "repair", Network: strings.Repeat("n", 100)})
			require.NoError(t, err)
			w, err := s.argo.ArgoprojV1alpha1().Workflows(s.NS).Get(t.Context(), name, metav1.GetOptions{})
			require.NoError(t, err)
			return w.Labels[instance]
		}
		require.Empty(t, submit("first"))
		taken := &wfv1.Workflow{ObjectMeta: metav1.ObjectMeta{Name: "by-hand", Labels: map[string]string{instance: "team-a", phase: "Running"}}, Status: wfv1.WorkflowStatus{Phase: wfv1.WorkflowRunning}}
		_, err := s.argo.ArgoprojV1alpha1().Workflows(s.NS).Create(t.Context(), taken, metav1.CreateOptions{})
		require.NoError(t, err)
		require.Equal(t, "team-a", submit("second"))
		finish := func(phase, _ string) {
			if phase == string(wfv1.WorkflowRunning) {
				s.end(t, "by-hand", wfv1.WorkflowSucceeded, "")
			}
		}
		o, err := s.Follow(t.Context(), runs.Run{Name: "by-hand"}, runs.FollowOptions{StartTimeout: time.Nanosecond, DeleteIfNotStarted: true, OnPhaseChange: finish})
		require.NoError(t, err, "a running workflow is not withdrawn")
		require.True(t, o.Succeeded)
		template, err := s.argo.ArgoprojV1alpha1().WorkflowTemplates(s.NS).Get(t.Context(), "repair", metav1.GetOptions{})
		require.NoError(t, err)
		template.Labels = map[string]string{instance: "team-b"}
		_, err = s.argo.ArgoprojV1alpha1().WorkflowTemplates(s.NS).Update(t.Context(), template, metav1.UpdateOptions{})
		require.NoError(t, err)
		require.Equal(t, "team-b", submit("third"))
	})
}
