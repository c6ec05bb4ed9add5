package fieldmanager

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
)

// This file determines which deployment tool, such as Helm, Flux or Argo CD, manages an object. Such a tool may
// overwrite Rollcall's changes from its own source, such as Git or a Helm release.
//
// In this file, "entry" alone means one data key of a Secret. An item of metadata.managedFields is called a
// "managedFields entry".

// The field manager names with which Flux and Argo CD apply plain manifests.
const (
	Flux   = "kustomize-controller"
	ArgoCD = "argocd-controller"
)

// fluxHelm is the field manager name with which Flux installs Helm charts.
const fluxHelm = "helm-controller"

var toolsByManager = map[string]string{Flux: "Flux", fluxHelm: "Flux", ArgoCD: "Argo CD", "helm": "Helm"}

// trackingKeys are the labels and annotations by which deployment tools recognize their objects.
var trackingKeys = []struct{ key, tool string }{
	{"meta.helm.sh/release-name", "Helm"},
	{"argocd.argoproj.io/tracking-id", "Argo CD"},
	{"argocd.argoproj.io/instance", "Argo CD"},
	{"kustomize.toolkit.fluxcd.io/name", "Flux"},
	{"helm.toolkit.fluxcd.io/name", "Flux"},
	{"reconcile.external-secrets.io/data-hash", "External Secrets Operator"},
}

// ManagingTool names the controller or the tool that has marked an object as its own; empty if there is none.
func ManagingTool(object metav1.Object) string {
	if c := metav1.GetControllerOf(object); c != nil {
		return c.Kind + " " + c.Name
	}
	for _, m := range trackingKeys {
		if object.GetAnnotations()[m.key] != "" || object.GetLabels()[m.key] != "" {
			return m.tool
		}
	}
	return ""
}

// SecretDeployer names the tool that writes a Secret from a source such as Git, a Helm release or a secret store.
// It is empty if there is none. kubectl does not count, because it keeps no copy that it could apply again.
func SecretDeployer(secret *corev1.Secret) string {
	tool := ManagingTool(secret)
	for _, e := range secret.ManagedFields {
		if isDeploymentTool(e) {
			tool = cmp.Or(tool, toolsByManager[e.Manager], e.Manager)
		}
	}
	return tool
}

// DeployerSourceHasEntry reports whether the Secret's metadata shows that an entry exists in the source from which the Secret is
// deployed, such as Git.
func DeployerSourceHasEntry(secret *corev1.Secret, entry string) bool {
	return DeployerWroteEntry(secret, entry) || slices.ContainsFunc(secret.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		applied := OwnsField(e, "metadata", "annotations", corev1.LastAppliedConfigAnnotation) && lastAppliedHasEntry(secret, entry)
		return isDeploymentTool(e) && (applied || OwnsField(e, "stringData", entry))
	})
}

// DeployerWroteEntry reports whether the Secret's deployment tool has written the present value of an entry.
func DeployerWroteEntry(secret *corev1.Secret, entry string) bool {
	return slices.ContainsFunc(secret.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return isDeploymentTool(e) && OwnsField(e, "data", entry) })
}

// isDeploymentTool reports whether a managedFields entry of a Secret belongs to a tool that would write the Secret
// again.
func isDeploymentTool(e metav1.ManagedFieldsEntry) bool {
	if strings.HasPrefix(e.Manager, "kubectl") || WriterOf(e).Kind != KindManifest {
		return false
	}
	for _, m := range trackingKeys {
		if OwnsField(e, "metadata", "annotations", m.key) || OwnsField(e, "metadata", "labels", m.key) {
			return true
		}
	}
	owns := func(path ...string) bool { return LastManager([]metav1.ManagedFieldsEntry{e}, path...) != "" }
	reapplies := e.Operation == metav1.ManagedFieldsOperationApply || owns("metadata", "ownerReferences")
	ownsData := owns("data") || owns("stringData")
	return toolsByManager[e.Manager] != "" || reapplies && ownsData
}

// lastAppliedHasEntry reports whether the manifest of the last client-side apply has the given data key.
func lastAppliedHasEntry(secret *corev1.Secret, entry string) bool {
	var manifest corev1.Secret
	err := json.Unmarshal([]byte(secret.Annotations[corev1.LastAppliedConfigAnnotation]), &manifest)
	return err == nil && (len(manifest.Data[entry]) > 0 || manifest.StringData[entry] != "")
}

// GitOpsTool returns "Flux" or "Argo CD" if that tool deploys the object, from a plain manifest or a Helm chart.
// Otherwise it returns "".
func GitOpsTool(object metav1.Object) string {
	var tools []string
	for _, m := range trackingKeys {
		if object.GetAnnotations()[m.key] != "" || object.GetLabels()[m.key] != "" {
			tools = append(tools, m.tool)
		}
	}
	for _, e := range object.GetManagedFields() {
		tools = append(tools, toolsByManager[e.Manager])
	}
	for _, tool := range tools {
		if tool == toolsByManager[Flux] || tool == toolsByManager[ArgoCD] {
			return tool
		}
	}
	return ""
}

// isGitOps reports whether a managedFields entry belongs to Flux or Argo CD.
func isGitOps(e metav1.ManagedFieldsEntry) bool {
	return e.Manager == Flux || e.Manager == fluxHelm || e.Manager == ArgoCD
}

// GitOpsAppliedAt returns when Flux or Argo CD last changed an object; zero if neither has.
func GitOpsAppliedAt(object metav1.Object) (at time.Time) {
	for _, e := range object.GetManagedFields() {
		if isGitOps(e) && e.Time != nil && e.Time.After(at) {
			at = e.Time.Time
		}
	}
	return at
}

// ShareWithGitOps makes Flux or Argo CD a co-owner of the fields that Rollcall owns below a path.
//
// Suppose that Rollcall has added an environment variable to a pod template, and a user wants a Git commit to remove
// it. The tool deploys the commit by server-side apply, which removes only fields that the tool owns. So the variable
// would stay, unless the tool owns it too.
func ShareWithGitOps(fields []metav1.ManagedFieldsEntry, path ...string) []metav1.ManagedFieldsEntry {
	toolIndex := slices.IndexFunc(fields, func(e metav1.ManagedFieldsEntry) bool {
		return isGitOps(e) && e.Operation == metav1.ManagedFieldsOperationApply
	})
	rollcallIndex := slices.IndexFunc(fields, func(e metav1.ManagedFieldsEntry) bool { return WriterOf(e).Kind == KindRollcall })
	if toolIndex < 0 || rollcallIndex < 0 {
		return fields
	}
	toolFields, toolParsed := fieldSet(fields[toolIndex])
	rollcallFields, rollcallParsed := fieldSet(fields[rollcallIndex])
	if !toolParsed || !rollcallParsed {
		return fields
	}
	outsidePath := rollcallFields.RecursiveDifference(fieldpath.NewSet(fieldPath(path)))
	raw, err := toolFields.Union(rollcallFields.Difference(outsidePath)).ToJSON()
	if err != nil {
		return fields
	}
	fields = slices.Clone(fields)
	fields[toolIndex].FieldsV1 = metav1.NewFieldsV1(string(raw))
	return fields
}
