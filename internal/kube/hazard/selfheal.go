package hazard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const strategyPath = "/spec/updateStrategy"

// SelfHealAdvice is the fix for a StatefulSet whose changes an unidentified tool reverts.
const SelfHealAdvice = "make the tool ignore " + strategyPath + " (Argo CD: ignoreDifferences, with the sync option RespectIgnoreDifferences=true), " + imageAdvice

const imageAdvice = "and commit an upgrade's image before its height (docs/guides/gitops.md)"

// manager is the object of a GitOps tool that applies a StatefulSet.
type manager struct {
	tool, kind      string
	resource        schema.GroupVersionResource
	namespace, name string // the namespace is empty if it is unknown
	edit            string
	// reverts reports whether the tool restores the update strategy of a StatefulSet unprompted.
	reverts func(spec managerSpec, set string) bool
}

// managerSpec has the relevant fields of an Application, a Kustomization and a HelmRelease.
type managerSpec struct {
	SyncPolicy struct {
		Automated *struct {
			Enabled  *bool `json:"enabled"`
			SelfHeal bool  `json:"selfHeal"`
		} `json:"automated"`
		SyncOptions []string `json:"syncOptions"`
	} `json:"syncPolicy"`
	IgnoreDifferences []argoRule `json:"ignoreDifferences"`
	Ignore            []fluxRule `json:"ignore"`
	DriftDetection    struct {
		Mode   string     `json:"mode"`
		Ignore []fluxRule `json:"ignore"`
	} `json:"driftDetection"`
}

type argoRule struct {
	Kind              string   `json:"kind"`
	Name              string   `json:"name"`
	JSONPointers      []string `json:"jsonPointers"`
	JQPathExpressions []string `json:"jqPathExpressions"`
}

type fluxRule struct {
	Paths  []string `json:"paths"`
	Target struct {
		Kind string `json:"kind"`
		Name string `json:"name"`
	} `json:"target"`
}

// selfHeal reports a GitOps tool that reverts the update strategy and the image which a run sets.
func (s *search) selfHeal(ctx context.Context, set *appsv1.StatefulSet) {
	m, managed := managerOf(set)
	if !managed {
		return
	}
	effect := "it reverts the update strategy and the image of StatefulSet " + set.Name + " during a roll or an upgrade"
	f := Finding{Kind: SelfHeal, Fix: remedy.New("add %s to %s %s, %s", m.edit, m.kind, m.name, imageAdvice)}
	spec, err := s.readManager(ctx, m)
	if workload.Of(set).Kind == roster.Deployment { // an image that is committed early would restart the pod
		spec.IgnoreDifferences, spec.Ignore, spec.DriftDetection.Ignore = nil, nil, nil
		effect = "it reverts the image of Deployment " + set.Name + " during an upgrade, and so restarts the node with the previous binary"
		f.Fix = remedy.New("suspend %s %s before an upgrade, a recovery or a resync, and commit the new image before you resume it", m.kind, m.name)
	}
	switch {
	case err != nil: // it is often in another namespace or cluster
		f.Message = fmt.Sprintf("%s %s %s is unreadable; if it self-heals, %s", m.tool, m.kind, m.name, effect)
	case m.reverts(spec, set.Name):
		f.Message = fmt.Sprintf("%s %s %s self-heals: %s", m.tool, m.kind, m.name, effect)
	default:
		return
	}
	s.add(f)
}

func managerOf(set *appsv1.StatefulSet) (manager, bool) {
	application, _, _ := strings.Cut(set.Annotations["argocd.argoproj.io/tracking-id"], ":")
	if slices.ContainsFunc(set.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == "argocd-controller" }) {
		application = cmp.Or(application, set.Labels["app.kubernetes.io/instance"]) // tracking by label
	}
	if application != "" {
		m := manager{
			tool: "Argo CD", kind: "Application", name: application, reverts: argoReverts,
			resource: schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "applications"},
			edit: fmt.Sprintf("ignoreDifferences: [{group: apps, kind: StatefulSet, name: %s, jsonPointers: [%s]}] and the sync option RespectIgnoreDifferences=true",
				set.Name, strategyPath),
		}
		if namespace, name, qualified := strings.Cut(application, "_"); qualified {
			m.namespace, m.name = namespace, name
		}
		return m, true
	}
	const kustomize, helm = "kustomize.toolkit.fluxcd.io", "helm.toolkit.fluxcd.io"
	rule := fmt.Sprintf("ignore: [{paths: [%s], target: {kind: StatefulSet, name: %s}}]", strategyPath, set.Name)
	if name := set.Labels[kustomize+"/name"]; name != "" {
		return manager{
			tool: "Flux", kind: "Kustomization", namespace: set.Labels[kustomize+"/namespace"], name: name, edit: rule,
			resource: schema.GroupVersionResource{Group: kustomize, Version: "v1", Resource: "kustomizations"},
			reverts:  func(spec managerSpec, set string) bool { return !fluxIgnores(spec.Ignore, set) },
		}, set.Annotations[kustomize+"/reconcile"] != "disabled"
	}
	return manager{
		tool: "Flux", kind: "HelmRelease", namespace: set.Labels[helm+"/namespace"], name: set.Labels[helm+"/name"], edit: "driftDetection." + rule,
		resource: schema.GroupVersionResource{Group: helm, Version: "v2", Resource: "helmreleases"},
		reverts: func(spec managerSpec, set string) bool {
			return spec.DriftDetection.Mode == "enabled" && !fluxIgnores(spec.DriftDetection.Ignore, set)
		},
	}, set.Labels[helm+"/name"] != ""
}

func (s *search) readManager(ctx context.Context, m manager) (managerSpec, error) {
	l, err := s.clients.Dynamic.Resource(m.resource).Namespace(m.namespace).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + m.name})
	if err != nil {
		return managerSpec{}, err
	}
	if len(l.Items) != 1 {
		return managerSpec{}, errors.New("the name matches no single object")
	}
	var object struct {
		Spec managerSpec `json:"spec"`
	}
	err = runtime.DefaultUnstructuredConverter.FromUnstructured(l.Items[0].Object, &object)
	return object.Spec, err
}

func argoReverts(spec managerSpec, set string) bool {
	automated := spec.SyncPolicy.Automated
	if automated == nil || !automated.SelfHeal || automated.Enabled != nil && !*automated.Enabled {
		return false
	}
	// Without the sync option, a sync for any other difference still applies the field.
	return !slices.Contains(spec.SyncPolicy.SyncOptions, "RespectIgnoreDifferences=true") || !slices.ContainsFunc(spec.IgnoreDifferences, func(r argoRule) bool {
		return targets(r.Kind, r.Name, set) && (slices.Contains(r.JSONPointers, strategyPath) || slices.Contains(r.JQPathExpressions, ".spec.updateStrategy"))
	})
}

func fluxIgnores(rules []fluxRule, set string) bool {
	return slices.ContainsFunc(rules, func(r fluxRule) bool {
		return targets(r.Target.Kind, r.Target.Name, set) && slices.Contains(r.Paths, strategyPath)
	})
}

// targets reports whether a rule for a kind and a name applies to a StatefulSet.
func targets(kind, name, set string) bool {
	return (kind == "" || kind == "*" || kind == "StatefulSet") && (name == "" || name == set)
}
