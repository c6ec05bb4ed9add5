package hazard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks the settings of an Argo CD Application that applies the chain nodes' StatefulSets. It reports
// settings with which Argo CD would revert Rollcall's changes, or show a commit as healthy before it is deployed.

var argoApplication = gitOpsOwnerKind{
	tool: "Argo CD", kind: "Application", missingSettings: missingInApplication,
	resource: schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "applications"},
}

// argoSpec has the fields of an Application's spec that this file checks.
type argoSpec struct {
	IgnoreDifferences []argoRule
	SyncPolicy        struct {
		Automated   *struct{ Enabled *bool }
		SyncOptions []string
		Retry       struct {
			Limit   int64
			Refresh bool
		}
	}
}

// argoRule is an entry of spec.ignoreDifferences.
type argoRule struct {
	Group, Kind, Name, Namespace    string
	JSONPointers, JQPathExpressions []string
}

func (r argoRule) ignores(set *appsv1.StatefulSet, path string) bool {
	matchesKind := (r.Group == "*" || r.Group == "apps") && (r.Kind == "*" || r.Kind == "StatefulSet")
	matchesName := cmp.Or(r.Name, set.Name) == set.Name && cmp.Or(r.Namespace, set.Namespace) == set.Namespace
	hasPath := slices.Contains(r.JSONPointers, path) || slices.Contains(r.JQPathExpressions, strings.ReplaceAll(path, "/", "."))
	return matchesKind && matchesName && hasPath
}

// applicationOf returns the Application that applies an object, and whether there is such an Application.
func applicationOf(object metav1.Object) (gitOpsOwner, bool) {
	name, _, _ := strings.Cut(object.GetAnnotations()["argocd.argoproj.io/tracking-id"], ":")
	if slices.ContainsFunc(object.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == fieldmanager.ArgoCD }) {
		name = cmp.Or(name, object.GetLabels()["argocd.argoproj.io/instance"], object.GetLabels()["app.kubernetes.io/instance"]) // tracking by label
	}
	// An Application outside Argo CD's own namespace is tracked as NAMESPACE_NAME.
	if namespace, shortName, hasNamespace := strings.Cut(name, "_"); hasNamespace {
		return gitOpsOwner{&argoApplication, namespace, shortName}, true
	}
	return gitOpsOwner{&argoApplication, "", name}, name != ""
}

// missingInApplication returns the settings that an Argo CD Application lacks. paths are the fields of the StatefulSet
// that Rollcall sets. The settings are needed even if the Application has selfHeal off, because the sync of any commit
// applies all fields.
func missingInApplication(spec gitOpsOwnerSpec, set *appsv1.StatefulSet, paths []string) (all []missingSetting) {
	paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		return slices.ContainsFunc(spec.IgnoreDifferences, func(r argoRule) bool { return r.ignores(set, path) })
	})
	if len(paths) > 0 {
		rule := fmt.Sprintf("ignoreDifferences: [{group: apps, kind: StatefulSet, name: %s, jsonPointers: [%s]}]", set.Name, strings.Join(paths, ", "))
		all = append(all, missingSetting{yaml: rule, consequence: describeRevert(set, paths)})
	}
	policy := spec.SyncPolicy
	if !slices.Contains(policy.SyncOptions, "RespectIgnoreDifferences=true") {
		all = append(all, missingSetting{
			yaml: "syncPolicy: {syncOptions: [RespectIgnoreDifferences=true]}", consequence: "applies ignored fields at each sync",
		})
	}
	automated := policy.Automated != nil && ptr.Deref(policy.Automated.Enabled, true)
	if automated && (policy.Retry.Limit >= 0 || !policy.Retry.Refresh) {
		all = append(all, missingSetting{
			"syncPolicy: {retry: {limit: -1, refresh: true}}", "may never apply a commit that arrives during a restart", refreshField,
		})
	}
	return all
}

// syncOptionsAnnotation has the sync options of one object, separated by commas.
const syncOptionsAnnotation = "argocd.argoproj.io/sync-options"

// destructiveOptions are the sync options with which Argo CD replaces an object instead of applying it. A replacement
// also overwrites the fields in ignoreDifferences.
var destructiveOptions = []struct{ option, consequence string }{
	{"Replace=true", "replaces StatefulSet %s, which resumes its rollout and removes Rollcall's annotations"},
	{"Force=true", "can delete and recreate StatefulSet %s, which stops all of its pods"},
}

// checkSyncOptions reports the destructiveOptions that are set on a chain node's StatefulSet or on its Application. app
// identifies that Application, and object is its content, or nil if it is unreadable.
func (s *search) checkSyncOptions(app gitOpsOwner, object *gitOpsOwnerObject, node Node) {
	setOptions := strings.Split(strings.ReplaceAll(node.StatefulSet.Annotations[syncOptionsAnnotation], " ", ""), ",")
	for _, destructive := range destructiveOptions {
		report := func(place string) {
			message := app.String() + " " + fmt.Sprintf(destructive.consequence, node.StatefulSet.Name)
			severity := diag.Failed // a routine commit can stop validators that are in consensus
			if node.IsFollower {
				severity = diag.Warning
			}
			s.add(diag.Finding{Check: diag.GitOpsSelfHeal, Severity: severity, Message: message,
				Advice: remedy.New("remove %s from %s", destructive.option, place)})
		}
		if slices.Contains(setOptions, destructive.option) {
			report("the annotation " + syncOptionsAnnotation + " in the StatefulSet's manifest")
		}
		if object != nil && slices.Contains(object.Spec.SyncPolicy.SyncOptions, destructive.option) {
			report("its syncPolicy.syncOptions")
		}
	}
}

// checkArgoHealthChecks reports the custom health checks that are missing from the Argo CD installation of an
// Application.
func (s *search) checkArgoHealthChecks(ctx context.Context, app gitOpsOwner) {
	object := s.readGitOpsOwner(ctx, app)
	if object == nil {
		return
	}
	namespace := cmp.Or(object.Status.ControllerNamespace, object.Metadata.Namespace)
	settings, err := s.clients.Kube.CoreV1().ConfigMaps(namespace).Get(ctx, "argocd-cm", metav1.GetOptions{})
	if err != nil {
		s.addUnchecked(diag.GitOpsResults, "cannot read Argo CD's health checks: %v", err)
		return
	}
	for _, kind := range []string{"rollcall.dev_ValidatorNetwork", "apps_StatefulSet"} {
		if key := "resource.customizations.health." + kind; settings.Data[key] == "" {
			s.add(diag.Finding{
				Check: diag.GitOpsResults, Message: "Argo CD can report a commit as healthy that is not deployed",
				Advice: remedy.New("add %s from examples/gitops/argocd/health.yaml to ConfigMap %s/argocd-cm", key, namespace),
			})
		}
	}
}
