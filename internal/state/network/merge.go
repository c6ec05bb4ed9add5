package network

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
)

// This file combines the copies of a network. Once they have stamps, the result does not depend on the
// cluster of the reader, so that watchers in several members agree.

// copies returns the members' copies that exist, sorted by cluster.
func (r *record) copies() (all []*replica) {
	for i := range r.replicas {
		if r.replicas[i].network != nil {
			all = append(all, &r.replicas[i])
		}
	}
	return all
}

// merge fills r from its replicas, of which at least one has the network.
func (r *record) merge(upgrades []Upgrade) (err error) {
	copies := r.copies()
	local := copies[0] // events and generations refer to this copy
	if r.own.network != nil {
		local = &r.own
	}
	r.current = newestStatus(copies)
	spec := r.mergeSpec(copies)
	r.document = document{"apiVersion": local.current["apiVersion"], "kind": local.current["kind"], "metadata": local.current["metadata"], "spec": spec}
	if status := part(r.current[0].stored, "status"); status != nil {
		edited := slices.ContainsFunc(copies, r.hasEdit)
		r.document["status"] = observing(status, func(condition string, _ int64) int64 {
			return generationIf(!edited && !slices.ContainsFunc(r.current, func(c *replica) bool { return !c.observed(condition) }), local.network.Generation)
		})
	}
	r.document = upgraded(r.document, upgrades) // the roster follows the names, which may be another copy's
	if r.network, err = fromUnstructured(&unstructured.Unstructured{Object: r.document}); err != nil {
		return err
	}
	r.network.ManagedFields, r.network.Annotations = r.counter.managedFields(), withoutStamp(r.network.Annotations)
	mergeAnnotations(&r.network.ObjectMeta, copies)
	delete(r.network.Annotations, corev1.LastAppliedConfigAnnotation)
	if applied, ok := r.counter.network.Annotations[corev1.LastAppliedConfigAnnotation]; ok {
		metav1.SetMetaDataAnnotation(&r.network.ObjectMeta, corev1.LastAppliedConfigAnnotation, applied)
	}
	return nil
}

// managedFields adds the cluster to each manager's name, because the same tool may apply another file there.
func (r *replica) managedFields() []metav1.ManagedFieldsEntry {
	fields := slices.Clone(r.network.ManagedFields)
	for i := range fields {
		fields[i].Manager += fieldmanager.InCluster + r.cluster
	}
	return fields
}

// best returns the copies that no other copy exceeds, by the first of the scores that differs.
func best(copies []*replica, scores func(*replica) []int64) (top []*replica) {
	var highest []int64
	for _, c := range copies {
		switch s := scores(c); slices.Compare(s, highest) {
		case 1:
			top, highest = []*replica{c}, s
		case 0:
			top = append(top, c)
		}
	}
	return top
}

func score(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func where(copies []*replica, keep func(*replica) bool) []*replica {
	return slices.DeleteFunc(slices.Clone(copies), func(c *replica) bool { return !keep(c) })
}

// prevailing returns the largest group of equal copies. Two writers can use the same version, but only one
// reaches a majority. If the responses do not show which, it is taken to be the later one.
func prevailing(copies []*replica, field string, equal func(a, b *replica) bool) []*replica {
	like := func(a *replica) []*replica {
		return where(copies, func(b *replica) bool { return a == b || equal(a, b) })
	}
	if group := like(copies[0]); 2*len(group) > len(copies) {
		return group
	}
	return like(best(copies, func(c *replica) []int64 { return []int64{int64(len(like(c))), c.writtenAt(field, true)} })[0])
}

// writtenAt returns the second in which a manager of a field last wrote to the copy. It only breaks ties.
func (r *replica) writtenAt(field string, runsToo bool) (last int64) {
	for _, e := range r.network.ManagedFields {
		if e.Time != nil && (runsToo || fieldmanager.Of(e).Kind != fieldmanager.Run) && strings.Contains(e.FieldsV1.GetRawString(), `"f:`+field+`"`) {
			last = max(last, e.Time.Unix())
		}
	}
	return last
}

// newestStatus returns the copies that have the status with the highest token and revision.
func newestStatus(copies []*replica) []*replica {
	copies = best(copies, func(c *replica) []int64 { return []int64{c.network.Status.Token, c.network.Status.Revision} })
	plain := func(c *replica) document {
		return observing(part(c.stored, "status"), func(string, int64) int64 { return 0 })
	}
	return prevailing(copies, "status", func(a, b *replica) bool { return equalJSON(plain(a), plain(b)) })
}

// equalJSON is reflect.DeepEqual for decoded JSON. It is several times faster, and every poll compares the copies.
func equalJSON(a, b any) bool {
	switch a := a.(type) {
	case document:
		b, ok := b.(document)
		return ok && maps.EqualFunc(a, b, equalJSON)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalJSON)
	}
	return a == b
}

// mergeSpec takes each section from the copy with its highest version, and prefers an edit of that version.
func (r *record) mergeSpec(copies []*replica) document {
	spec, names := document{}, map[string]bool{membership: true}
	if token := best(copies, func(c *replica) []int64 { return []int64{c.network.Spec.Token} })[0].network.Spec.Token; token > 0 {
		spec["token"] = token
	}
	copies = r.stamped(copies)
	for _, c := range copies {
		for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(c.sections)), maps.Keys(c.stamp.Sections)) {
			names[name] = true
		}
	}
	r.sources = map[string]*replica{}
	for name := range names {
		newest := prevailing(best(copies, func(c *replica) []int64 {
			v := c.stamp.Sections[name]
			return []int64{v.Token, v.Revision, score(c.edited(name))}
		}), name, func(a, b *replica) bool { return a.sections[name].digest == b.sections[name].digest })
		if r.sources[name] = newest[0]; name == membership {
			r.counter = r.counting(newest)
		}
		maps.Copy(spec, newest[0].sections[name].fields)
	}
	if source := r.sources["clusters"]; source == nil || source.listGeneration() < r.lister.listGeneration() {
		maps.Copy(spec, r.lister.sections["clusters"].fields) // the list whose majority was read
	}
	if count := r.counter.network.Spec.Validators; count > 0 {
		spec["validators"] = int64(count)
	}
	return spec
}

// stamped returns the copies whose spec counts. An old manifest in a rebuilt cluster does not. Before the
// first stamp, only one copy counts: that with the highest token, and then with the last edit.
func (r *record) stamped(copies []*replica) []*replica {
	last := best(copies, func(c *replica) []int64 { return []int64{c.stamp.Since} })[0].stamp
	if r.since = last.Since; last.Sections == nil {
		return best(copies, func(c *replica) []int64 {
			return []int64{score(c.sections != nil), c.network.Spec.Token, score(slices.Contains(r.current, c)), c.writtenAt("spec", false), score(c.uid() == r.own.uid())}
		})[:1]
	}
	for _, c := range copies {
		if c.stamp.Sections == nil && c.sections != nil && c.network.Status.Revision >= last.Since {
			c.stamp = last // kubectl replace removes annotations, but keeps the status
		}
	}
	return where(copies, func(c *replica) bool { return c.stamp.Sections != nil })
}

// counting returns the copy whose spec.validators and field managers need attention first.
func (r *record) counting(copies []*replica) *replica {
	return best(copies, func(c *replica) []int64 {
		n := *c.network
		n.ManagedFields, n.Status = c.managedFields(), r.current[0].network.Status
		n.Status.Manifests = slices.Clone(n.Status.Manifests)
		w := DesiredFor(&n, Facts{})
		return []int64{score(w.New != nil), score(Note(&n)), score(w.Overridden != nil), c.writtenAt("validators", false)}
	})[0]
}

// hasEdit reports whether the record has taken an edit from the copy.
func (r *record) hasEdit(c *replica) bool {
	for name, source := range r.sources {
		if source.cluster == c.cluster && source.edited(name) {
			return true
		}
	}
	return false
}

// observed reports whether a condition, or the status for an empty name, answers the copy's spec.
func (r *replica) observed(condition string) bool {
	for _, c := range r.network.Status.Conditions {
		if c.Type == condition {
			return c.ObservedGeneration == r.network.Generation
		}
	}
	return r.network.Status.ObservedGeneration == r.network.Generation
}

// generationIf translates an observedGeneration: each copy counts its own generations.
func generationIf(observed bool, generation int64) int64 {
	return max(generation-score(!observed), 0)
}

// observing returns a status with other values for its own observedGeneration and those of its conditions.
func observing(status document, generation func(condition string, was int64) int64) document {
	const field = "observedGeneration"
	translate := func(o document) document {
		condition, _ := o["type"].(string)
		was, had := o[field].(int64)
		o = maps.Clone(o)
		delete(o, field)
		if now := generation(condition, was); had && now > 0 {
			o[field] = now
		}
		return o
	}
	status = translate(status)
	if conditions, ok := status["conditions"].([]any); ok {
		conditions = slices.Clone(conditions)
		for i, c := range conditions {
			if c, ok := c.(document); ok {
				conditions[i] = translate(c)
			}
		}
		status["conditions"] = conditions
	}
	return status
}
