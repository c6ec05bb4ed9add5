package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/argoproj/argo-workflows/v3/pkg/apis/workflow"
	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// An Argo controller selects its Workflows by instanceLabel, and sets phaseLabel on those that it has picked
// up.
const (
	instanceLabel = workflow.WorkflowFullName + "/controller-instanceid"
	phaseLabel    = workflow.WorkflowFullName + "/phase"
)

// instanceSearchLimit is how many Workflows are searched for the controller's instance ID.
const instanceSearchLimit = 500

// instance returns the instance ID of the Argo controller that serves the namespace. It uses the template's
// label, or else that of the newest Workflow that a controller has picked up. A default installation has no
// ID.
func (c *Workflows) instance(ctx context.Context, t *wfv1.WorkflowTemplate) string {
	if id := t.Labels[instanceLabel]; id != "" {
		return id
	}
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	taken, err := c.labels.List(ctx, metav1.ListOptions{LabelSelector: phaseLabel, Limit: instanceSearchLimit})
	if err != nil || len(taken.Items) == 0 {
		return ""
	}
	return slices.MaxFunc(taken.Items, func(a, b metav1.PartialObjectMetadata) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	}).Labels[instanceLabel]
}

// NoControllerError is a Workflow that no controller has picked up.
type NoControllerError struct {
	Run      Run
	Instance string // the instance ID that the Workflow specifies
}

func (e *NoControllerError) Error() string {
	return fmt.Sprintf("no Argo controller has picked up workflow %s/%s", e.Run.Namespace, e.Run.Name)
}

// explain returns the error with its usual causes. consequence describes what happened to the Workflow.
func (e *NoControllerError) explain(consequence remedy.Advice) error {
	instance := "requires an instance ID"
	if e.Instance != "" {
		instance = fmt.Sprintf("has another instance ID than %q", e.Instance)
	}
	return fault.New(fault.Config, "%w%s", e, consequence).
		Because("the controller is not running, does not watch namespace %s, or %s", e.Run.Namespace, instance).
		Hint("check it with %s; pass its instance ID with --instanceid, or ROLLCALL_INSTANCE_ID for reconcile", remedy.Kubectl("get pods -A -l app=workflow-controller"))
}

// NoController reports whether err wraps a NoControllerError.
func NoController(err error) bool { return errors.As(err, new(*NoControllerError)) }

const (
	// startPoll is short because a controller normally picks up a Workflow immediately.
	startPoll = 200 * time.Millisecond
	// startNotice is how long AwaitStart waits before it reports the delay.
	startNotice = 10 * time.Second
)

// AwaitStart waits until a controller has picked up a Workflow.
func (c *Workflows) AwaitStart(ctx context.Context, run Run, watch Watch) error {
	if watch.StartTimeout == 0 {
		return nil
	}
	start, reported := time.Now(), false
	return retry.Do(ctx, retry.NewConstant(startPoll), func(ctx context.Context) error {
		w, err := c.get(ctx, run.Name)
		switch {
		case apierrors.IsNotFound(err):
			return run.deleted()
		case err != nil:
			return retry.RetryableError(err)
		case w.Status.Phase != wfv1.WorkflowUnknown:
			return nil
		}
		pending := &NoControllerError{run, w.Labels[instanceLabel]}
		if time.Since(start) > startNotice && !reported {
			reported = true
			watch.waiting(pending.Error())
		}
		switch {
		case time.Since(start) <= watch.StartTimeout:
			return retry.RetryableError(pending)
		case watch.Withdraw:
			return c.withdraw(ctx, w, pending)
		}
		return pending.explain(remedy.None)
	})
}

// withdraw deletes a Workflow, unless it has changed since it was read.
func (c *Workflows) withdraw(ctx context.Context, w *wfv1.Workflow, pending *NoControllerError) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	err := c.workflows.Delete(ctx, w.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &w.UID, ResourceVersion: &w.ResourceVersion}})
	switch {
	case apierrors.IsConflict(err): // a controller may just have picked it up
		return retry.RetryableError(err)
	case err != nil && !apierrors.IsNotFound(err):
		return pending.explain(remedy.New("; it may still start unless you run %s", remedy.Kubectl("delete workflow %s", w.Name).In(c.namespace)))
	}
	return pending.explain(remedy.Text("; it was deleted and nothing was changed"))
}
