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
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The labels by which Argo's controllers know their workflows, and which they give to
// those that they have taken.
const (
	instanceLabel = workflow.WorkflowFullName + "/controller-instanceid"
	phaseLabel    = workflow.WorkflowFullName + "/phase"
)

// enoughTaken is how many workflows are looked through for the controller's label.
const enoughTaken = 500

// instance finds the instance id of the controller that serves the namespace: the
// template's label or, without one, that of the newest workflow that a controller took.
// Where neither tells, it is empty, as a stock controller's is.
func (c *Client) instance(ctx context.Context, t *wfv1.WorkflowTemplate) string {
	if id := t.Labels[instanceLabel]; id != "" {
		return id
	}
	ctx, cancel := bounded(ctx)
	defer cancel()
	taken, err := c.labels.List(ctx, metav1.ListOptions{LabelSelector: phaseLabel, Limit: enoughTaken})
	if err != nil || len(taken.Items) == 0 {
		return ""
	}
	return slices.MaxFunc(taken.Items, func(a, b metav1.PartialObjectMetadata) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	}).Labels[instanceLabel]
}

// UntakenError is a workflow that no controller has taken.
type UntakenError struct {
	Namespace, Name string
	Instance        string // that the workflow asks for
}

// Error names the usual reasons.
func (e *UntakenError) Error() string {
	other := "it serves an instance id of its own"
	if e.Instance != "" {
		other = fmt.Sprintf("its instance id isn't %q", e.Instance)
	}
	return fmt.Sprintf("no controller takes workflow %s/%s: Argo's controller doesn't run, doesn't watch namespace %s, or %s",
		e.Namespace, e.Name, e.Namespace, other)
}

// takenPause is how often a new workflow is looked at: a controller takes it at once.
const takenPause = 200 * time.Millisecond

// Taken waits until a controller has taken a workflow. The error has an UntakenError when
// none does within limit.
func (c *Client) Taken(ctx context.Context, name string, limit time.Duration) error {
	start := time.Now()
	return retry.Do(ctx, retry.NewConstant(takenPause), func(ctx context.Context) error {
		w, err := c.get(ctx, name)
		switch {
		case apierrors.IsNotFound(err):
			return nil // Follow tells
		case err != nil:
			return retry.RetryableError(err)
		case w.Status.Phase != wfv1.WorkflowUnknown:
			return nil
		}
		untaken := &UntakenError{c.namespace, name, w.Labels[instanceLabel]}
		if time.Since(start) > limit {
			return fault.New(fault.Config, "%w", untaken).
				Hint("kubectl get pods -A -l app=workflow-controller shows the controller; kubectl rollcall takes its instance id by --instanceid, the steps by ROLLCALL_INSTANCE_ID")
		}
		return retry.RetryableError(untaken)
	})
}

// Withdraw deletes a workflow that no controller has taken, so that none runs it long
// after it was wanted. It returns false when one has taken it by now.
func (c *Client) Withdraw(ctx context.Context, name string) (withdrawn bool, err error) {
	w, err := c.get(ctx, name)
	if err != nil || w.Status.Phase != wfv1.WorkflowUnknown {
		return apierrors.IsNotFound(err), err
	}
	ctx, cancel := bounded(ctx)
	defer cancel()
	err = c.workflows.Delete(ctx, name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &w.UID, ResourceVersion: ptr.To(w.ResourceVersion)}})
	if apierrors.IsConflict(err) {
		return false, nil
	}
	return err == nil, err
}

// Untaken reports whether err is about a workflow that no controller takes.
func Untaken(err error) bool { return errors.As(err, new(*UntakenError)) }
