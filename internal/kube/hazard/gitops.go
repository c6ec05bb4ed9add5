package hazard

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file compares the settings of Flux and Argo CD with the recommended settings in examples/gitops. Rollcall
// changes the replicas, the update strategy and the pod template of StatefulSets, and a GitOps tool must not revert
// those changes.

const (
	// The JSON pointers of the StatefulSet fields that Rollcall sets, and that a GitOps tool must ignore.
	strategyPath = "/spec/updateStrategy"
	replicasPath = "/spec/replicas"

	// gitOpsGuide is the document to which messages refer the user.
	gitOpsGuide = "docs/guides/gitops.md"
)

// SelfHealAdvice is the advice for a StatefulSet in which a GitOps tool reverts Rollcall's changes.
const SelfHealAdvice = "give the tool the settings of " + gitOpsGuide

// gitOpsOwner identifies the Argo CD Application, Flux Kustomization or Flux HelmRelease that applies an object.
type gitOpsOwner struct {
	*gitOpsOwnerKind
	namespace, name string // the namespace is empty if it is unknown
}

func (m gitOpsOwner) String() string { return m.tool + " " + m.kind + " " + m.name }

// gitOpsOwnerKind describes a kind of manager: Application, Kustomization or HelmRelease.
type gitOpsOwnerKind struct {
	tool, kind string
	resource   schema.GroupVersionResource
	// missingSettings returns the settings that a manager's spec lacks for a StatefulSet. paths are the StatefulSet's
	// fields that Rollcall sets.
	missingSettings func(spec gitOpsOwnerSpec, set *appsv1.StatefulSet, paths []string) []missingSetting
}

// missingSetting is a missing part of a spec, in YAML, and the consequence of its absence.
type missingSetting struct {
	yaml, consequence string
	requiredField     versionedField // zero if every release of the tool has the field
}

// gitOpsOwnerSpec has the relevant fields of an Application, a Kustomization and a HelmRelease.
type gitOpsOwnerSpec struct {
	argoSpec
	fluxSpec
}

// gitOpsOwnerObject is the content of a manager, as read from the API server.
type gitOpsOwnerObject struct {
	Metadata metav1.ObjectMeta
	Spec     gitOpsOwnerSpec
	Status   struct{ ControllerNamespace string }
}

// gitOpsOwnerOf returns the manager that applies an object, and whether that manager reconciles the object.
func gitOpsOwnerOf(object metav1.Object) (gitOpsOwner, bool) {
	if m, found := applicationOf(object); found {
		return m, true
	}
	for _, kind := range []*gitOpsOwnerKind{&kustomization, &helmRelease} {
		if group := kind.resource.Group; object.GetLabels()[group+"/name"] != "" {
			m := gitOpsOwner{kind, object.GetLabels()[group+"/namespace"], object.GetLabels()[group+"/name"]}
			return m, object.GetAnnotations()[group+"/reconcile"] != "disabled"
		}
	}
	return gitOpsOwner{}, false
}

// checkGitOpsSettings reports the settings without which a tool reverts Rollcall's changes of a node's workload.
func (s *search) checkGitOpsSettings(ctx context.Context, node Node) {
	owner, managed := gitOpsOwnerOf(node.StatefulSet)
	if !managed {
		return
	}
	object := s.readGitOpsOwner(ctx, owner)
	// During an upgrade, Rollcall changes the Deployment's image, and the tool may revert it to the image in Git. The
	// guard holds only StatefulSets against the tool.
	if workload.SourceWorkload(node.StatefulSet).Kind == roster.Deployment {
		s.add(diag.Finding{
			Check: diag.GitOpsSelfHeal,
			Message: fmt.Sprintf("%s may revert the image of Deployment %s during an upgrade, so that a pod gets the previous binary",
				owner, node.StatefulSet.Name),
			Advice: remedy.New("suspend %s %s before an upgrade, a recovery or a resync, and commit the new image before you resume it",
				owner.kind, owner.name),
		})
		return
	}
	if owner.gitOpsOwnerKind == &argoApplication {
		s.checkSyncOptions(owner, object, node)
	}
	if object == nil {
		return
	}
	paths := []string{replicasPath, strategyPath}
	// Rollcall never changes the replicas of a StatefulSet with several non-validator nodes.
	if node.IsFollower && workload.Replicas(node.StatefulSet) > 1 {
		paths = []string{strategyPath}
	}
	for _, missing := range owner.missingSettings(object.Spec, node.StatefulSet, paths) {
		advice := s.adviceForField(ctx, owner.gitOpsOwnerKind, missing.requiredField, remedy.New("add to its spec: %s", missing.yaml))
		s.add(diag.Finding{Check: diag.GitOpsSelfHeal, Message: owner.String() + " " + missing.consequence, Advice: advice})
	}
}

// readGitOpsOwner reads a manager, or returns nil if it cannot be read. That is common, because a manager is often in
// another namespace or cluster.
func (s *search) readGitOpsOwner(ctx context.Context, m gitOpsOwner) *gitOpsOwnerObject {
	if object, known := s.managers[m]; known {
		return object
	}
	all, err := s.listGitOpsOwners(ctx, m, "metadata.name="+m.name)
	all = slices.DeleteFunc(all, func(o gitOpsOwnerObject) bool { return o.Metadata.Name != m.name })
	s.managers[m] = nil
	if err == nil && len(all) == 1 {
		s.managers[m] = &all[0]
	} else {
		s.addUnchecked(diag.GitOpsSelfHeal, "%s is unreadable, so its settings were not compared with %s", m, gitOpsGuide)
	}
	return s.managers[m]
}

// listGitOpsOwners lists the objects that have the kind and the namespace of m, and match a field selector.
func (s *search) listGitOpsOwners(ctx context.Context, m gitOpsOwner, selector string) (all []gitOpsOwnerObject, _ error) {
	l, err := s.clients.Dynamic.Resource(m.resource).Namespace(m.namespace).List(ctx, metav1.ListOptions{FieldSelector: selector})
	if err != nil {
		return nil, err
	}
	raw, err := json.Marshal(l.Items)
	if err == nil {
		err = json.Unmarshal(raw, &all)
	}
	return all, err
}

// FindHealthCheckGaps reports the settings that keep the network's GitOps tool from deploying a commit, or from showing
// whether the deployment has succeeded.
func FindHealthCheckGaps(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, statefulSets []*appsv1.StatefulSet) []diag.Finding {
	scan := newSearch(clients, nil)
	owner, managed := gitOpsOwnerOf(vnet)
	if !managed {
		return nil
	}
	// With these settings, Rollcall does not restart pods for a committed pod template. The template is only "staged":
	// it is in the StatefulSet, but no pod runs it.
	if vnet.Spec.Drift.Templates == "" && !vnet.Spec.Drift.Rolls() {
		scan.add(diag.Finding{
			Check: diag.GitOpsResults, Message: "a commit only stages a pod template, and " + owner.tool + " reports that as success",
			Advice: driftTemplatesAdvice,
		})
	}
	switch owner.gitOpsOwnerKind {
	case &argoApplication:
		scan.checkArgoHealthChecks(ctx, owner)
	case &kustomization:
		scan.checkFluxHealthChecks(ctx, owner, vnet.Name, statefulSets)
	default: // the Kustomization of a HelmRelease may be in any namespace
		scan.checkFluxHealthChecks(ctx, gitOpsOwner{gitOpsOwnerKind: &kustomization}, vnet.Name, statefulSets)
	}
	return scan.findings
}

var driftTemplatesAdvice = remedy.Text("add to the ValidatorNetwork's spec: drift: {templates: roll}, or {templates: pause} to deploy by command")

func describeRevert(set *appsv1.StatefulSet, paths []string) string {
	return "reverts " + strings.Join(paths, " and ") + " of StatefulSet " + set.Name + ", which Rollcall sets"
}
