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

// This file merges the member clusters' copies of a ValidatorNetwork. Once the copies have version stamps (see
// stamp.go), the result does not depend on the reader's cluster, so readers in different clusters agree.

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
	r.document = document{
		"apiVersion": local.current["apiVersion"],
		"kind":       local.current["kind"],
		"metadata":   local.current["metadata"],
		"spec":       spec,
	}
	if status := part(r.current[0].stored, "status"); status != nil {
		edited := slices.ContainsFunc(copies, r.hasEdit)
		r.document["status"] = mapObservedGenerations(status, func(condition string, _ int64) int64 {
			outdated := func(c *replica) bool { return !c.observed(condition) }
			return generationIf(!edited && !slices.ContainsFunc(r.current, outdated), local.network.Generation)
		})
	}
	r.document = upgraded(r.document, upgrades) // renumber status.roster: the names may come from another copy
	if r.network, err = fromUnstructured(&unstructured.Unstructured{Object: r.document}); err != nil {
		return err
	}
	r.network.ManagedFields, r.network.Annotations = r.countSource.managedFields(), withoutStamp(r.network.Annotations)
	mergeAnnotations(&r.network.ObjectMeta, copies)
	delete(r.network.Annotations, corev1.LastAppliedConfigAnnotation)
	if applied, ok := r.countSource.network.Annotations[corev1.LastAppliedConfigAnnotation]; ok {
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

// best returns the copies with the highest scores, which are compared lexicographically.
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

// prevailing returns the largest group of equal copies. Two writers can use the same version number, but only
// one of them reaches a majority. If the groups are equally large, the group that wrote the field last wins.
func prevailing(copies []*replica, field string, equal func(a, b *replica) bool) []*replica {
	like := func(a *replica) []*replica {
		return where(copies, func(b *replica) bool { return a == b || equal(a, b) })
	}
	if group := like(copies[0]); 2*len(group) > len(copies) {
		return group
	}
	return like(best(copies, func(c *replica) []int64 { return []int64{int64(len(like(c))), c.writtenAt(field, true)} })[0])
}

// writtenAt returns the Unix time of the last write by a manager of a field. It is only used to break ties.
// Writes by Rollcall's runs count only with includeRuns.
func (r *replica) writtenAt(field string, includeRuns bool) (last int64) {
	for _, e := range r.network.ManagedFields {
		if e.Time == nil || !includeRuns && fieldmanager.Of(e).Kind == fieldmanager.Run {
			continue
		}
		if strings.Contains(e.FieldsV1.GetRawString(), `"f:`+field+`"`) {
			last = max(last, e.Time.Unix())
		}
	}
	return last
}

// newestStatus returns the copies that have the status with the highest token and revision.
func newestStatus(copies []*replica) []*replica {
	copies = best(copies, func(c *replica) []int64 { return []int64{c.network.Status.Token, c.network.Status.Revision} })
	plain := func(c *replica) document {
		return mapObservedGenerations(part(c.stored, "status"), func(string, int64) int64 { return 0 })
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

// mergeSpec takes each section of the spec from the copy with its highest version. Among those copies, it
// prefers one in which a user has edited the section.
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
		r.sources[name] = newest[0]
		if name == membership {
			r.countSource = r.pickCountSource(newest)
		}
		maps.Copy(spec, newest[0].sections[name].fields)
	}
	if source := r.sources["clusters"]; source == nil || source.listGeneration() < r.listSource.listGeneration() {
		maps.Copy(spec, r.listSource.sections["clusters"].fields) // the list whose majority was read
	}
	if count := r.countSource.network.Spec.Validators; count > 0 {
		spec["validators"] = int64(count)
	}
	return spec
}

// stamped returns the copies whose spec takes part in the merge. That excludes a copy without a stamp, such as
// an old manifest applied to a rebuilt cluster. If no copy has a stamp yet, it returns only the copy with the
// highest token, and among those the copy that was edited last.
func (r *record) stamped(copies []*replica) []*replica {
	last := best(copies, func(c *replica) []int64 { return []int64{c.stamp.Since} })[0].stamp
	r.since = last.Since
	if last.Sections == nil {
		return best(copies, func(c *replica) []int64 {
			return []int64{
				score(c.sections != nil),
				c.network.Spec.Token,
				score(slices.Contains(r.current, c)),
				c.writtenAt("spec", false),
				score(c.uid() == r.own.uid()),
			}
		})[:1]
	}
	for _, c := range copies {
		if c.stamp.Sections == nil && c.sections != nil && c.network.Status.Revision >= last.Since {
			c.stamp = last // kubectl replace removes annotations, but keeps the status
		}
	}
	return where(copies, func(c *replica) bool { return c.stamp.Sections != nil })
}

// pickCountSource selects the copy that provides spec.validators and managedFields. It prefers a copy with a
// newly requested count, then with an unrecorded manifest count, then with an overridden count, then the
// latest write.
func (r *record) pickCountSource(copies []*replica) *replica {
	return best(copies, func(c *replica) []int64 {
		n := *c.network
		n.ManagedFields, n.Status = c.managedFields(), r.current[0].network.Status
		n.Status.Manifests = slices.Clone(n.Status.Manifests)
		w := DesiredFor(&n, Facts{})
		return []int64{score(w.New != nil), score(Note(&n)), score(w.Overridden != nil), c.writtenAt("validators", false)}
	})[0]
}

// hasEdit reports whether the merged spec includes a user's edit from the copy.
func (r *record) hasEdit(c *replica) bool {
	for name, source := range r.sources {
		if source.cluster == c.cluster && source.edited(name) {
			return true
		}
	}
	return false
}

// observed reports whether a condition's observedGeneration is the copy's generation. An empty name selects
// status.observedGeneration.
func (r *replica) observed(condition string) bool {
	for _, c := range r.network.Status.Conditions {
		if c.Type == condition {
			return c.ObservedGeneration == r.network.Generation
		}
	}
	return r.network.Status.ObservedGeneration == r.network.Generation
}

// generationIf returns the observedGeneration for a copy: its generation if observed, and the one before
// otherwise. The value cannot be copied between clusters, because each cluster counts generations separately.
func generationIf(observed bool, generation int64) int64 {
	return max(generation-score(!observed), 0)
}

// mapObservedGenerations returns a copy of a status in which generation has replaced the observedGeneration of
// the status and of each condition.
func mapObservedGenerations(status document, generation func(condition string, was int64) int64) document {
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
