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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/operation"
)

// NetworkLabel is the label with a Workflow's ValidatorNetwork, shortened by Short.
const NetworkLabel = "rollcall.dev/network"

// ErrNoArgo is wrapped by Submit if the cluster has no Argo or the namespace lacks the template.
var ErrNoArgo = errors.New("no such workflow template")

// Workflows is the Runner that uses Argo.
type Workflows struct {
	workflows wfclient.WorkflowInterface
	templates wfclient.WorkflowTemplateInterface
	labels    metadata.ResourceInterface // of the workflows
	namespace string
	timeout   time.Duration
}

// Connect returns the Workflows of a namespace.
func Connect(config *rest.Config, namespace string) (*Workflows, error) {
	config = rest.CopyConfig(config)
	timeout := kube.TimeoutOf(config)
	config.Timeout = 0 // it would cut off watches; other requests use bounded
	c, err := versioned.NewForConfig(config)
	if err != nil {
		return nil, fault.New(fault.Config, "configure Argo's client: %w", err)
	}
	m, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, fault.New(fault.Config, "configure Argo's client: %w", err)
	}
	v1 := c.ArgoprojV1alpha1()
	return &Workflows{
		v1.Workflows(namespace), v1.WorkflowTemplates(namespace),
		m.Resource(wfv1.SchemeGroupVersion.WithResource(workflow.WorkflowPlural)).Namespace(namespace), namespace, timeout,
	}, nil
}

// bounded adds the request timeout to ctx. Watches do not use it.
func (c *Workflows) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.timeout)
}

func (c *Workflows) get(ctx context.Context, name string) (*wfv1.Workflow, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	return c.workflows.Get(ctx, name, metav1.GetOptions{})
}

func (c *Workflows) create(ctx context.Context, w *wfv1.Workflow) (*wfv1.Workflow, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	return c.workflows.Create(ctx, w, metav1.CreateOptions{})
}

func (c *Workflows) template(ctx context.Context, name string) (*wfv1.WorkflowTemplate, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	t, err := c.templates.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, fault.New(fault.Config, "WorkflowTemplate %s/%s: %w", c.namespace, name, ErrNoArgo)
	}
	return t, kube.Explain(err, "get", "workflowtemplates.argoproj.io", c.namespace, name)
}

// maxAttempts bounds how many ended Workflows may already have a request's name.
const maxAttempts = 20

// Submit implements Runner. If a Workflow with the request's name is in progress, Submit returns
// that one. If it has ended, the new Workflow's name gets a number.
func (c *Workflows) Submit(ctx context.Context, r Request) (Run, error) {
	t, err := c.template(ctx, r.Template)
	if err != nil {
		return Run{}, err
	}
	for _, name := range r.Required {
		if t.Spec.Arguments.GetParameterByName(name) == nil { // Argo ignores undeclared parameters
			return Run{}, unsupported("WorkflowTemplate", c.namespace, r.Template, name)
		}
	}
	if err := refuseUnprintable(r.Parameters); err != nil {
		return Run{}, err
	}
	if r.Instance == nil {
		r.Instance = ptr.To(c.instance(ctx, t))
	}
	for i := range maxAttempts {
		run := Run{Kind: workflowKind, Namespace: c.namespace, Name: Short(r.Name, maxName)}
		if i > 0 {
			run.Name = fmt.Sprintf("%s-%d", run.Name, i+1)
		}
		w, err := c.create(ctx, r.workflow(run.Name, entrypoint(t)))
		if err == nil {
			run.UID = string(w.UID)
			return run, nil
		}
		if !apierrors.IsAlreadyExists(err) {
			return Run{}, kube.Explain(err, "create", "workflows.argoproj.io", c.namespace, run.Name)
		}
		w, err = c.get(ctx, run.Name)
		switch {
		case apierrors.IsNotFound(err): // deleted in the meantime
		case err != nil:
			return Run{}, kube.Explain(err, "get", "workflows.argoproj.io", c.namespace, run.Name)
		case !w.Status.Fulfilled():
			run.UID, run.Existing = string(w.UID), true
			return run, nil
		}
	}
	return Run{}, fault.New(fault.Refused, "%d runs named %s have already ended without an effect", maxAttempts, r.Name).
		Hint("argo list -n %s", c.namespace)
}

// refuseUnprintable refuses parameter values that Argo cannot substitute. Argo quotes a value as a Go string
// and parses the result as JSON, which lacks some of Go's escapes.
func refuseUnprintable(parameters map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if !json.Valid([]byte(strconv.Quote(parameters[name]))) {
			return fault.New(fault.Config, "parameter %s has a character that is not printable", name).Hint("remove that character")
		}
	}
	return nil
}

func (r Request) workflow(name, entrypoint string) *wfv1.Workflow {
	labels := map[string]string{NetworkLabel: Short(r.Network, validation.LabelValueMaxLength)}
	w := &wfv1.Workflow{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}
	if r.Instance != nil && *r.Instance != "" {
		w.Labels[instanceLabel] = *r.Instance
	}
	w.Spec.WorkflowTemplateRef, w.Spec.Entrypoint = &wfv1.WorkflowTemplateRef{Name: r.Template}, entrypoint
	add := func(name, value string) {
		parameter := wfv1.Parameter{Name: name, Value: wfv1.AnyStringPtr(operation.HideTags(value))}
		w.Spec.Arguments.Parameters = append(w.Spec.Arguments.Parameters, parameter)
	}
	add("network", r.Network)
	for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		add(name, r.Parameters[name])
	}
	return w
}

// Follow implements Runner.
func (c *Workflows) Follow(ctx context.Context, run Run, watch Watch) (Outcome, error) {
	if err := c.AwaitStart(ctx, run, watch); err != nil {
		return Outcome{}, err
	}
	notify := watch.notifier()
	var end *wfv1.Workflow
	var last error
	err := retry.Do(ctx, retry.NewConstant(followPause), func(ctx context.Context) error {
		w, err := c.get(ctx, run.Name)
		if apierrors.IsNotFound(err) {
			return run.deleted()
		}
		for ; err == nil; w, err = c.next(ctx, w) {
			notify(w)
			if w.Status.Fulfilled() && !w.Status.FinishedAt.IsZero() {
				end = w
				return nil
			}
		}
		last = err
		return retry.RetryableError(err)
	})
	switch {
	case err == nil:
		return outcomeOf(end), nil
	case ctx.Err() != nil && last != nil:
		return Outcome{}, run.abandoned(ctx, last)
	}
	return Outcome{}, err
}

// notifier returns a function that reports what is new in a version of a Workflow.
func (w Watch) notifier() func(*wfv1.Workflow) {
	var phase *wfv1.WorkflowPhase
	reported := map[string]bool{}
	return func(now *wfv1.Workflow) {
		if w.Phase != nil && (phase == nil || *phase != now.Status.Phase) {
			phase = &now.Status.Phase
			w.Phase(string(*phase), string(now.Status.Progress))
		}
		// Only the message of the Workflow's node shows that a quota or an admission policy rejects a pod. A
		// single word, such as PodInitializing, is a normal state.
		for _, n := range now.Status.Nodes {
			pendingPod := n.Type == wfv1.NodeTypePod && n.Phase == wfv1.NodePending
			if pendingPod && strings.Contains(n.Message, " ") && !reported[n.Message] {
				reported[n.Message] = true
				w.waiting(n.Message)
			}
		}
	}
}

// watchSeconds bounds a watch, so that a stalled connection is noticed.
const watchSeconds = 60

// next waits for the workflow's next version.
func (c *Workflows) next(ctx context.Context, w *wfv1.Workflow) (*wfv1.Workflow, error) {
	o := metav1.SingleObject(w.ObjectMeta)
	o.TimeoutSeconds = ptr.To[int64](watchSeconds)
	events, err := c.workflows.Watch(ctx, o)
	if err != nil {
		return nil, err
	}
	defer events.Stop()
	for e := range events.ResultChan() {
		if now, ok := e.Object.(*wfv1.Workflow); ok && now.ResourceVersion != w.ResourceVersion {
			return now, nil
		}
	}
	return nil, errors.New("the watch was closed")
}
