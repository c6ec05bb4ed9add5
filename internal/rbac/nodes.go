package rbac

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	authorizationv1 "k8s.io/api/authorization/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/kube"
)

// This file lets a namespace's runs read Nodes and PersistentVolumes. Otherwise a run would delete a pod whose volume is on a
// cordoned Kubernetes node, and the pod would not return.

// CannotReadNodes describes the risk of a namespace without that permission.
const CannotReadNodes = "runs cannot read Nodes, so they may delete a pod whose volume is on a cordoned Kubernetes node"

// NodeReaderName returns the name of the ClusterRole and its binding.
func NodeReaderName(namespace string) string { return "rollcall-nodes-" + namespace }

// nodeReader returns the ClusterRole and its binding for the ServiceAccounts of a namespace.
func nodeReader(namespace string) (*rbacv1.ClusterRole, *rbacv1.ClusterRoleBinding) {
	grant := newGrant(NodeReaderName(namespace), namespace, nil, append(slices.Clone(ServiceAccounts), CrossClusterAccount))
	meta := metav1.ObjectMeta{Name: grant.Role.Name, Labels: grant.Role.Labels}
	role := &rbacv1.ClusterRole{TypeMeta: typeOf("ClusterRole"), ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"nodes", "persistentvolumes"}, Verbs: []string{"get", "list"}},
	}}
	return role, &rbacv1.ClusterRoleBinding{
		TypeMeta: typeOf("ClusterRoleBinding"), ObjectMeta: meta, Subjects: grant.Binding.Subjects,
		RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: role.Kind, Name: role.Name},
	}
}

// LacksNodeReader reports whether the runs of a namespace are known to be denied the Nodes.
func LacksNodeReader(ctx context.Context, clients *kube.Clients) bool {
	namespace := clients.Namespace
	review, err := clients.Kube.AuthorizationV1().LocalSubjectAccessReviews(namespace).Create(ctx, &authorizationv1.LocalSubjectAccessReview{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace},
		Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + namespace + ":" + ServiceAccounts[0],
			Groups:             []string{"system:serviceaccounts", "system:serviceaccounts:" + namespace, "system:authenticated"},
			ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: namespace, Verb: "list", Resource: "nodes"},
		},
	}, metav1.CreateOptions{})
	return err == nil && !review.Status.Allowed
}

// ApplyNodeReader grants the permission, with objects that are deleted with the namespace.
func ApplyNodeReader(ctx context.Context, clients *kube.Clients, dryRun bool) error {
	namespace, err := clients.Kube.CoreV1().Namespaces().Get(ctx, clients.Namespace, metav1.GetOptions{})
	if err != nil {
		return kube.WrapAPIError(err, "get", "namespaces", "", clients.Namespace)
	}
	role, binding := nodeReader(namespace.Name)
	owners := []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: namespace.Name, UID: namespace.UID}}
	role.OwnerReferences, binding.OwnerReferences = owners, owners
	roleJSON, roleErr := json.Marshal(role)
	bindingJSON, bindingErr := json.Marshal(binding)
	if err := errors.Join(roleErr, bindingErr); err != nil {
		return err
	}
	if _, err := clients.Kube.RbacV1().ClusterRoles().Patch(ctx, role.Name, types.ApplyPatchType, roleJSON, applyOptions(dryRun)); err != nil || dryRun {
		return kube.WrapAPIError(err, "apply", "clusterroles", "", role.Name)
	}
	_, err = clients.Kube.RbacV1().ClusterRoleBindings().Patch(ctx, binding.Name, types.ApplyPatchType, bindingJSON, applyOptions(dryRun))
	return kube.WrapAPIError(err, "apply", "clusterrolebindings", "", binding.Name)
}
