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

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Argo's labels on a Workflow. A controller handles only the Workflows whose instanceLabel has its own instance ID. It
// sets phaseLabel on a Workflow when it picks that Workflow up.
const (
	instanceLabel = workflow.WorkflowFullName + "/controller-instanceid"
	phaseLabel    = workflow.WorkflowFullName + "/phase"
)

// instanceSearchLimit is how many Workflows are searched for the controller's instance ID.
const instanceSearchLimit = 500

// detectInstanceID returns the instance ID of the Argo controller that serves the namespace. It uses the template's label, or else the label
// of the newest Workflow that a controller has picked up. A default Argo installation has no ID.
func (w *Workflows) detectInstanceID(ctx context.Context, template *wfv1.WorkflowTemplate) string {
	if id := template.Labels[instanceLabel]; id != "" {
		return id
	}
	ctx, cancel := w.withRequestTimeout(ctx)
	defer cancel()
	pickedUp, err := w.workflowMetadata.List(ctx, metav1.ListOptions{LabelSelector: phaseLabel, Limit: instanceSearchLimit})
	if err != nil || len(pickedUp.Items) == 0 {
		return ""
	}
	return slices.MaxFunc(pickedUp.Items, func(a, b metav1.PartialObjectMetadata) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	}).Labels[instanceLabel]
}

// NoControllerError reports that no Argo controller has picked up a Workflow.
type NoControllerError struct {
	Run        Run
	InstanceID string // the instance ID that the Workflow specifies
}

func (e *NoControllerError) Error() string {
	return fmt.Sprintf("no Argo controller has picked up workflow %s/%s", e.Run.Namespace, e.Run.Name)
}

// explain returns the error with its usual causes. consequence describes what happened to the Workflow.
func (e *NoControllerError) explain(consequence remedy.Advice) error {
	instanceProblem := "requires an instance ID"
	if e.InstanceID != "" {
		instanceProblem = fmt.Sprintf("has another instance ID than %q", e.InstanceID)
	}
	return fault.New(fault.Config, "%w%s", e, consequence).
		Because("the controller is not running, does not watch namespace %s, or %s", e.Run.Namespace, instanceProblem).
		WithAdvice("check it with %s; pass its instance ID with --instanceid, or ROLLCALL_INSTANCE_ID for reconcile",
			remedy.Kubectl("get pods -A -l app=workflow-controller"))
}

// IsNoController reports whether err wraps a NoControllerError.
func IsNoController(err error) bool { return errors.As(err, new(*NoControllerError)) }

const (
	// startPollInterval is short, because a controller normally picks up a Workflow immediately.
	startPollInterval = 200 * time.Millisecond
	// startNoticeDelay is how long AwaitStart waits before it reports the delay.
	startNoticeDelay = 10 * time.Second
)

// AwaitStart waits until a controller has picked up a Workflow, for at most options.StartTimeout. If that timeout is
// zero, it does not wait.
func (w *Workflows) AwaitStart(ctx context.Context, run Run, options FollowOptions) error {
	if options.StartTimeout == 0 {
		return nil
	}
	start, reported := time.Now(), false
	return backoff.Retry(ctx, retry.NewConstant(startPollInterval), func(ctx context.Context) error {
		wf, err := w.get(ctx, run.Name)
		switch {
		case apierrors.IsNotFound(err):
			return run.deletedError()
		case err != nil:
			return retry.RetryableError(err)
		case wf.Status.Phase != wfv1.WorkflowUnknown:
			return nil
		}
		noController := &NoControllerError{run, wf.Labels[instanceLabel]}
		if time.Since(start) > startNoticeDelay && !reported {
			reported = true
			options.notifyWaiting(noController.Error())
		}
		switch {
		case time.Since(start) <= options.StartTimeout:
			return retry.RetryableError(noController)
		case options.DeleteIfNotStarted:
			return w.deleteUnstarted(ctx, wf, noController)
		}
		return noController.explain(remedy.None)
	})
}

// deleteUnstarted deletes a Workflow that no controller has picked up, unless the Workflow has changed since it was read.
func (w *Workflows) deleteUnstarted(ctx context.Context, wf *wfv1.Workflow, noController *NoControllerError) error {
	ctx, cancel := w.withRequestTimeout(ctx)
	defer cancel()
	err := w.workflows.Delete(ctx, wf.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &wf.UID, ResourceVersion: &wf.ResourceVersion}})
	switch {
	case apierrors.IsConflict(err): // a controller may just have picked it up
		return retry.RetryableError(err)
	case err != nil && !apierrors.IsNotFound(err):
		return noController.explain(remedy.New("; it may still start unless you run %s",
			remedy.Kubectl("delete workflow %s", wf.Name).InNamespace(w.namespace)))
	}
	return noController.explain(remedy.Text("; it was deleted and nothing was changed"))
}
