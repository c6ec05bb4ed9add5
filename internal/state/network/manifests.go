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
// count is accepted once a run (the Workflow, Job or Pod that carries out an operation) has made a plan to reach it;
// status.wanted then records it.
//
// A count in a manifest is ambiguous. It is a request if the file was just edited, but not if a tool reapplies an old
// file. Rollcall therefore records each field manager's last count in status.manifests, and treats a count as a request
// only if the same manager applied a different count before. The managers come from metadata.managedFields.

// lastAppliedManager is the name in status.manifests for a count that comes from kubectl's last-applied-configuration
// annotation. Client-side apply does not write a field that already has the right value, so only that annotation
// reliably shows the manifest's count.
const lastAppliedManager = "last-applied-configuration"

// manifestCount is the value of spec.validators in one field manager's manifest.
type manifestCount struct {
	manager    string
	validators int32
	ownsField  bool // the manager owns the field, so it applied the count after Rollcall's last write
	usesUpdate bool // the manager uses Update, which leaves no trace in managedFields if the value is unchanged
}

// manifestCounts returns the counts that manifests specify for an object. current is its spec.validators.
func manifestCounts(object metav1.Object, current int32) (counts []manifestCount) {
	for _, entry := range object.GetManagedFields() {
		writer, isUpdate := fieldmanager.WriterOf(entry), entry.Operation == metav1.ManagedFieldsOperationUpdate
		if writer.Kind != fieldmanager.KindManifest || current == 0 || !fieldmanager.OwnsField(entry, "spec", "validators") {
			continue
		}
		// The count of a client-side apply is read from its annotation, below.
		if isUpdate && fieldmanager.OwnsField(entry, "metadata", "annotations", corev1.LastAppliedConfigAnnotation) {
			continue
		}
		counts = append(counts, manifestCount{manager: writer.Name, validators: current, ownsField: true, usesUpdate: isUpdate})
	}
	var file map[string]map[string]json.RawMessage
	var fileCount int32
	text := object.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	// Top-level fields such as kind are not objects and cause an error, but spec is still decoded.
	_ = json.Unmarshal([]byte(text), &file)
	if json.Unmarshal(file["spec"]["validators"], &fileCount) == nil && fileCount > 0 {
		counts = append(counts, manifestCount{manager: lastAppliedManager + fieldmanager.ClusterSuffix(object.GetManagedFields()), validators: fileCount})
	}
	return counts
}

// isNewRequest reports whether a manifest's count is a new request. The count must differ from two earlier counts: the
// same manager's previous count, and the count of the most recently applied manifest. A manager's first count is never
// new, because its file may be old.
//
// A manager that uses Update, as opposed to server-side apply, leaves no trace in managedFields when it writes an
// unchanged value. Suppose that Rollcall scales from 4 to 5, and a user then changes the manifest from 4 to 5. That
// write leaves no trace, so the manifest's recorded count stays 4. Rollcall later scales to 6. When the manifest is
// reapplied, its 5 looks new, but is not. So if any manager uses Update, there is one more rule: a count is not new if
// Rollcall itself has written it after the manager's previous count.
//
// recorded is status.manifests, newest first. Its field Quiet marks a manager that uses Update.
func isNewRequest(recorded []v1alpha1.ManifestNumbers, candidate manifestCount) bool {
	anyUsesUpdate := candidate.usesUpdate || slices.ContainsFunc(recorded, func(m v1alpha1.ManifestNumbers) bool { return m.Quiet })
	latestManifestCount, rollcallCounts := int32(0), 0
	for i := range recorded {
		recordedCount := recorded[i].Validators
		switch {
		case recorded[i].By == fieldManager:
			rollcallCounts++
			// At maxRollcallCounts, older counts of Rollcall have been dropped, and any of them could have matched.
			if anyUsesUpdate && (recordedCount == candidate.validators || rollcallCounts >= maxRollcallCounts) {
				return false
			}
		case recorded[i].By == candidate.manager:
			return recordedCount != candidate.validators && (latestManifestCount == 0 || latestManifestCount != candidate.validators)
		case latestManifestCount == 0:
			latestManifestCount = recordedCount
		}
	}
	return false
}

// maxManifestCounts is the CRD's limit for the length of status.manifests. That list also records the counts that
// Rollcall itself has written, and maxRollcallCounts limits those entries.
const (
	maxManifestCounts = 64
	maxRollcallCounts = 32
)

// addManifestCounts adds counts to status.manifests, newest first, and reports whether that changed it.
func addManifestCounts(recorded *[]v1alpha1.ManifestNumbers, counts []manifestCount) (changed bool) {
	for _, specified := range counts {
		rollcallIndex := slices.IndexFunc(*recorded, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldManager })
		i := slices.IndexFunc(*recorded, func(m v1alpha1.ManifestNumbers) bool { return m.By == specified.manager })
		reapplied := specified.ownsField && rollcallIndex >= 0 && rollcallIndex < i // reapplied after Rollcall wrote its own count
		if i >= 0 && (*recorded)[i].Validators == specified.validators && !reapplied {
			continue
		}
		if i >= 0 {
			*recorded = slices.Delete(*recorded, i, i+1)
		}
		*recorded = slices.Insert(*recorded, 0, v1alpha1.ManifestNumbers{By: specified.manager, Quiet: specified.usesUpdate, Validators: specified.validators})
		changed = true
	}
	*recorded = (*recorded)[:min(len(*recorded), maxManifestCounts)]
	return changed
}

// addRollcallCount records in status.manifests that Rollcall itself has set spec.validators to the given count.
func addRollcallCount(recorded *[]v1alpha1.ManifestNumbers, validators int32) {
	rollcallCounts := 0
	others := slices.DeleteFunc(slices.Clone(*recorded), func(m v1alpha1.ManifestNumbers) bool {
		if m.By != fieldManager {
			return false
		}
		rollcallCounts++
		return m.Validators == validators || rollcallCounts >= maxRollcallCounts
	})
	*recorded = slices.Insert(others, 0, v1alpha1.ManifestNumbers{By: fieldManager, Validators: validators})
	*recorded = (*recorded)[:min(len(*recorded), maxManifestCounts)]
}

// RecordManifestCounts records the manifests' current counts in status.manifests, and reports whether that changed it.
func RecordManifestCounts(n *v1alpha1.ValidatorNetwork) (changed bool) {
	return addManifestCounts(&n.Status.Manifests, manifestCounts(n, n.Spec.Validators))
}

// PendingManifestChange reports a tool, such as a GitOps controller, whose latest count differs from its count in
// status.manifests. The result is a text such as "kustomize-controller specifies 5", or empty if there is no such tool.
// The tool might still be in the middle of a change that takes several writes. kubectl is ignored, because it applies a
// whole change in one request.
func PendingManifestChange(n *v1alpha1.ValidatorNetwork) string {
	for _, specified := range manifestCounts(n, n.Spec.Validators) {
		i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == specified.manager })
		byTool := specified.ownsField && !specified.usesUpdate && !strings.HasPrefix(specified.manager, "kubectl")
		if byTool && i >= 0 && n.Status.Manifests[i].Validators != specified.validators {
			return fmt.Sprintf("%s specifies %d", specified.manager, specified.validators)
		}
	}
	return ""
}

// manifestAppliers are field managers that write whole manifests, although managedFields records an Update for them.
var manifestAppliers = []string{"kubectl-replace", "helm", "argocd-controller", "Terraform"}

// ReplicasWriter returns the field manager that set a StatefulSet's replicas, and whether the value is a deliberate
// request. It is deliberate if it comes from a manual change, or from a controller that does not apply manifests. A
// value from a manifest is not deliberate, because the manifest might just repeat an old value, or omit the field so
// that Kubernetes sets the default.
func ReplicasWriter(set *appsv1.StatefulSet) (manager string, deliberate bool) {
	if len(set.ManagedFields) == 0 {
		return "an unknown client", true
	}
	for _, entry := range set.ManagedFields {
		if !fieldmanager.OwnsField(entry, "spec", "replicas") {
			continue
		}
		writer := fieldmanager.WriterOf(entry)
		applied := entry.Operation == metav1.ManagedFieldsOperationApply || slices.Contains(manifestAppliers, writer.Name) ||
			fieldmanager.OwnsField(entry, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
		return writer.Name, writer.Kind != fieldmanager.KindManifest || !applied
	}
	// The field has no manager, which has two possible causes: a manifest omits the field, or a user ran kubectl scale.
	// (Kubernetes records kubectl scale as a manager only for a field that already has a manager.) If the StatefulSet
	// has the following annotation, an admission policy keeps manifests from changing the replicas, so the cause is
	// kubectl scale.
	if set.Annotations[workload.KeepReplicasAnnotation] != "" {
		return "kubectl scale", true
	}
	return "a manifest without replicas", false
}

// CountInputs are the inputs of the desired count that are not in the ValidatorNetwork. Zero means unknown.
type CountInputs struct {
	RunningValidators int32 // the number of validators that run, such as the StatefulSet's replicas
	LockToken         int64 // highest fencing token of the DeploymentLock
}

// TargetCount returns the desired count. If none was specified, it returns the running count, raised to the safety
// minimum.
func TargetCount(n *v1alpha1.ValidatorNetwork, inputs CountInputs) int32 {
	if desired := ResolveDesiredCount(n, inputs).Count; desired > 0 {
		return desired
	}
	return max(inputs.RunningValidators, n.Spec.Safety.MinValidators)
}

// DesiredCount is the desired validator count of a network, and its origin.
type DesiredCount struct {
	// Count is the desired number of validators; 0 if none was specified.
	Count int32
	// ChangedBy is the client that changed the count since the last accepted plan; nil if none did.
	ChangedBy *fieldmanager.Writer
	// OverriddenManifest is a manifest's count that is not in effect; nil if there is none.
	OverriddenManifest *v1alpha1.ManifestNumbers
	// IgnoredManager is the field manager of a manifest that sets spec.wanted; empty if there is none. That manifest's
	// value is ignored, because manifests must use spec.validators.
	IgnoredManager string
}

// Advice explains how to resolve a manifest's count that is not in effect; empty if there is none.
func (d DesiredCount) Advice(n *v1alpha1.ValidatorNetwork) remedy.Advice {
	manifest := d.OverriddenManifest
	if manifest == nil {
		return remedy.None
	}
	origin := ""
	if op := operationThatSetCount(n, d.Count); op != nil && op.User != "" {
		origin = fmt.Sprintf(" since %s's %s", op.User, op.Type)
	}
	return remedy.New(
		"%s specifies %d validators, but the desired count is %d%s; to keep %d, set that count in the manifest or remove the field; to change to %d: %s",
		manifest.By, manifest.Validators, d.Count, origin, d.Count, manifest.Validators, remedy.Scale(manifest.Validators))
}

// ResolveDesiredCount decides how many validators the network should have. It uses the first of these that applies:
//
//  1. spec.wanted, if a user, an autoscaler or a run has changed it.
//  2. spec.validators, if a user or a run of another Rollcall version has changed it. A change by a manifest
//     counts too, if that manifest specified a different count before.
//  3. The count of the last accepted plan.
func ResolveDesiredCount(n *v1alpha1.ValidatorNetwork, inputs CountInputs) DesiredCount {
	desired := DesiredCount{Count: lastAcceptedCount(n, inputs)}
	acceptedCount := desired.Count
	if specified := n.Spec.Wanted; specified != 0 {
		writers := fieldmanager.Writers(n.ManagedFields, "spec", "wanted")
		i := slices.IndexFunc(writers, func(other fieldmanager.Writer) bool { return other.Kind != fieldmanager.KindManifest })
		switch {
		case i < 0 && len(writers) > 0: // only manifests have written the field
			desired.IgnoredManager = writers[0].Name
		case specified == acceptedCount:
		case i >= 0:
			desired.Count, desired.ChangedBy = specified, &writers[i]
		default: // managedFields were cleared, which only a manual change does
			desired.Count, desired.ChangedBy = specified, &fieldmanager.Writer{Name: "an unknown client", Kind: fieldmanager.KindManual}
		}
	}
	specified := n.Spec.Validators
	if specified == 0 || specified == desired.Count {
		return desired
	}
	writers := fieldmanager.Writers(n.ManagedFields, "spec", "validators")
	if desired.ChangedBy == nil && specified != acceptedCount {
		desired.ChangedBy = deliberateWriter(n, writers)
	}
	if desired.ChangedBy != nil && desired.Count == acceptedCount { // spec.validators was changed deliberately, and spec.wanted was not
		desired.Count = specified
		return desired
	}
	for _, writer := range writers {
		if writer.Kind == fieldmanager.KindManifest {
			desired.OverriddenManifest = &v1alpha1.ManifestNumbers{By: writer.Name, Validators: specified}
		}
	}
	return desired
}

// deliberateWriter returns the field manager that deliberately changed spec.validators; nil if there is none.
func deliberateWriter(n *v1alpha1.ValidatorNetwork, writers []fieldmanager.Writer) *fieldmanager.Writer {
	for _, w := range writers {
		if w.Kind != fieldmanager.KindManifest {
			return &w
		}
	}
	for _, specified := range manifestCounts(n, n.Spec.Validators) {
		if specified.validators == n.Spec.Validators && isNewRequest(n.Status.Manifests, specified) {
			return &fieldmanager.Writer{Name: specified.manager, Kind: fieldmanager.KindManifest}
		}
	}
	return nil
}

// lastAcceptedCount returns the count of the last accepted plan, or spec.validators if there was none.
func lastAcceptedCount(n *v1alpha1.ValidatorNetwork, inputs CountInputs) int32 {
	if n.Status.Wanted > 0 {
		return n.Status.Wanted
	}
	managedBefore := n.Status.LastOperation != nil || max(n.Status.Token, n.Spec.Token) > 0
	switch {
	case !managedBefore && inputs.LockToken > 0 && inputs.RunningValidators > 0:
		// The ValidatorNetwork was deleted and recreated. Its manifest may be old, so keep the running count.
		return max(inputs.RunningValidators, n.Spec.Safety.MinValidators)
	case managedBefore && !isSetDeliberately(fieldmanager.Writers(n.ManagedFields, "spec", "validators")):
		// An operation has run, but status.wanted is not set. A manifest may have overwritten spec.validators since, so
		// only the history of operations still has the accepted count.
		if previous := acceptedCountFromHistory(n, inputs.RunningValidators); previous > 0 {
			return previous
		}
	}
	return n.Spec.Validators
}

// isSetDeliberately reports whether a user or a run is among the writers of a field, or whether the writers are
// unknown.
func isSetDeliberately(writers []fieldmanager.Writer) bool {
	return len(writers) == 0 || slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind != fieldmanager.KindManifest })
}

// acceptedCountFromHistory returns the count of the newest operation whose plan was accepted; 0 if there is none.
func acceptedCountFromHistory(n *v1alpha1.ValidatorNetwork, running int32) int32 {
	if op := n.Status.LastOperation; op != nil && op.Phase != v1alpha1.OperationSucceeded && op.Plan != "" {
		if running > 0 { // the unfinished operation may have been rolled back
			return max(running, n.Spec.Safety.MinValidators)
		}
		return op.Validators
	}
	for _, op := range OperationsNewestFirst(n) {
		if op.Phase == v1alpha1.OperationSucceeded && op.Validators > 0 {
			return op.Validators
		}
	}
	return 0
}

// OperationsNewestFirst returns the last operation followed by the runs of the history, newest first.
func OperationsNewestFirst(n *v1alpha1.ValidatorNetwork) (ops []v1alpha1.Operation) {
	if op := n.Status.LastOperation; op != nil {
		ops = append(ops, *op)
	}
	return slices.DeleteFunc(append(ops, n.Status.History...), func(op v1alpha1.Operation) bool { return op.Type == AddCandidate })
}

// LatestManifestSpecifies reports whether the most recently applied manifest specifies the given number of validators.
// The answer matters after a failed operation. Suppose that the manifest specifies 5, and the scale-up from 4 to 5
// fails. It is pointless for Rollcall to revert the desired count to 4, because the manifest would set it to 5 again.
func LatestManifestSpecifies(n *v1alpha1.ValidatorNetwork, validators int32) bool {
	i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By != fieldManager })
	return i >= 0 && n.Status.Manifests[i].Validators == validators
}
