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

// What a manifest says can't be read from a number alone: the same 4 is an order when
// somebody has just changed the file, and nothing at all when a tool applies an old file
// again. So Rollcall remembers what each writer of manifests has said, and a number
// counts only when its writer has said another one before. Who wrote a field is what the
// API server notes in metadata.managedFields.

// lastApplied is who the annotation of client-side tools counts as. It says what their
// manifest says, also when that is there already and they don't write it.
const lastApplied = "last-applied-configuration"

// saying is a manifest's number for one field.
type saying struct {
	by     string
	number int32
	owner  bool // of the field: it said so after Rollcall wrote there last
	quiet  bool // leaves no trace when it says what is there already
}

// sayings are what manifests say about a number of an object. now is the number that the
// object has.
func sayings(o metav1.Object, now int32) (all []saying) {
	for _, e := range o.GetManagedFields() {
		w, update := fieldmanager.Of(e), e.Operation == metav1.ManagedFieldsOperationUpdate
		if w.Kind != fieldmanager.Manifest || now == 0 || !fieldmanager.Has(e, "spec", "validators") || update && fieldmanager.Has(e, "metadata", "annotations", corev1.LastAppliedConfigAnnotation) {
			continue
		}
		all = append(all, saying{by: w.Name, number: now, owner: true, quiet: update})
	}
	var file map[string]map[string]json.RawMessage
	var number int32
	text := o.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	// Other parts of the file aren't objects: what could be read counts.
	_ = json.Unmarshal([]byte(text), &file)
	if json.Unmarshal(file["spec"]["validators"], &number) == nil && number > 0 {
		all = append(all, saying{by: lastApplied + fieldmanager.Cluster(o.GetManagedFields()), number: number})
	}
	return all
}

// isNew reports whether a manifest has changed its number: its writer said another one
// before, and what manifests said last is another one, too. A writer's first number may be
// an old one: it isn't new. With a quiet writer around, nor is one that Rollcall has
// written meanwhile: a manifest may say it since then.
func isNew(memory []v1alpha1.ManifestNumbers, s saying) bool {
	quiet := s.quiet || slices.ContainsFunc(memory, func(m v1alpha1.ManifestNumbers) bool { return m.Quiet })
	newest, own := int32(0), 0
	for i := range memory {
		n := memory[i].Validators
		switch {
		case memory[i].By == fieldManager:
			own++
			if quiet && (n == s.number || own >= maxOwn) {
				return false
			}
		case memory[i].By == s.by:
			return n != s.number && (newest == 0 || newest != s.number)
		case newest == 0:
			newest = n
		}
	}
	return false
}

// Limits of the memory: the CRD allows as many numbers, of which some are Rollcall's own.
const (
	maxMemory = 64
	maxOwn    = 32
)

// note remembers what was said, the newest first. It reports whether anything is news.
func note(memory *[]v1alpha1.ManifestNumbers, all []saying) (changed bool) {
	for _, s := range all {
		own := slices.IndexFunc(*memory, func(m v1alpha1.ManifestNumbers) bool { return m.By == fieldManager })
		i := slices.IndexFunc(*memory, func(m v1alpha1.ManifestNumbers) bool { return m.By == s.by })
		again := s.owner && own >= 0 && own < i // said again, after Rollcall's own number
		if i >= 0 && (*memory)[i].Validators == s.number && !again {
			continue
		}
		if i >= 0 {
			*memory = slices.Delete(*memory, i, i+1)
		}
		*memory = slices.Insert(*memory, 0, v1alpha1.ManifestNumbers{By: s.by, Quiet: s.quiet, Validators: s.number})
		changed = true
	}
	*memory = (*memory)[:min(len(*memory), maxMemory)]
	return changed
}

// noteOwn remembers a number that Rollcall writes where manifests have theirs.
func noteOwn(memory *[]v1alpha1.ManifestNumbers, number int32) {
	own := 0
	all := slices.DeleteFunc(slices.Clone(*memory), func(m v1alpha1.ManifestNumbers) bool {
		if m.By != fieldManager {
			return false
		}
		own++
		return m.Validators == number || own >= maxOwn
	})
	*memory = slices.Insert(all, 0, v1alpha1.ManifestNumbers{By: fieldManager, Validators: number})
	*memory = (*memory)[:min(len(*memory), maxMemory)]
}

// Note remembers what manifests say now. It reports whether anything is news.
func Note(n *v1alpha1.ValidatorNetwork) (changed bool) {
	return note(&n.Status.Manifests, sayings(n, n.Spec.Validators))
}

// Changing says which tool has another number in its manifest than it had; empty when
// none has. kubectl isn't meant: it changes all of an object at once.
func Changing(n *v1alpha1.ValidatorNetwork) string {
	for _, s := range sayings(n, n.Spec.Validators) {
		i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By == s.by })
		if s.owner && !s.quiet && !strings.HasPrefix(s.by, "kubectl") && i >= 0 && n.Status.Manifests[i].Validators != s.number {
			return fmt.Sprintf("%s specifies %d", s.by, s.number)
		}
	}
	return ""
}

// appliers are managers of whole files that the API server takes for any program's.
var appliers = []string{"kubectl-replace", "helm", "argocd-controller", "Terraform"}

// Scaler tells who set the StatefulSet's replicas to what they are, and whether that
// means it: a hand does, or a program that is no tool for manifests. A manifest may only
// repeat an old number, or have none, so that Kubernetes put in its default.
func Scaler(set *appsv1.StatefulSet) (by string, means bool) {
	if len(set.ManagedFields) == 0 {
		return "an unknown client", true // nobody knows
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
	// Where the API server keeps the number, only Rollcall and a hand can change it. Kubernetes
	// notes the hand's kubectl scale only if the field had an owner, and there it has none.
	if set.Annotations[workload.KeptAnnotation] != "" {
		return "kubectl scale", true
	}
	return "a manifest without replicas", false
}

// Facts are what the desired count may depend on besides the network's own object. Zero: not known.
type Facts struct {
	Runs  int32 // replicas of the StatefulSet
	Token int64 // highest fencing token that the lock remembers
}

// Target is the desired count for callers that observe a running network: if nobody has set a
// number, it stays.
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
	// Copied is a manifest that says spec.wanted, which is not for manifests; empty when
	// none does.
	Copied string
}

// Advice says what to do about a manifest's number that doesn't count; empty without one.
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

// DesiredFor decides how many validators the network should have. The first of these counts:
//
//  1. spec.wanted, when a hand, an autoscaler or a run has changed it,
//  2. spec.validators, when a hand or another version's run has changed it, or a manifest
//     that said another number before,
//  3. the number that was accepted last.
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
		default: // whoever it was has hidden it: only a hand does that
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

// changedBy is who means the network's spec.validators, if anybody does.
func changedBy(n *v1alpha1.ValidatorNetwork, writers []fieldmanager.Writer) *fieldmanager.Writer {
	for _, w := range writers {
		if w.Kind != fieldmanager.Manifest {
			return &w
		}
	}
	for _, s := range sayings(n, n.Spec.Validators) {
		if s.number == n.Spec.Validators && isNew(n.Status.Manifests, s) {
			return &fieldmanager.Writer{Name: s.by, Kind: fieldmanager.Manifest}
		}
	}
	return nil
}

// accepted is the number that the last accepted plan had. A network that no plan was
// accepted for wants what it says.
func accepted(n *v1alpha1.ValidatorNetwork, f Facts) int32 {
	if n.Status.Wanted > 0 {
		return n.Status.Wanted
	}
	known := n.Status.LastOperation != nil || max(n.Status.Token, n.Spec.Token) > 0
	switch {
	case !known && f.Token > 0 && f.Runs > 0:
		// Deleted and made anew: who applies an old file means no change.
		return max(f.Runs, n.Spec.Safety.MinValidators)
	case known && !meant(fieldmanager.Writers(n.ManagedFields, "spec", "validators")):
		// Written by a version without status.wanted, and by a manifest since then.
		if was := lastAccepted(n, f.Runs); was > 0 {
			return was
		}
	}
	return n.Spec.Validators
}

// meant reports whether a hand or a run is among the writers. Without any nobody knows.
func meant(writers []fieldmanager.Writer) bool {
	return len(writers) == 0 || slices.ContainsFunc(writers, func(w fieldmanager.Writer) bool { return w.Kind != fieldmanager.Manifest })
}

// lastAccepted is the number of the newest operation whose plan was accepted.
func lastAccepted(n *v1alpha1.ValidatorNetwork, runs int32) int32 {
	if op := n.Status.LastOperation; op != nil && op.Phase != v1alpha1.OperationSucceeded && op.Plan != "" {
		if runs > 0 { // it may have been taken back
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

// Operations that are known, the newest first.
func Operations(n *v1alpha1.ValidatorNetwork) (ops []v1alpha1.Operation) {
	if op := n.Status.LastOperation; op != nil {
		ops = append(ops, *op)
	}
	return append(ops, n.Status.History...)
}

// Says reports whether a manifest says the number now, so that it would be wanted again
// if Rollcall took it back.
func Says(n *v1alpha1.ValidatorNetwork, number int32) bool {
	i := slices.IndexFunc(n.Status.Manifests, func(m v1alpha1.ManifestNumbers) bool { return m.By != fieldManager })
	return i >= 0 && n.Status.Manifests[i].Validators == number
}
