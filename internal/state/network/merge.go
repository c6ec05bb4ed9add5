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

// This file merges the copies of a ValidatorNetwork that spans several Kubernetes clusters. The newest status wins as a
// whole. The spec is merged section by section, where a section is usually one top-level field. Each copy has a stamp:
// an annotation with the version of each section (see stamp.go). A token is the fencing token of the network's lock,
// which increases with each operation. Once the copies have stamps, the result does not depend on the reader's cluster,
// so readers in different clusters agree.

// existingCopies returns the copies of the clusters that have the ValidatorNetwork, sorted by cluster.
func (r *mergedNetwork) existingCopies() (all []*replica) {
	for i := range r.replicas {
		if r.replicas[i].network != nil {
			all = append(all, &r.replicas[i])
		}
	}
	return all
}

// merge fills r from its replicas, at least one of which must have the network.
func (r *mergedNetwork) merge(upgrades []SchemaUpgrade) (err error) {
	copies := r.existingCopies()
	local := copies[0] // this copy provides the metadata, such as the UID for events and the generation
	if r.localReplica.network != nil {
		local = &r.localReplica
	}
	r.newestStatusCopies = newestStatus(copies)
	spec := r.mergeSpec(copies)
	r.document = document{
		"apiVersion": local.upgradedObject["apiVersion"],
		"kind":       local.upgradedObject["kind"],
		"metadata":   local.upgradedObject["metadata"],
		"spec":       spec,
	}
	if status := objectField(r.newestStatusCopies[0].stored, "status"); status != nil {
		// An observedGeneration that equals metadata.generation means that the status reflects the current spec. For
		// the merged network, that is true only if both of these hold:
		//   - No copy has a new edit by a user.
		//   - In every copy with the newest status, observedGeneration equals that copy's own generation.
		edited := slices.ContainsFunc(copies, r.hasEdit)
		r.document["status"] = mapObservedGenerations(status, func(condition string, _ int64) int64 {
			outdated := func(c *replica) bool { return !c.hasObservedGeneration(condition) }
			return generationIf(!edited && !slices.ContainsFunc(r.newestStatusCopies, outdated), local.network.Generation)
		})
	}
	// The schema upgrades also renumber status.roster to match spec.workload.names. That is needed here, because the
	// names and the status can come from different copies.
	r.document = applySchemaUpgrades(r.document, upgrades)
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

// managedFields returns the copy's managedFields, with the cluster appended to each manager's name. The same tool can
// apply a different manifest in each cluster, so it counts as a separate manager in each.
func (r *replica) managedFields() []metav1.ManagedFieldsEntry {
	fields := slices.Clone(r.network.ManagedFields)
	for i := range fields {
		fields[i].Manager += fieldmanager.ClusterSeparator + r.cluster
	}
	return fields
}

// highestScoring returns the copies with the highest scores, which are compared lexicographically.
func highestScoring(copies []*replica, scores func(*replica) []int64) (winners []*replica) {
	var highest []int64
	for _, c := range copies {
		switch current := scores(c); slices.Compare(current, highest) {
		case 1:
			winners, highest = []*replica{c}, current
		case 0:
			winners = append(winners, c)
		}
	}
	return winners
}

// boolScore converts a condition to a score for highestScoring: 1 for true, and 0 for false.
func boolScore(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func filterCopies(copies []*replica, keep func(*replica) bool) []*replica {
	return slices.DeleteFunc(slices.Clone(copies), func(c *replica) bool { return !keep(c) })
}

// largestEqualGroup returns the largest group of equal copies. Copies with the same version number can differ, because
// two writers can use that number concurrently. Only one of the writers reaches a majority. Among equally large groups,
// the group in which field was written most recently wins.
func largestEqualGroup(copies []*replica, field string, equal func(a, b *replica) bool) []*replica {
	copiesEqualTo := func(a *replica) []*replica {
		return filterCopies(copies, func(b *replica) bool { return a == b || equal(a, b) })
	}
	if group := copiesEqualTo(copies[0]); 2*len(group) > len(copies) {
		return group
	}
	bySizeThenTime := func(c *replica) []int64 {
		return []int64{int64(len(copiesEqualTo(c))), c.writtenAt(field, includeRunWrites)}
	}
	return copiesEqualTo(highestScoring(copies, bySizeThenTime)[0])
}

// The values of the parameter includeRuns of writtenAt.
const (
	includeRunWrites = true
	excludeRunWrites = false
)

// writtenAt returns the Unix time of the last write by a manager of a field. It is only used to break ties.
// Writes by Rollcall's runs count only with includeRuns.
func (r *replica) writtenAt(field string, includeRuns bool) (last int64) {
	for _, entry := range r.network.ManagedFields {
		if entry.Time == nil || !includeRuns && fieldmanager.WriterOf(entry).Kind == fieldmanager.KindRollcall {
			continue
		}
		if strings.Contains(entry.FieldsV1.GetRawString(), `"f:`+field+`"`) {
			last = max(last, entry.Time.Unix())
		}
	}
	return last
}

// newestStatus returns the copies that have the status with the highest fencing token and revision.
func newestStatus(copies []*replica) []*replica {
	copies = highestScoring(copies, func(c *replica) []int64 { return []int64{c.network.Status.Token, c.network.Status.Revision} })
	withoutGenerations := func(c *replica) document {
		return mapObservedGenerations(objectField(c.stored, "status"), func(string, int64) int64 { return 0 })
	}
	return largestEqualGroup(copies, "status", func(a, b *replica) bool { return equalJSON(withoutGenerations(a), withoutGenerations(b)) })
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

// mergeSpec takes each section of the spec from a copy that has the highest version of that section. Among such copies,
// it prefers a copy in which a user has edited the section.
func (r *mergedNetwork) mergeSpec(copies []*replica) document {
	spec, names := document{}, map[string]bool{membershipSection: true}
	byToken := func(c *replica) []int64 { return []int64{c.network.Spec.Token} }
	if token := highestScoring(copies, byToken)[0].network.Spec.Token; token > 0 {
		spec["token"] = token
	}
	copies = r.copiesForSpecMerge(copies)
	for _, c := range copies {
		for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(c.sections)), maps.Keys(c.stamp.Sections)) {
			names[name] = true
		}
	}
	r.sectionSources = map[string]*replica{}
	for name := range names {
		newest := largestEqualGroup(highestScoring(copies, func(c *replica) []int64 {
			sectionVersion := c.stamp.Sections[name]
			return []int64{sectionVersion.Token, sectionVersion.Revision, boolScore(c.isSectionEdited(name))}
		}), name, func(a, b *replica) bool { return a.sections[name].digest == b.sections[name].digest })
		r.sectionSources[name] = newest[0]
		if name == membershipSection {
			r.countSource = r.pickCountSource(newest)
		}
		maps.Copy(spec, newest[0].sections[name].fields)
	}
	if source := r.sectionSources["clusters"]; source == nil || source.listGeneration() < r.clusterListSource.listGeneration() {
		// The spec's list of clusters is missing, or older than the list that the read has used to decide whether a
		// majority responded. Use that newer list in the merged spec too.
		maps.Copy(spec, r.clusterListSource.sections["clusters"].fields)
	}
	if count := r.countSource.network.Spec.Validators; count > 0 {
		spec["validators"] = int64(count)
	}
	return spec
}

// copiesForSpecMerge returns the copies whose spec takes part in the merge.
//   - If any copy has a stamp, the copies without a stamp are excluded. Such a copy results, for example, from applying
//     an old manifest to a rebuilt cluster.
//   - If no copy has a stamp yet, the result is a single copy: the copy with the highest token. A tie goes to a copy
//     with the newest status, and then to the copy that was edited last.
func (r *mergedNetwork) copiesForSpecMerge(copies []*replica) []*replica {
	newestStamp := highestScoring(copies, func(c *replica) []int64 { return []int64{c.stamp.SinceRevision} })[0].stamp
	r.stampRevision = newestStamp.SinceRevision
	if newestStamp.Sections == nil {
		return highestScoring(copies, func(c *replica) []int64 {
			return []int64{
				boolScore(c.sections != nil),
				c.network.Spec.Token,
				boolScore(slices.Contains(r.newestStatusCopies, c)),
				c.writtenAt("spec", excludeRunWrites),
				boolScore(c.uid() == r.localReplica.uid()),
			}
		})[:1]
	}
	for _, c := range copies {
		if c.stamp.Sections == nil && c.sections != nil && c.network.Status.Revision >= newestStamp.SinceRevision {
			// This copy has a current status but no stamp: kubectl replace removes annotations, and keeps the status.
			c.stamp = newestStamp
		}
	}
	return filterCopies(copies, func(c *replica) bool { return c.stamp.Sections != nil })
}

// pickCountSource selects the copy that provides spec.validators and managedFields. It prefers, in this order:
//   - a copy in which a new validator count was requested;
//   - a copy with a manifest's count that the status has not recorded yet;
//   - a copy with a manifest's count that is not in effect;
//   - the copy that was written last.
func (r *mergedNetwork) pickCountSource(copies []*replica) *replica {
	return highestScoring(copies, func(c *replica) []int64 {
		n := *c.network
		n.ManagedFields, n.Status = c.managedFields(), r.newestStatusCopies[0].network.Status
		n.Status.Manifests = slices.Clone(n.Status.Manifests)
		desired := ResolveDesiredCount(&n, CountInputs{})
		return []int64{
			boolScore(desired.ChangedBy != nil),
			boolScore(RecordManifestCounts(&n)),
			boolScore(desired.OverriddenManifest != nil),
			c.writtenAt("validators", excludeRunWrites),
		}
	})[0]
}

// hasEdit reports whether the merged spec includes a user's edit from the copy.
func (r *mergedNetwork) hasEdit(c *replica) bool {
	for name, source := range r.sectionSources {
		if source.cluster == c.cluster && source.isSectionEdited(name) {
			return true
		}
	}
	return false
}

// hasObservedGeneration reports whether a condition's observedGeneration is the copy's generation. An empty name selects
// status.observedGeneration.
func (r *replica) hasObservedGeneration(condition string) bool {
	for _, c := range r.network.Status.Conditions {
		if c.Type == condition {
			return c.ObservedGeneration == r.network.Generation
		}
	}
	return r.network.Status.ObservedGeneration == r.network.Generation
}

// generationIf returns the observedGeneration for a copy: its generation if the spec has been observed, and otherwise
// the previous generation. The value cannot be copied between clusters, because each cluster counts generations
// separately.
func generationIf(observed bool, generation int64) int64 {
	return max(generation-boolScore(!observed), 0)
}

// mapObservedGenerations returns a copy of a status in which the result of mapGeneration replaces the
// observedGeneration of the status and of each condition.
func mapObservedGenerations(status document, mapGeneration func(condition string, old int64) int64) document {
	const field = "observedGeneration"
	translate := func(object document) document {
		condition, _ := object["type"].(string)
		old, present := object[field].(int64)
		object = maps.Clone(object)
		delete(object, field)
		if mapped := mapGeneration(condition, old); present && mapped > 0 {
			object[field] = mapped
		}
		return object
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
