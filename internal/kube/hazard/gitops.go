package hazard

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file compares the settings of Flux and Argo CD with the recommended settings in examples/gitops. Rollcall
// changes the replicas, the update strategy and the pod template of StatefulSets, and a GitOps tool must not revert
// those changes.

const (
	strategyPath = "/spec/updateStrategy"
	replicasPath = "/spec/replicas"

	guardName = "gitops-guard.rollcall.dev"
	guide     = "docs/guides/gitops.md"
)

// SelfHealAdvice is the advice for a StatefulSet in which a GitOps tool reverts Rollcall's changes.
const SelfHealAdvice = "give the tool the settings of " + guide + ", and install the GitOps guard"

// manager identifies the Argo CD Application, Flux Kustomization or Flux HelmRelease that applies an object.
type manager struct {
	*managerKind
	namespace, name string // the namespace is empty if it is unknown
}

func (m manager) String() string { return m.tool + " " + m.kind + " " + m.name }

// managerKind describes one of those three kinds.
type managerKind struct {
	tool, kind string
	resource   schema.GroupVersionResource
	// missingSettings returns the settings that a spec needs for a StatefulSet. paths are the fields that Rollcall sets
	// there.
	missingSettings func(spec managerSpec, set *appsv1.StatefulSet, paths []string) []setting
}

// missingSetting is a missing part of a spec, in YAML, and the consequence of its absence.
type setting struct {
	yaml, consequence string
	needs             newField // zero if every release of the tool has the field
}

// managerSpec has the relevant fields of an Application, a Kustomization and a HelmRelease.
type managerSpec struct {
	argoSpec
	fluxSpec
}

// managerObject is the content of a manager, as read from the API server.
type managerObject struct {
	Metadata metav1.ObjectMeta
	Spec     managerSpec
	Status   struct{ ControllerNamespace string }
}

// managerOf returns the manager that applies an object, and whether that manager reconciles the object.
func managerOf(object metav1.Object) (manager, bool) {
	if m, found := applicationOf(object); found {
		return m, true
	}
	for _, kind := range []*managerKind{&kustomization, &helmRelease} {
		if group := kind.resource.Group; object.GetLabels()[group+"/name"] != "" {
			m := manager{kind, object.GetLabels()[group+"/namespace"], object.GetLabels()[group+"/name"]}
			return m, object.GetAnnotations()[group+"/reconcile"] != "disabled"
		}
	}
	return manager{}, false
}

// checkGitOpsSettings reports the settings without which a tool reverts Rollcall's changes of a node's workload.
func (s *search) gitOps(ctx context.Context, node Node) {
	owner, managed := managerOf(node.Set)
	if !managed {
		return
	}
	object := s.readManager(ctx, owner)
	if workload.Of(node.Set).Kind == roster.Deployment { // committing the new image in advance is no solution, because that would restart the pod
		s.add(Finding{
			Kind: SelfHeal,
			Message: fmt.Sprintf("%s may revert the image of Deployment %s during an upgrade, and so restart the previous binary",
				owner, node.Set.Name),
			Fix: remedy.New("suspend %s %s before an upgrade, a recovery or a resync, and commit the new image before you resume it",
				owner.kind, owner.name),
		})
		return
	}
	s.needsGuard = true
	if owner.managerKind == &application {
		s.syncOptions(owner, object, node)
	}
	if object == nil {
		return
	}
	paths := []string{replicasPath, strategyPath}
	if node.Follower && workload.Replicas(node.Set) > 1 { // Rollcall never changes the replicas of a StatefulSet with several non-validator nodes
		paths = paths[1:]
	}
	scaledByRollcall := !node.Follower && workload.Replicas(node.Set) > 1
	if scaledByRollcall && (owner.managerKind == &helmRelease || len(owner.missingSettings(object.Spec, node.Set, paths[:1])) > 0) {
		s.resetsCount = true
	}
	for _, missing := range owner.missingSettings(object.Spec, node.Set, paths) {
		advice := s.ifServed(ctx, owner.managerKind, missing.needs, remedy.New("add to its spec: %s", missing.yaml))
		s.add(Finding{Kind: SelfHeal, Message: owner.String() + " " + missing.consequence, Fix: advice})
	}
}

// checkGitOpsGuard reports a missing GitOps guard: Rollcall's ValidatingAdmissionPolicy. It is needed because no
// setting of Flux or Argo CD protects a pod template.
func (s *search) guard(ctx context.Context) {
	if !s.needsGuard {
		return
	}
	_, err := s.clients.Kube.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Get(ctx, guardName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		s.add(Finding{
			Kind: SelfHeal, StopsMembers: s.resetsCount,
			Message: "the GitOps guard is not installed, so a commit or a drift correction can stop a validator, or defeat a rollback or an upgrade",
			Fix:     remedy.Text("add to the values of Rollcall's chart: gitopsGuard: {enabled: true}"),
		})
	case err != nil:
		s.unchecked(SelfHeal, "cannot check that the GitOps guard is installed: %v", err)
	}
}

// readManager reads a manager, or returns nil if it cannot be read. That is common, because a manager is often in
// another namespace or cluster.
func (s *search) readManager(ctx context.Context, m manager) *managerObject {
	if object, known := s.managers[m]; known {
		return object
	}
	all, err := s.listManagers(ctx, m, "metadata.name="+m.name)
	all = slices.DeleteFunc(all, func(o managerObject) bool { return o.Metadata.Name != m.name })
	s.managers[m] = nil
	if err == nil && len(all) == 1 {
		s.managers[m] = &all[0]
	} else {
		s.unchecked(SelfHeal, "%s is unreadable, so its settings were not compared with %s", m, guide)
	}
	return s.managers[m]
}

func (s *search) listManagers(ctx context.Context, m manager, selector string) (all []managerObject, _ error) {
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
func Results(ctx context.Context, clients *kube.Clients, vnet *v1alpha1.ValidatorNetwork, statefulSets []*appsv1.StatefulSet) Report {
	scan := newSearch(clients, nil)
	owner, managed := managerOf(vnet)
	if !managed {
		return Report{}
	}
	if vnet.Spec.Drift.Templates == "" && !vnet.Spec.Drift.Rolls() {
		scan.add(Finding{
			Kind: HealthChecks, Message: "a commit only stages a pod template, and " + owner.tool + " reports that as success",
			Fix: templatesAdvice,
		})
	}
	switch owner.managerKind {
	case &application:
		scan.argoHealth(ctx, owner)
	case &kustomization:
		scan.fluxHealth(ctx, owner, vnet.Name, statefulSets)
	default: // the Kustomization of a HelmRelease may be in any namespace
		scan.fluxHealth(ctx, manager{managerKind: &kustomization}, vnet.Name, statefulSets)
	}
	return scan.Report
}

var templatesAdvice = remedy.Text("add to the ValidatorNetwork's spec: drift: {templates: roll}, or {templates: pause} to deploy by command")

func reverts(set *appsv1.StatefulSet, paths []string) string {
	return "reverts " + strings.Join(paths, " and ") + " of StatefulSet " + set.Name + ", which Rollcall sets"
}
