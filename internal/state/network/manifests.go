package network

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file decides the desired number of validators (the count) when manifests, users and Rollcall all write it. A
// count is accepted once a run has planned an operation for it; status.wanted then records it.
//
// A count in a manifest is ambiguous. It is a request if the file was just edited, but not if a tool reapplies an old
// file. Rollcall therefore records each field manager's last count in status.manifests, and treats a count as a request
// only if the same manager applied a different count before. The managers come from metadata.managedFields.

// lastAppliedManager is the manager name under which the annotation of client-side apply is recorded. The annotation
// has the manifest's count even if the field already had that value, and so was not written.
const lastApplied = "last-applied-configuration"

// manifestCount is the value of spec.validators in one field manager's manifest.
type manifestCount struct {
	by     string
	number int32
	owner  bool // the manager owns the field, so it applied the count after Rollcall's last write
	quiet  bool // the manager uses Update, which leaves no trace in managedFields if the value is unchanged
}

// manifestCounts returns the counts that manifests specify for an object. current is its spec.validators.
func manifestCounts(object metav1.Object, current int32) (counts []manifestCount) {
	for _, entry := range object.GetManagedFields() {
		writer, isUpdate := fieldmanager.Of(entry), entry.Operation == metav1.ManagedFieldsOperationUpdate
		if writer.Kind != fieldmanager.Manifest || current == 0 || !fieldmanager.Has(entry, "spec", "validators") {
			continue
		}
		// The count of a client-side apply is read from its annotation, below.
		if isUpdate && fieldmanager.Has(entry, "metadata", "annotations", corev1.LastAppliedConfigAnnotation) {
			continue
		}
		counts = append(counts, manifestCount{by: writer.Name, number: current, owner: true, quiet: isUpdate})
	}
	var file map[string]map[string]json.RawMessage
	var fileCount int32
	text := object.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	// Top-level fields such as kind are not objects and cause an error, but spec is still decoded.
	_ = json.Unmarshal([]byte(text), &file)
	if json.Unmarshal(file["spec"]["validators"], &fileCount) == nil && fileCount > 0 {
		counts = append(counts, manifestCount{by: lastApplied + fieldmanager.Cluster(object.GetManagedFields()), number: fileCount})
	}
	return counts
}

// isNewRequest reports whether a manifest's count is a new request. The count must differ from the same manager's
// previous count, and from the latest count of any manifest. A manager's first count is never new, because its file may
// be old.
//
// A manager that uses Update leaves no trace when it writes an unchanged value. If there is such a manager, a count
// that Rollcall itself has written since is not new either, because the manifest may have changed to that count at that
// time without being noticed.
func isNew(recorded []v1alpha1.ManifestNumbers, candidate manifestCount) bool {
	anyUsesUpdate := candidate.quiet || slices.ContainsFunc(recorded, func(m v1alpha1.ManifestNumbers) bool { return m.Quiet })
	latestManifestCount, rollcallCounts := int32(0), 0
	for i := range recorded {
		recordedCount := recorded[i].Validators
		switch {
		case recorded[i].By == fieldManager:
			rollcallCounts++
			if anyUsesUpdate && (recordedCount == candidate.number || rollcallCounts >= maxOwn) {
				return false
			}
		case recorded[i].By == candidate.by:
			return recordedCount != candidate.number && (latestManifestCount == 0 || latestManifestCount != candidate.number)
		case latestManifestCount == 0:
			latestManifestCount = recordedCount
		}
	}
	return false
}

// The CRD's limit on the entries of status.manifests, and how many of them may be Rollcall's own counts.
const (
	maxManifestCounts = 64
	maxOwn            = 32
)

// addManifestCounts adds counts to status.manifests, newest first, and reports whether that changed it.
func note(recorded *[]v1alpha1.ManifestNumbers, counts []manifestCount) (changed bool) {
	for _, specified := range counts {
		rollcallIndex := slices.IndexFunc(*recorded, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldManager })
		i := slices.IndexFunc(*recorded, func(m v1alpha1.ManifestNumbers) bool { return m.By == specified.by })
		reapplied := specified.owner && rollcallIndex >= 0 && rollcallIndex < i // reapplied after Rollcall wrote its own count
		if i >= 0 && (*recorded)[i].Validators == specified.number && !reapplied {
			continue
		}
		if i >= 0 {
			*recorded = slices.Delete(*recorded, i, i+1)
		}
		*recorded = slices.Insert(*recorded, 0, v1alpha1.ManifestNumbers{By: specified.by, Quiet: specified.quiet, Validators: specified.number})
		changed = true
	}
	*recorded = (*recorded)[:min(len(*recorded), maxManifestCounts)]
	return changed
}

// addRollcallCount adds a count that Rollcall writes to spec.validators to status.manifests.
func noteOwn(recorded *[]v1alpha1.ManifestNumbers, validators int32) {
	rollcallCounts := 0
	others := slices.DeleteFunc(slices.Clone(*recorded), func(m v1alpha1.ManifestNumbers) bool {
		if m.By != fieldManager {
			return false
		}
		rollcallCounts++
		return m.Validators == validators || rollcallCounts >= maxOwn
	})
	*recorded = slices.Insert(others, 0, v1alpha1.ManifestNumbers{By: fieldManager, Validators: validators})
	*recorded = (*recorded)[:min(len(*recorded), maxManifestCounts)]
}

// RecordManifestCounts records the manifests' current counts in status.manifests, and reports whether that changed it.
func Note(n *v1alpha1.ValidatorNetwork) (changed bool) {
	return note(&n.Status.Manifests, manifestCounts(n, n.Spec.Validators))
}

// PendingManifestChange describes the tool, such as a GitOps controller, that has applied a count other than its
// recorded count; empty if there is none. Such a tool may still be in the middle of its change. kubectl is ignored,
// because it applies a whole change in one request.
func Changing(n *v1alpha1.ValidatorNetwork) string {
	for _, specified := range manifestCounts(n, n.Spec.Validators) {
		i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == specified.by })
		byTool := specified.owner && !specified.quiet && !strings.HasPrefix(specified.by, "kubectl")
		if byTool && i >= 0 && n.Status.Manifests[i].Validators != specified.number {
			return fmt.Sprintf("%s specifies %d", specified.by, specified.number)
		}
	}
	return ""
}

// manifestAppliers are field managers that write whole manifests, although managedFields records an Update for them.
var appliers = []string{"kubectl-replace", "helm", "argocd-controller", "Terraform"}

// ReplicasWriter returns the field manager that set a StatefulSet's replicas, and whether the value is a deliberate
// request. It is deliberate if it comes from a manual change, or from a controller that does not apply
// manifests. A manifest may only repeat an old value, or omit the field so that Kubernetes sets the default.
func Scaler(set *appsv1.StatefulSet) (manager string, deliberate bool) {
	if len(set.ManagedFields) == 0 {
		return "an unknown client", true
	}
	for _, entry := range set.ManagedFields {
		if !fieldmanager.Has(entry, "spec", "replicas") {
			continue
		}
		writer := fieldmanager.Of(entry)
		applied := entry.Operation == metav1.ManagedFieldsOperationApply || slices.Contains(appliers, writer.Name) ||
			fieldmanager.Has(entry, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
		return writer.Name, writer.Kind != fieldmanager.Manifest || !applied
	}
	// The field has no manager. With this annotation, an admission policy keeps manifests from changing the replicas,
	// so the change was manual. Kubernetes records kubectl scale as a manager only for a field that already has a
	// manager.
	if set.Annotations[workload.KeptAnnotation] != "" {
		return "kubectl scale", true
	}
	return "a manifest without replicas", false
}

// CountInputs are the inputs of the desired count that are not in the ValidatorNetwork. Zero means unknown.
type Facts struct {
	Runs  int32 // the number of validators that run, such as the StatefulSet's replicas
	Token int64 // highest fencing token of the DeploymentLock
}

// TargetCount returns the desired count. If none was specified, it returns the running count, raised to the safety
// minimum.
func Target(n *v1alpha1.ValidatorNetwork, inputs Facts) int32 {
	if desired := DesiredFor(n, inputs).Wanted; desired > 0 {
		return desired
	}
	return max(inputs.Runs, n.Spec.Safety.MinValidators)
}

// DesiredCount is the desired validator count of a network, and its origin.
type Desired struct {
	// Count is the desired number of validators; 0 if none was specified.
	Wanted int32
	// ChangedBy is the client that changed the count since the last accepted plan; nil if none did.
	New *fieldmanager.Writer
	// OverriddenManifest is a manifest's count that is not in effect; nil if there is none.
	Overridden *v1alpha1.ManifestNumbers
	// IgnoredManager is the field manager of a manifest that sets spec.wanted; empty if there is none. That manifest's
	// value is ignored, because manifests must use spec.validators.
	Copied string
}

// Advice explains how to resolve a manifest's count that is not in effect; empty if there is none.
func (d Desired) Advice(n *v1alpha1.ValidatorNetwork) remedy.Advice {
	manifest := d.Overridden
	if manifest == nil {
		return remedy.None
	}
	origin := ""
	if op := countSetter(n, d.Wanted); op != nil && op.User != "" {
		origin = fmt.Sprintf(" since %s's %s", op.User, op.Type)
	}
	return remedy.New("%s specifies %d validators, but the desired count is %d%s; to keep %d, set that count in the manifest or remove the field; to change to %d: %s",
		manifest.By, manifest.Validators, d.Wanted, origin, d.Wanted, manifest.Validators, remedy.Scale(manifest.Validators))
}

// ResolveDesiredCount decides how many validators the network should have. It uses the first of these that applies:
//
//  1. spec.wanted, if a user, an autoscaler or a run has changed it.
//  2. spec.validators, if a user or a run of another Rollcall version has changed it, or a manifest
//     that specified a different count before.
//  3. The count of the last accepted plan.
func DesiredFor(n *v1alpha1.ValidatorNetwork, inputs Facts) Desired {
	desired := Desired{Wanted: accepted(n, inputs)}
	acceptedCount := desired.Wanted
	if specified := n.Spec.Wanted; specified != 0 {
		writers := fieldmanager.Writers(n.ManagedFields, "spec", "wanted")
		i := slices.IndexFunc(writers, func(other fieldmanager.Writer) bool { return other.Kind != fieldmanager.Manifest })
		switch {
		case i < 0 && len(writers) > 0:
			desired.Copied = writers[0].Name
		case specified == acceptedCount:
		case i >= 0:
			desired.Wanted, desired.New = specified, &writers[i]
		default: // managedFields were cleared, which only a manual change does
			desired.Wanted, desired.New = specified, &fieldmanager.Writer{Name: "an unknown client", Kind: fieldmanager.Manual}
		}
	}
	specified := n.Spec.Validators
	if specified == 0 || specified == desired.Wanted {
		return desired
	}
	writers := fieldmanager.Writers(n.ManagedFields, "spec", "validators")
	if desired.New == nil && specified != acceptedCount {
		desired.New = changedBy(n, writers)
	}
	if desired.New != nil && desired.Wanted == acceptedCount {
		desired.Wanted = specified
		return desired
	}
	for _, writer := range writers {
		if writer.Kind == fieldmanager.Manifest {
			desired.Overridden = &v1alpha1.ManifestNumbers{By: writer.Name, Validators: specified}
		}
	}
	return desired
}

// deliberateWriter returns the field manager that deliberately changed spec.validators; nil if there is none.
func changedBy(n *v1alpha1.ValidatorNetwork, writers []fieldmanager.Writer) *fieldmanager.Writer {
	for _, w := range writers {
		if w.Kind != fieldmanager.Manifest {
			return &w
		}
	}
	for _, specified := range manifestCounts(n, n.Spec.Validators) {
		if specified.number == n.Spec.Validators && isNew(n.Status.Manifests, specified) {
			return &fieldmanager.Writer{Name: specified.by, Kind: fieldmanager.Manifest}
		}
	}
	return nil
}

// lastAcceptedCount returns the count of the last accepted plan, or spec.validators if there was none.
func accepted(n *v1alpha1.ValidatorNetwork, inputs Facts) int32 {
	if n.Status.Wanted > 0 {
		return n.Status.Wanted
	}
	managedBefore := n.Status.LastOperation != nil || max(n.Status.Token, n.Spec.Token) > 0
	switch {
	case !managedBefore && inputs.Token > 0 && inputs.Runs > 0:
		// The ValidatorNetwork was deleted and recreated. Its manifest may be old, so keep the running count.
		return max(inputs.Runs, n.Spec.Safety.MinValidators)
	case managedBefore && !setDeliberately(fieldmanager.Writers(n.ManagedFields, "spec", "validators")):
		// An earlier Rollcall release, which did not write status.wanted, has managed the network. A manifest has
		// overwritten the count since, so the accepted count is only in the history.
		if previous := lastAccepted(n, inputs.Runs); previous > 0 {
			return previous
		}
	}
	return n.Spec.Validators
}

// isSetDeliberately reports whether a user or a run is among the writers of a field, or whether the writers are
// unknown.
func setDeliberately(writers []fieldmanager.Writer) bool {
	return len(writers) == 0 || slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind != fieldmanager.Manifest })
}

// acceptedCountFromHistory returns the count of the newest operation whose plan was accepted; 0 if there is none.
func lastAccepted(n *v1alpha1.ValidatorNetwork, running int32) int32 {
	if op := n.Status.LastOperation; op != nil && op.Phase != v1alpha1.OperationSucceeded && op.Plan != "" {
		if running > 0 { // the unfinished operation may have been rolled back
			return max(running, n.Spec.Safety.MinValidators)
		}
		return op.Validators
	}
	for _, op := range Operations(n) {
		if op.Phase == v1alpha1.OperationSucceeded && op.Validators > 0 {
			return op.Validators
		}
	}
	return 0
}

// OperationsNewestFirst returns the last operation followed by the history, newest first.
func Operations(n *v1alpha1.ValidatorNetwork) (ops []v1alpha1.Operation) {
	if op := n.Status.LastOperation; op != nil {
		ops = append(ops, *op)
	}
	return append(ops, n.Status.History...)
}

// LatestManifestSpecifies reports whether the most recently applied manifest specifies the given number of validators.
// If Rollcall withdrew that count, the manifest would make it the desired count again.
func Says(n *v1alpha1.ValidatorNetwork, validators int32) bool {
	i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By != fieldManager })
	return i >= 0 && n.Status.Manifests[i].Validators == validators
}
