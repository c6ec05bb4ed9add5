// Package runs submits Rollcall's workflows through Argo's API and follows them.
//
// It guarantees that a run is submitted at most once under one name, and that
// following survives a closed watch and an API server that is away for a while.
// It doesn't guarantee that a run succeeds: Outcome tells.
package runs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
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
)

// NetworkLabel of a workflow names the ValidatorNetwork that it was submitted for, as
// Short makes it.
const NetworkLabel = "rollcall.dev/network"

// ErrNoArgo is in the error of a namespace without Argo or without the run's
// WorkflowTemplate.
var ErrNoArgo = errors.New("no such workflow template")

// Client submits workflows in one namespace.
type Client struct {
	workflows wfclient.WorkflowInterface
	templates wfclient.WorkflowTemplateInterface
	labels    metadata.ResourceInterface // of the workflows
	namespace string
}

// Connect returns a client for a namespace.
func Connect(config *rest.Config, namespace string) (*Client, error) {
	config = rest.CopyConfig(config)
	config.Timeout = 0 // it would cut watches short; bounded does it for the rest
	c, err := versioned.NewForConfig(config)
	if err != nil {
		return nil, fault.New(fault.Config, "configure Argo's client: %w", err)
	}
	m, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, fault.New(fault.Config, "configure Argo's client: %w", err)
	}
	v1 := c.ArgoprojV1alpha1()
	return &Client{
		v1.Workflows(namespace), v1.WorkflowTemplates(namespace),
		m.Resource(wfv1.SchemeGroupVersion.WithResource(workflow.WorkflowPlural)).Namespace(namespace), namespace,
	}, nil
}

// bounded is the context of one request that isn't a watch.
func bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, kube.RequestTimeout)
}

func (c *Client) get(ctx context.Context, name string) (*wfv1.Workflow, error) {
	ctx, cancel := bounded(ctx)
	defer cancel()
	return c.workflows.Get(ctx, name, metav1.GetOptions{})
}

func (c *Client) create(ctx context.Context, w *wfv1.Workflow) error {
	ctx, cancel := bounded(ctx)
	defer cancel()
	_, err := c.workflows.Create(ctx, w, metav1.CreateOptions{})
	return err
}

// template finds a template.
func (c *Client) template(ctx context.Context, name string) (*wfv1.WorkflowTemplate, error) {
	ctx, cancel := bounded(ctx)
	defer cancel()
	t, err := c.templates.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, fault.New(fault.Config, "WorkflowTemplate %s/%s: %w", c.namespace, name, ErrNoArgo)
	}
	return t, kube.Explain(err, "get", "workflowtemplates.argoproj.io", c.namespace, name)
}

// Request describes a run.
type Request struct {
	// Name of the workflow, as Short makes it; two requests with one name become one run.
	Name string
	// Template is the WorkflowTemplate: scale-up, scale-down or repair.
	Template   string
	Network    string
	Parameters map[string]string // of the template, besides network
	// Instance is the instance id of the controller that is to run it; nil to find it out.
	Instance *string
}

// maxAttempts bounds how many ended workflows may have a request's name already.
const maxAttempts = 20

// Submit submits a run and returns its name. A run of that name that is under way
// is returned instead; one that has ended gets a successor with a number.
func (c *Client) Submit(ctx context.Context, r Request) (name string, fresh bool, err error) {
	t, err := c.template(ctx, r.Template)
	if err != nil {
		return "", false, err
	}
	if r.Instance == nil {
		r.Instance = ptr.To(c.instance(ctx, t))
	}
	for i := range maxAttempts {
		name = Short(r.Name, maxName)
		if i > 0 {
			name = fmt.Sprintf("%s-%d", name, i+1)
		}
		err := c.create(ctx, r.workflow(name))
		if err == nil {
			return name, true, nil
		}
		if !apierrors.IsAlreadyExists(err) {
			return "", false, kube.Explain(err, "create", "workflows.argoproj.io", c.namespace, name)
		}
		w, err := c.get(ctx, name)
		switch {
		case apierrors.IsNotFound(err): // deleted meanwhile
		case err != nil:
			return "", false, kube.Explain(err, "get", "workflows.argoproj.io", c.namespace, name)
		case !w.Status.Fulfilled():
			return name, false, nil
		}
	}
	return "", false, fault.New(fault.Refused, "%d runs named %s have ended already without an effect", maxAttempts, r.Name).
		Hint("look at them: argo list -n %s", c.namespace)
}

func (r Request) workflow(name string) *wfv1.Workflow {
	w := &wfv1.Workflow{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{NetworkLabel: Short(r.Network, validation.LabelValueMaxLength)}}}
	if r.Instance != nil && *r.Instance != "" {
		w.Labels[instanceLabel] = *r.Instance
	}
	w.Spec.WorkflowTemplateRef = &wfv1.WorkflowTemplateRef{Name: r.Template}
	add := func(name, value string) {
		w.Spec.Arguments.Parameters = append(w.Spec.Arguments.Parameters, wfv1.Parameter{Name: name, Value: wfv1.AnyStringPtr(value)})
	}
	add("network", r.Network)
	for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
		add(name, r.Parameters[name])
	}
	return w
}

// followPause is how long a closed or refused watch waits for the next.
const followPause = time.Second

// Follow waits until a run has ended. progress, if set, is told every change of
// what the workflow says of itself.
func (c *Client) Follow(ctx context.Context, name string, progress func(*wfv1.Workflow)) (Outcome, error) {
	var end *wfv1.Workflow
	var last error
	err := retry.Do(ctx, retry.NewConstant(followPause), func(ctx context.Context) error {
		w, err := c.get(ctx, name)
		if apierrors.IsNotFound(err) {
			return fault.New(fault.Transient, "workflow %s/%s is gone: somebody deleted it", c.namespace, name).Hint("run again")
		}
		if err != nil {
			last = err
			return retry.RetryableError(err)
		}
		for {
			if progress != nil {
				progress(w)
			}
			if w.Status.Fulfilled() && !w.Status.FinishedAt.IsZero() {
				end = w
				return nil
			}
			if w, err = c.next(ctx, w); err != nil {
				last = err
				return retry.RetryableError(err)
			}
		}
	})
	if err != nil {
		if ctx.Err() != nil && last != nil {
			return Outcome{}, fault.New(fault.TimedOut, "follow workflow %s: %w; last trouble: %w", name, context.Cause(ctx), last)
		}
		return Outcome{}, err
	}
	return outcomeOf(end), nil
}

// watchSeconds bounds one watch, so that one that went silent is noticed.
const watchSeconds = 60

// next waits for the workflow's next version.
func (c *Client) next(ctx context.Context, w *wfv1.Workflow) (*wfv1.Workflow, error) {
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
