package inputs

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"github.com/sethvargo/go-retry"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

var workflowResource = schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "workflows"}

// The interval and the limit of the wait for the Workflow's status. Argo's controller creates the first pod before it
// writes that status.
const (
	statusPollInterval = 200 * time.Millisecond
	statusTimeout      = 30 * time.Second
)

// workflow has the fields of a Workflow that are the same in every supported version of Argo.
type workflow struct {
	// If the Workflow refers to a WorkflowTemplate, Spec has only what the user submitted. It then lacks the
	// workflowDefaults, the settings that Argo's controller adds to every Workflow.
	Spec   workflowSpec `json:"spec"`
	Status struct {
		// Stored is Spec, merged with the WorkflowTemplate and the workflowDefaults.
		Stored *workflowSpec `json:"storedWorkflowTemplateSpec"`
	} `json:"status"`

	// referencedParameters are the names of the parameters that any part of the Workflow reads.
	referencedParameters []string
	// calls are the steps and tasks that refer to a WorkflowTemplate.
	calls []call
}

type workflowSpec struct {
	TemplateRef *struct {
		Name         string `json:"name"`
		ClusterScope bool   `json:"clusterScope"`
	} `json:"workflowTemplateRef"`
	Arguments struct {
		Parameters []parameter `json:"parameters"`
	} `json:"arguments"`
	Templates []json.RawMessage          `json:"templates"`
	Hooks     map[string]json.RawMessage `json:"hooks"`
}

type parameter struct {
	Name string `json:"name"`
	// Value is any JSON scalar.
	Value json.RawMessage `json:"value"`
}

// parameterReference matches workflow.parameters.NAME and workflow.parameters['NAME'] in JSON.
var parameterReference = regexp.MustCompile(`workflow\.parameters(?:\.|\[(?:'|\\"))([-\w]+)`)

// CheckParameters returns a fault.Config if the Workflow was submitted with a parameter that it ignores, or passes
// an argument that Rollcall's template does not have.
//
// It reads the Workflow from the API server, because Argo's variables do not distinguish a submitted
// parameter from one of the controller's workflowDefaults.
func CheckParameters(ctx context.Context, clients *kube.Clients, name string, dryRun bool, log *slog.Logger) error {
	return backoff.Retry(ctx, backoff.Within(statusTimeout, retry.NewConstant(statusPollInterval)), func(ctx context.Context) error {
		w, err := readWorkflow(ctx, clients, name)
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
			// Access to the Workflow is optional: a run can use a user's own service account, or have its Workflow in
			// another namespace.
			log.Warn("the workflow's parameters are not checked", "error", err)
			return nil
		}
		if err != nil {
			return kube.WrapAPIError(err, "get", "workflows.argoproj.io", clients.Namespace, name)
		}
		if err := w.checkCalls(); err != nil {
			return err
		}
		unknown := w.unknownParameters(dryRun)
		if len(unknown) == 0 {
			return nil
		}
		if w.Spec.TemplateRef != nil && w.Status.Stored == nil {
			return retry.RetryableError(fault.New(fault.Transient, "cannot check the parameters of Workflow %s: its status lacks the template", name).
				WithAdvice("check that Argo's controller is running"))
		}
		return w.unknownParametersError(unknown)
	})
}

func readWorkflow(ctx context.Context, clients *kube.Clients, name string) (*workflow, error) {
	object, err := clients.Dynamic.Resource(workflowResource).Namespace(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	text, err := object.MarshalJSON()
	if err != nil {
		return nil, fmt.Errorf("encode the Workflow: %w", err)
	}
	w := &workflow{}
	if err := json.Unmarshal(text, w); err != nil {
		return nil, fmt.Errorf("decode the Workflow: %w", err)
	}
	w.calls = callsIn(object.Object)
	for _, match := range parameterReference.FindAllSubmatch(text, -1) {
		w.referencedParameters = append(w.referencedParameters, string(match[1]))
	}
	return w, nil
}
