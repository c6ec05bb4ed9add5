package pdb

import (
	"context"
	"maps"
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file maintains Rollcall's own budgets: one for the validators and one for the followers that no other budget covers.
// Kubernetes cannot evict a pod that two budgets cover, so these give way to a user's budgets. They are deleted with the
// ValidatorNetwork.

func (c *Coverage) ownName(r role) string { return "rollcall-" + c.network.Name + "-" + string(r) }

// MissingBudgets returns the names of the budgets that Ensure would create.
func (c *Coverage) MissingBudgets() (names []string) {
	for _, r := range []role{validatorRole, followerRole} {
		if c.desiredSpec(r) != nil && c.ownBudget(r) == nil {
			names = append(names, c.ownName(r))
		}
	}
	return names
}

func (c *Coverage) ownBudget(r role) *policyv1.PodDisruptionBudget {
	if i := slices.IndexFunc(c.budgets, func(b policyv1.PodDisruptionBudget) bool { return b.Name == c.ownName(r) }); i >= 0 {
		return &c.budgets[i]
	}
	return nil
}

// desiredSpec returns the budget for the uncovered pods of a role; nil if none is needed or possible.
func (c *Coverage) desiredSpec(r role) *policyv1.PodDisruptionBudgetSpec {
	pods := c.uncoveredPods(r)
	if len(pods) == 0 || c.isOff() {
		return nil
	}
	// maxUnavailable would count against all replicas of the pods' workloads, also those that the budget does not cover.
	spec := &policyv1.PodDisruptionBudgetSpec{Selector: selectorOf(pods), MinAvailable: allButOneOf(pods).MinAvailable}
	selected := slices.DeleteFunc(c.coveredPods(spec.Selector), podInfo.isLeftBehind)
	if len(spec.Selector.MatchExpressions) == 0 || len(selected) > len(pods) {
		return nil
	}
	if r == followerRole { // a follower that is down relays nothing
		spec.UnhealthyPodEvictionPolicy = new(policyv1.AlwaysAllow)
	}
	return spec
}

// selectorOf selects pods of StatefulSets by their names, and other pods by the labels that all of them have.
func selectorOf(pods []podInfo) *metav1.LabelSelector {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(pods[0].labels)), func(key string) bool {
		namesRevision := key == appsv1.DefaultDeploymentUniqueLabelKey || key == appsv1.ControllerRevisionHashLabelKey
		return namesRevision || slices.ContainsFunc(pods, func(pod podInfo) bool { return !pod.labels.Has(key) })
	})
	if slices.Contains(keys, appsv1.StatefulSetPodNameLabel) {
		keys = []string{appsv1.StatefulSetPodNameLabel}
	}
	selector := &metav1.LabelSelector{}
	for _, key := range keys {
		var values []string
		for _, pod := range pods {
			values = append(values, pod.labels[key])
		}
		slices.Sort(values)
		selector.MatchExpressions = append(selector.MatchExpressions,
			metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpIn, Values: slices.Compact(values)})
	}
	return selector
}

// Ensure creates, updates and deletes Rollcall's own budgets. isComplete is false while a pod of the network is missing.
// An existing budget then changes only to give way to another.
func (c *Coverage) Ensure(ctx context.Context, isComplete bool) error {
	api, ns := c.clients.Kube.PolicyV1().PodDisruptionBudgets(c.clients.Namespace), c.clients.Namespace
	for _, r := range []role{validatorRole, followerRole} {
		name, desired, existing := c.ownName(r), c.desiredSpec(r), c.ownBudget(r)
		var verb string
		var err error
		switch {
		case existing == nil && desired != nil:
			verb, err = "create", c.create(ctx, name, *desired)
			c.Guarded = append(c.Guarded, name)
		case existing == nil, !isComplete && !c.isOff() && !c.overlaps(existing):
		case desired == nil:
			verb, err = "delete", api.Delete(ctx, name, metav1.DeleteOptions{})
			c.Guarded = slices.DeleteFunc(c.Guarded, func(guarded string) bool { return guarded == name })
		default:
			verb, err = "patch", c.update(ctx, existing, *desired)
		}
		if err != nil && !apierrors.IsAlreadyExists(err) && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) { // else another process was faster
			return kube.WrapAPIError(err, verb, "poddisruptionbudgets.policy", ns, name)
		}
	}
	return nil
}

// overlaps reports whether another budget covers one of a budget's pods.
func (c *Coverage) overlaps(own *policyv1.PodDisruptionBudget) bool {
	return slices.ContainsFunc(c.pods, func(pod podInfo) bool {
		return covers(own.Spec.Selector, pod) && slices.ContainsFunc(c.budgets, func(other policyv1.PodDisruptionBudget) bool {
			return other.Name != own.Name && covers(other.Spec.Selector, pod)
		})
	})
}

func (c *Coverage) create(ctx context.Context, name string, spec policyv1.PodDisruptionBudgetSpec) error {
	// Each cluster's copy of the network has another UID.
	owner, err := c.clients.Dynamic.Resource(v1alpha1.NetworkResource).Namespace(c.clients.Namespace).Get(ctx, c.network.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	_, err = c.clients.Kube.PolicyV1().PodDisruptionBudgets(c.clients.Namespace).Create(ctx, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Labels: map[string]string{"app.kubernetes.io/name": "rollcall", "app.kubernetes.io/part-of": "rollcall"},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: owner.GetAPIVersion(), Kind: owner.GetKind(), Name: owner.GetName(), UID: owner.GetUID()}},
		},
		Spec: spec,
	}, metav1.CreateOptions{FieldManager: fieldmanager.RollcallName})
	return err
}

// update writes a budget's selector together with its limit, which a closed budget has in its record.
func (c *Coverage) update(ctx context.Context, existing *policyv1.PodDisruptionBudget, desired policyv1.PodDisruptionBudgetSpec) error {
	b, err := c.stateOf(existing, "")
	if err != nil || reflect.DeepEqual(existing.Spec.Selector, desired.Selector) && b.original.equals(settingOf(desired)) {
		return err
	}
	patch := settingPatch(settingOf(existing.Spec), settingOf(desired))
	if b.closure != nil {
		b.closure.setting = settingOf(desired)
		patch = settingPatch(settingOf(existing.Spec), setting{})
		patch.Metadata.Annotations = b.closure.annotations(existing)
	}
	patch.Spec["selector"], patch.Metadata.ResourceVersion = desired.Selector, existing.ResourceVersion
	_, err = c.clients.Kube.PolicyV1().PodDisruptionBudgets(c.clients.Namespace).
		Patch(ctx, existing.Name, types.MergePatchType, patch.encode(), metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
	return err
}
