// Package runs submits operations, such as a scale-up, to a cluster and follows them until they end. One execution of an operation is called a
// run, and is either an Argo Workflow or a Job.
//
// Following a run survives a closed watch and an outage of the API server. A successful submission does not guarantee that the run starts or
// succeeds: Follow returns its Outcome.
package runs

import (
	"context"
	"time"

	batchv1 "k8s.io/api/batch/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Runner runs operations in one namespace. Workflows and Jobs implement it.
type Runner interface {
	// Submit creates the run of a request.
	Submit(ctx context.Context, r Request) (Run, error)
	// Follow waits until a run has ended. An error means that it has not ended, or never started.
	Follow(ctx context.Context, r Run, options FollowOptions) (Outcome, error)
}

// Request describes a run.
type Request struct {
	// Name of the run. It is shortened if necessary.
	Name string
	// Template is the name of the WorkflowTemplate, or of the suspended CronJob that serves as the template of a Job.
	Template   string
	Network    string
	Parameters map[string]string // the operation's parameters, other than "network", which is set from Network
	// RequiredParameters are the parameters that the run must not ignore. Submit fails if the installed template is known to lack one of them.
	RequiredParameters []string
	// InstanceID is the instance ID of the Argo controller; nil to detect it.
	InstanceID *string
}

// The kinds of runs.
const (
	workflowKind = "workflow"
	jobKind      = "job"
)

// Run identifies a Workflow or a Job.
type Run struct {
	Kind, Namespace, Name string
	// UID is the UID of the Workflow or Job. The network's lock and the ValidatorNetwork's status identify the run by this UID.
	UID string
	// AlreadyExisted is true if another client has already submitted the same request.
	AlreadyExisted bool
}

// String returns the kind and the name, such as "job roll-x7k2p".
func (r Run) String() string { return r.Kind + " " + r.Name }

// Ref returns the run in kubectl's notation, such as "job/roll-x7k2p", which Find accepts.
func (r Run) Ref() string { return r.Kind + "/" + r.Name }

// PodSelector returns the label selector of the run's pods.
func (r Run) PodSelector() string {
	if r.Kind == jobKind {
		return batchv1.JobNameLabel + "=" + r.Name
	}
	return "workflows.argoproj.io/workflow=" + r.Name
}

// InspectCommand returns the command with which a user can inspect the run.
func (r Run) InspectCommand() remedy.Advice {
	if r.Kind == jobKind {
		return remedy.Kubectl("logs -f job/%s", r.Name).InNamespace(r.Namespace).Advice()
	}
	return remedy.New("argo get -n %s %s", r.Namespace, r.Name)
}

func (r Run) deletedError() error {
	return fault.New(fault.Transient, "%s %s/%s was deleted before it ended", r.Kind, r.Namespace, r.Name).WithAdvice("%s", remedy.RunOperationAgain)
}

// followTimeoutError is the error of a Follow whose context ended while the API server was failing.
func (r Run) followTimeoutError(ctx context.Context, lastErr error) error {
	return fault.New(fault.TimedOut, "cannot follow %s: %w; last error: %w", r, context.Cause(ctx), lastErr)
}

// FollowOptions configures Follow. All fields are optional.
type FollowOptions struct {
	// OnWaiting is called once for each reason why the run or one of its pods has not started.
	OnWaiting func(reason string)
	// OnPhaseChange is called with a Workflow's phase and progress, once at the start and then whenever the phase changes.
	OnPhaseChange func(phase, progress string)
	// StartTimeout bounds the wait for a controller to pick up a Workflow. After it, Follow returns
	// a NoControllerError.
	StartTimeout time.Duration
	// DeleteIfNotStarted makes Follow delete a run that does not start, so that it cannot start unexpectedly much
	// later. That applies to a Workflow that no controller has picked up within StartTimeout, and to a Job whose pod is
	// rejected.
	DeleteIfNotStarted bool
}

func (o FollowOptions) notifyWaiting(reason string) {
	if o.OnWaiting != nil {
		o.OnWaiting(reason)
	}
}

// followInterval is the interval between polls of a Job, and between watches of a Workflow.
const followInterval = time.Second

// unsupportedParameterError is the error for a parameter that an outdated template would ignore.
func unsupportedParameterError(kind, namespace, template, parameter string) error {
	return fault.New(fault.Config, "%s %s/%s does not support parameter %s", kind, namespace, template, parameter).
		WithAdvice("apply the manifests of this Rollcall version to the namespace")
}
