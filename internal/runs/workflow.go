package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/argoproj/argo-workflows/v3/pkg/apis/workflow"
	wfv1 "github.com/argoproj/argo-workflows/v3/pkg/apis/workflow/v1alpha1"
	"github.com/argoproj/argo-workflows/v3/pkg/client/clientset/versioned"
	wfclient "github.com/argoproj/argo-workflows/v3/pkg/client/clientset/versioned/typed/workflow/v1alpha1"
	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// NetworkLabel is the label with the name of a Workflow's ValidatorNetwork, shortened by ShortenName.
const NetworkLabel = "rollcall.dev/network"

// ErrNoArgo is wrapped by Submit if the cluster has no Argo or the namespace lacks the template.
var ErrNoArgo = errors.New("no such workflow template")

// ErrNamesUsedUp is wrapped by Submit if finished Workflows have taken every name for a request.
var ErrNamesUsedUp = errors.New("have already ended without an effect")

// Workflows is the Runner that runs operations as Argo Workflows.
type Workflows struct {
	workflows        wfclient.WorkflowInterface
	templates        wfclient.WorkflowTemplateInterface
	workflowMetadata metadata.ResourceInterface // a client that lists only the Workflows' metadata
	namespace        string
	timeout          time.Duration
}

// NewWorkflows returns the Runner for the Workflows of a namespace.
func NewWorkflows(config *rest.Config, namespace string) (*Workflows, error) {
	config = rest.CopyConfig(config)
	timeout := kube.TimeoutOf(config)
	config.Timeout = 0 // a timeout would cut off watches; other requests use withRequestTimeout
	argoClient, err := versioned.NewForConfig(config)
	if err != nil {
		return nil, fault.New(fault.Config, "configure Argo's client: %w", err)
	}
	metadataClient, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, fault.New(fault.Config, "configure Argo's client: %w", err)
	}
	v1 := argoClient.ArgoprojV1alpha1()
	return &Workflows{
		v1.Workflows(namespace), v1.WorkflowTemplates(namespace),
		metadataClient.Resource(wfv1.SchemeGroupVersion.WithResource(workflow.WorkflowPlural)).Namespace(namespace), namespace, timeout,
	}, nil
}

// withRequestTimeout adds the request timeout to ctx. Watches do not use it.
func (w *Workflows) withRequestTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, w.timeout)
}

func (w *Workflows) get(ctx context.Context, name string) (*wfv1.Workflow, error) {
	ctx, cancel := w.withRequestTimeout(ctx)
	defer cancel()
	return w.workflows.Get(ctx, name, metav1.GetOptions{})
}

func (w *Workflows) create(ctx context.Context, wf *wfv1.Workflow) (*wfv1.Workflow, error) {
	ctx, cancel := w.withRequestTimeout(ctx)
	defer cancel()
	return w.workflows.Create(ctx, wf, metav1.CreateOptions{})
}

func (w *Workflows) template(ctx context.Context, name string) (*wfv1.WorkflowTemplate, error) {
	ctx, cancel := w.withRequestTimeout(ctx)
	defer cancel()
	t, err := w.templates.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, fault.New(fault.Config, "WorkflowTemplate %s/%s: %w", w.namespace, name, ErrNoArgo)
	}
	return t, kube.WrapAPIError(err, "get", "workflowtemplates.argoproj.io", w.namespace, name)
}

// maxNameAttempts limits how many names Submit tries. It tries another name whenever a finished Workflow has taken the
// name.
const maxNameAttempts = 20

// Submit implements Runner. If a Workflow with the request's name is in progress, Submit returns that Workflow. If that Workflow has ended,
// Submit creates a new Workflow, and appends a number to its name.
func (w *Workflows) Submit(ctx context.Context, request Request) (Run, error) {
	template, err := w.template(ctx, request.Template)
	if err != nil {
		return Run{}, err
	}
	if err := CheckRevision("WorkflowTemplate", template); err != nil {
		return Run{}, err
	}
	for _, name := range request.RequiredParameters {
		if template.Spec.Arguments.GetParameterByName(name) == nil { // Argo ignores undeclared parameters
			return Run{}, unsupportedParameterError("WorkflowTemplate", w.namespace, request.Template, name)
		}
	}
	if err := requirePrintable(request.Parameters); err != nil {
		return Run{}, err
	}
	if request.InstanceID == nil {
		request.InstanceID = new(w.detectInstanceID(ctx, template))
	}
	for i := range maxNameAttempts {
		run := Run{Kind: workflowKind, Namespace: w.namespace, Name: ShortenName(request.Name, maxNameLength)}
		if i > 0 {
			run.Name = fmt.Sprintf("%s-%d", run.Name, i+1)
		}
		wf, err := w.create(ctx, request.newWorkflow(run.Name))
		if err == nil {
			run.UID = string(wf.UID)
			return run, nil
		}
		if !apierrors.IsAlreadyExists(err) {
			return Run{}, kube.WrapAPIError(err, "create", "workflows.argoproj.io", w.namespace, run.Name)
		}
		wf, err = w.get(ctx, run.Name)
		switch {
		case apierrors.IsNotFound(err): // deleted in the meantime; try the next name
		case err != nil:
			return Run{}, kube.WrapAPIError(err, "get", "workflows.argoproj.io", w.namespace, run.Name)
		case !wf.Status.Fulfilled():
			run.UID, run.AlreadyExisted = string(wf.UID), true
			return run, nil
		}
	}
	return Run{}, fault.New(fault.Refused, "%d runs named %s %w", maxNameAttempts, request.Name, ErrNamesUsedUp).
		WithAdvice("argo list -n %s", w.namespace)
}

// requirePrintable returns an error for a parameter value that Argo cannot substitute. Argo quotes a value as a Go
// string and parses the result as JSON. Go writes some unprintable characters with escapes such as \x01, which are
// invalid in JSON.
func requirePrintable(parameters map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if !json.Valid([]byte(strconv.Quote(parameters[name]))) {
			return fault.New(fault.Config, "parameter %s has a character that is not printable", name).WithAdvice("remove that character")
		}
	}
	return nil
}

func (r Request) newWorkflow(name string) *wfv1.Workflow {
	labels := map[string]string{NetworkLabel: ShortenName(r.Network, content.LabelValueMaxLength)}
	wf := &wfv1.Workflow{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
	if r.InstanceID != nil && *r.InstanceID != "" {
		wf.Labels[instanceLabel] = *r.InstanceID
	}
	wf.Spec.WorkflowTemplateRef = &wfv1.WorkflowTemplateRef{Name: r.Template}
	add := func(name, value string) {
		parameter := wfv1.Parameter{Name: name, Value: wfv1.AnyStringPtr(operation.EscapeArgoTags(value))}
		wf.Spec.Arguments.Parameters = append(wf.Spec.Arguments.Parameters, parameter)
	}
	add("network", r.Network)
	for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		add(name, r.Parameters[name])
	}
	return wf
}

// Follow implements Runner.
func (w *Workflows) Follow(ctx context.Context, run Run, options FollowOptions) (Outcome, error) {
	if err := w.AwaitStart(ctx, run, options); err != nil {
		return Outcome{}, err
	}
	notify := options.notifier()
	var finished *wfv1.Workflow
	var lastErr error
	err := backoff.Retry(ctx, retry.NewConstant(followInterval), func(ctx context.Context) error {
		wf, err := w.get(ctx, run.Name)
		if apierrors.IsNotFound(err) {
			return run.deletedError()
		}
		for ; err == nil; wf, err = w.awaitNextVersion(ctx, wf) {
			notify(wf)
			if wf.Status.Fulfilled() && !wf.Status.FinishedAt.IsZero() {
				finished = wf
				return nil
			}
		}
		lastErr = err
		return retry.RetryableError(err)
	})
	switch {
	case err == nil:
		return outcomeOf(finished), nil
	case ctx.Err() != nil && lastErr != nil:
		return Outcome{}, run.followTimeoutError(ctx, lastErr)
	}
	return Outcome{}, err
}

// notifier returns a function to call with each version of a Workflow. The function passes a new phase, and new reasons why a pod is pending,
// to the callbacks.
func (o FollowOptions) notifier() func(*wfv1.Workflow) {
	var lastPhase *wfv1.WorkflowPhase
	reported := map[string]bool{}
	return func(current *wfv1.Workflow) {
		if o.OnPhaseChange != nil && (lastPhase == nil || *lastPhase != current.Status.Phase) {
			lastPhase = &current.Status.Phase
			o.OnPhaseChange(string(*lastPhase), string(current.Status.Progress))
		}
		// If a quota or an admission policy rejects a pod, only the message in the Workflow's status.nodes shows that. A message of a single
		// word, such as PodInitializing, is a normal state.
		for _, node := range current.Status.Nodes {
			pendingPod := node.Type == wfv1.NodeTypePod && node.Phase == wfv1.NodePending
			if pendingPod && strings.Contains(node.Message, " ") && !reported[node.Message] {
				reported[node.Message] = true
				o.notifyWaiting(node.Message)
			}
		}
	}
}

// watchSeconds limits the duration of a watch, so that a stalled connection is noticed.
const watchSeconds = 60

// awaitNextVersion waits until the Workflow changes, and returns its new version.
func (w *Workflows) awaitNextVersion(ctx context.Context, wf *wfv1.Workflow) (*wfv1.Workflow, error) {
	options := metav1.SingleObject(wf.ObjectMeta)
	options.TimeoutSeconds = ptr.To[int64](watchSeconds)
	events, err := w.workflows.Watch(ctx, options)
	if err != nil {
		return nil, err
	}
	defer events.Stop()
	for event := range events.ResultChan() {
		if changed, ok := event.Object.(*wfv1.Workflow); ok && changed.ResourceVersion != wf.ResourceVersion {
			return changed, nil
		}
	}
	return nil, errors.New("the watch was closed")
}
