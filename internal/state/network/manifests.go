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

// This file decides the desired validator count when manifests, users and Rollcall all write it.
//
// A count in a manifest is ambiguous. It is a request if the file was just edited, but not if a tool reapplies
// an old file. Rollcall therefore records each field manager's last count in status.manifests, and treats a
// count as a request only if the same manager applied a different count before. The managers come from
// metadata.managedFields.

// lastApplied is the manager name under which the annotation of client-side apply is recorded. The annotation
// has the manifest's count even if the field already had that value, and so was not written.
const lastApplied = "last-applied-configuration"

// manifestCount is the value of spec.validators in one field manager's manifest.
type manifestCount struct {
	by     string
	number int32
	owner  bool // the manager owns the field, so it applied the count after Rollcall's last write
	quiet  bool // the manager uses Update, which leaves no trace in managedFields if the value is unchanged
}

// manifestCounts returns the counts that manifests specify for an object. now is its current spec.validators.
func manifestCounts(o metav1.Object, now int32) (all []manifestCount) {
	for _, e := range o.GetManagedFields() {
		w, update := fieldmanager.Of(e), e.Operation == metav1.ManagedFieldsOperationUpdate
		if w.Kind != fieldmanager.Manifest || now == 0 || !fieldmanager.Has(e, "spec", "validators") {
			continue
		}
		// The count of a client-side apply is read from its annotation, below.
		if update && fieldmanager.Has(e, "metadata", "annotations", corev1.LastAppliedConfigAnnotation) {
			continue
		}
		all = append(all, manifestCount{by: w.Name, number: now, owner: true, quiet: update})
	}
	var file map[string]map[string]json.RawMessage
	var number int32
	text := o.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	// Top-level fields such as kind are not objects and cause an error, but spec is still decoded.
	_ = json.Unmarshal([]byte(text), &file)
	if json.Unmarshal(file["spec"]["validators"], &number) == nil && number > 0 {
		all = append(all, manifestCount{by: lastApplied + fieldmanager.Cluster(o.GetManagedFields()), number: number})
	}
	return all
}

// isNew reports whether a manifest's count is a new request. It must differ from the same manager's previous
// count, and from the latest count of any manifest. A manager's first count is never new, because its file may
// be old. If any manager is quiet, a count that Rollcall has written since is not new either: the manifest may
// have had that count unnoticed ever since.
func isNew(recorded []v1alpha1.ManifestNumbers, s manifestCount) bool {
	quiet := s.quiet || slices.ContainsFunc(recorded, func(m v1alpha1.ManifestNumbers) bool { return m.Quiet })
	newest, own := int32(0), 0
	for i := range recorded {
		n := recorded[i].Validators
		switch {
		case recorded[i].By == fieldManager:
			own++
			if quiet && (n == s.number || own >= maxOwn) {
				return false
			}
		case recorded[i].By == s.by:
			return n != s.number && (newest == 0 || newest != s.number)
		case newest == 0:
			newest = n
		}
	}
	return false
}

// The CRD's limit on the entries of status.manifests, and how many of them may be Rollcall's own counts.
const (
	maxManifestCounts = 64
	maxOwn            = 32
)

// note adds counts to status.manifests, newest first, and reports whether that changed it.
func note(recorded *[]v1alpha1.ManifestNumbers, all []manifestCount) (changed bool) {
	for _, s := range all {
		own := slices.IndexFunc(*recorded, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldManager })
		i := slices.IndexFunc(*recorded, func(m v1alpha1.ManifestNumbers) bool { return m.By == s.by })
		again := s.owner && own >= 0 && own < i // reapplied after Rollcall wrote its own count
		if i >= 0 && (*recorded)[i].Validators == s.number && !again {
			continue
		}
		if i >= 0 {
			*recorded = slices.Delete(*recorded, i, i+1)
		}
		*recorded = slices.Insert(*recorded, 0, v1alpha1.ManifestNumbers{By: s.by, Quiet: s.quiet, Validators: s.number})
		changed = true
	}
	*recorded = (*recorded)[:min(len(*recorded), maxManifestCounts)]
	return changed
}

// noteOwn adds a count that Rollcall writes to spec.validators to status.manifests.
func noteOwn(recorded *[]v1alpha1.ManifestNumbers, number int32) {
	own := 0
	all := slices.DeleteFunc(slices.Clone(*recorded), func(m v1alpha1.ManifestNumbers) bool {
		if m.By != fieldManager {
			return false
		}
		own++
		return m.Validators == number || own >= maxOwn
	})
	*recorded = slices.Insert(all, 0, v1alpha1.ManifestNumbers{By: fieldManager, Validators: number})
	*recorded = (*recorded)[:min(len(*recorded), maxManifestCounts)]
}

// Note records the manifests' current counts in status.manifests, and reports whether that changed it.
func Note(n *v1alpha1.ValidatorNetwork) (changed bool) {
	return note(&n.Status.Manifests, manifestCounts(n, n.Spec.Validators))
}

// Changing describes the tool, such as a GitOps controller, that has applied a count other than its recorded
// count; empty if there is none. It ignores kubectl, which applies a whole change in one request.
func Changing(n *v1alpha1.ValidatorNetwork) string {
	for _, s := range manifestCounts(n, n.Spec.Validators) {
		i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == s.by })
		byTool := s.owner && !s.quiet && !strings.HasPrefix(s.by, "kubectl")
		if byTool && i >= 0 && n.Status.Manifests[i].Validators != s.number {
			return fmt.Sprintf("%s specifies %d", s.by, s.number)
		}
	}
	return ""
}

// appliers are field managers that write whole manifests, although managedFields records an Update for them.
var appliers = []string{"kubectl-replace", "helm", "argocd-controller", "Terraform"}

// Scaler returns the field manager that set a StatefulSet's replicas, and whether the value is a deliberate
// request. It is deliberate if it comes from a manual change, or from a controller that does not apply
// manifests. A manifest may only repeat an old value, or omit the field so that Kubernetes sets the default.
func Scaler(set *appsv1.StatefulSet) (by string, deliberate bool) {
	if len(set.ManagedFields) == 0 {
		return "an unknown client", true
	}
	for _, e := range set.ManagedFields {
		if !fieldmanager.Has(e, "spec", "replicas") {
			continue
		}
		w := fieldmanager.Of(e)
		applied := e.Operation == metav1.ManagedFieldsOperationApply || slices.Contains(appliers, w.Name) ||
			fieldmanager.Has(e, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
		return w.Name, w.Kind != fieldmanager.Manifest || !applied
	}
	// If an admission policy preserves the replicas, only Rollcall or a manual change can alter them.
	// Kubernetes records kubectl scale as a manager only if the field already had one, which it does not in
	// that case.
	if set.Annotations[workload.KeptAnnotation] != "" {
		return "kubectl scale", true
	}
	return "a manifest without replicas", false
}

// Facts are the inputs of the desired count that are not in the ValidatorNetwork. Zero means unknown.
type Facts struct {
	Runs  int32 // replicas of the StatefulSet
	Token int64 // highest fencing token of the DeploymentLock
}

// Target returns the desired count. If none was specified, it returns the running count, raised to the safety
// minimum.
func Target(n *v1alpha1.ValidatorNetwork, f Facts) int32 {
	if w := DesiredFor(n, f).Wanted; w > 0 {
		return w
	}
	return max(f.Runs, n.Spec.Safety.MinValidators)
}

// Desired is the desired validator count of a network, and its origin.
type Desired struct {
	// Wanted is the count; 0 if none was specified.
	Wanted int32
	// New is the client that changed the count since the last accepted plan; nil if none did.
	New *fieldmanager.Writer
	// Overridden is a manifest's count that is not in effect; nil if there is none.
	Overridden *v1alpha1.ManifestNumbers
	// Copied is the field manager of a manifest that sets spec.wanted; empty if there is none. That value is
	// ignored, because manifests must use spec.validators.
	Copied string
}

// Advice explains how to resolve a manifest's count that is not in effect; empty if there is none.
func (w Desired) Advice(n *v1alpha1.ValidatorNetwork) remedy.Advice {
	o := w.Overridden
	if o == nil {
		return remedy.None
	}
	since := ""
	if op := countSetter(n, w.Wanted); op != nil && op.User != "" {
		since = fmt.Sprintf(" since %s's %s", op.User, op.Type)
	}
	return remedy.New("%s specifies %d validators, but the desired count is %d%s; to keep %d, set that count in the manifest or remove the field; to change to %d: %s",
		o.By, o.Validators, w.Wanted, since, w.Wanted, o.Validators, remedy.Scale(o.Validators))
}

// DesiredFor decides how many validators the network should have. It uses the first of these that applies:
//
//  1. spec.wanted, if a user, an autoscaler or a run has changed it.
//  2. spec.validators, if a user or a run of another Rollcall version has changed it, or a manifest
//     that specified a different count before.
//  3. The count of the last accepted plan.
func DesiredFor(n *v1alpha1.ValidatorNetwork, f Facts) Desired {
	w := Desired{Wanted: accepted(n, f)}
	before := w.Wanted
	if v := n.Spec.Wanted; v != 0 {
		writers := fieldmanager.Writers(n.ManagedFields, "spec", "wanted")
		i := slices.IndexFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind != fieldmanager.Manifest })
		switch {
		case i < 0 && len(writers) > 0:
			w.Copied = writers[0].Name
		case v == before:
		case i >= 0:
			w.Wanted, w.New = v, &writers[i]
		default: // managedFields were cleared, which only a manual change does
			w.Wanted, w.New = v, &fieldmanager.Writer{Name: "an unknown client", Kind: fieldmanager.Manual}
		}
	}
	v := n.Spec.Validators
	if v == 0 || v == w.Wanted {
		return w
	}
	writers := fieldmanager.Writers(n.ManagedFields, "spec", "validators")
	if w.New == nil && v != before {
		w.New = changedBy(n, writers)
	}
	if w.New != nil && w.Wanted == before {
		w.Wanted = v
		return w
	}
	for _, x := range writers {
		if x.Kind == fieldmanager.Manifest {
			w.Overridden = &v1alpha1.ManifestNumbers{By: x.Name, Validators: v}
		}
	}
	return w
}

// changedBy returns the field manager that deliberately changed spec.validators; nil if there is none.
func changedBy(n *v1alpha1.ValidatorNetwork, writers []fieldmanager.Writer) *fieldmanager.Writer {
	for _, w := range writers {
		if w.Kind != fieldmanager.Manifest {
			return &w
		}
	}
	for _, s := range manifestCounts(n, n.Spec.Validators) {
		if s.number == n.Spec.Validators && isNew(n.Status.Manifests, s) {
			return &fieldmanager.Writer{Name: s.by, Kind: fieldmanager.Manifest}
		}
	}
	return nil
}

// accepted returns the count of the last accepted plan, or spec.validators if there was none.
func accepted(n *v1alpha1.ValidatorNetwork, f Facts) int32 {
	if n.Status.Wanted > 0 {
		return n.Status.Wanted
	}
	known := n.Status.LastOperation != nil || max(n.Status.Token, n.Spec.Token) > 0
	switch {
	case !known && f.Token > 0 && f.Runs > 0:
		// The ValidatorNetwork was deleted and recreated. Its manifest may be old, so keep the running count.
		return max(f.Runs, n.Spec.Safety.MinValidators)
	case known && !setDeliberately(fieldmanager.Writers(n.ManagedFields, "spec", "validators")):
		// A release without status.wanted managed the network, and a manifest has overwritten the count since.
		if was := lastAccepted(n, f.Runs); was > 0 {
			return was
		}
	}
	return n.Spec.Validators
}

// setDeliberately reports whether a user or a run is among the writers of a field, or whether the writers are
// unknown.
func setDeliberately(writers []fieldmanager.Writer) bool {
	return len(writers) == 0 || slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind != fieldmanager.Manifest })
}

// lastAccepted returns the count of the newest operation whose plan was accepted; 0 if there is none.
func lastAccepted(n *v1alpha1.ValidatorNetwork, runs int32) int32 {
	if op := n.Status.LastOperation; op != nil && op.Phase != v1alpha1.OperationSucceeded && op.Plan != "" {
		if runs > 0 { // the unfinished operation may have been rolled back
			return max(runs, n.Spec.Safety.MinValidators)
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

// Operations returns the last operation followed by the history, newest first.
func Operations(n *v1alpha1.ValidatorNetwork) (ops []v1alpha1.Operation) {
	if op := n.Status.LastOperation; op != nil {
		ops = append(ops, *op)
	}
	return append(ops, n.Status.History...)
}

// Says reports whether the most recently applied manifest specifies the count. That count would then become
// the desired count again if Rollcall withdrew it.
func Says(n *v1alpha1.ValidatorNetwork, number int32) bool {
	i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By != fieldManager })
	return i >= 0 && n.Status.Manifests[i].Validators == number
}
