package network

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
)

// A network that spans several Kubernetes clusters has a copy of the ValidatorNetwork in each, and a user may edit any
// copy. To merge the copies, the spec is divided into sections, and each copy has a stamp: the version and the digest
// of every section as Rollcall last wrote it there. A section that differs from its digest was edited. A section with a
// lower version than in another copy is outdated.

// stampAnnotation holds the stamp. It is written in the same request as the spec.
const stampAnnotation = "rollcall.dev/replicated"

// memberAnnotation has the name of the member cluster that stores the copy. The guard compares it with the cluster of each needed object.
const memberAnnotation = "rollcall.dev/member"

// membershipSection names the section that has both spec.wanted and spec.retired, because the two fields together
// select the validators. Every other field of the spec is a separate section. The exceptions are spec.token and
// spec.validators, which are in no section; see validatorsFor.
const membershipSection = "wanted"

// stamp is the content of the annotation: the version of each section, by name.
type stamp struct {
	Sections map[string]version `json:"sections"`
	// SinceRevision is the value of status.revision, a counter of status writes, at which this stamp took effect.
	SinceRevision int64 `json:"since"`
}

// version identifies the content of one section. Versions are ordered by the lock's fencing token, and then by
// revision.
type version struct {
	Token    int64  `json:"token,omitempty"`
	Revision int64  `json:"revision"`         // counts the changes of this section; unrelated to status.revision
	Digest   string `json:"digest,omitempty"` // empty for an absent section
}

func (v version) compare(other version) int {
	return cmp.Or(cmp.Compare(v.Token, other.Token), cmp.Compare(v.Revision, other.Revision))
}

// stampOf returns a copy's stamp. The result is zero if there is no stamp. It is also zero if the annotation came from
// a manifest. Only Rollcall creates stamps, so such a manifest must have been exported from a cluster, for example with
// kubectl get -o yaml. Its stamp describes the exported copy, and not this copy.
func stampOf(n *v1alpha1.ValidatorNetwork) (s stamp) {
	writers := fieldmanager.Writers(n.ManagedFields, "metadata", "annotations", stampAnnotation)
	if !isSetDeliberately(writers) || json.Unmarshal([]byte(n.Annotations[stampAnnotation]), &s) != nil {
		return stamp{}
	}
	return s
}

// withoutStamp returns the annotations that are not specific to one copy.
func withoutStamp(annotations map[string]string) map[string]string {
	annotations = maps.Clone(annotations)
	delete(annotations, stampAnnotation)
	delete(annotations, memberAnnotation)
	return annotations
}

// section is a group of spec fields that is versioned as a unit.
type section struct {
	fields document
	digest string
}

// sectionsOf divides a spec into its sections, by name.
func sectionsOf(spec document) map[string]section {
	sections := map[string]section{}
	for field, value := range spec {
		name := field
		switch field {
		case "token", "validators":
			continue
		case "retired":
			name = membershipSection
		}
		fields := document{field: value}
		maps.Copy(fields, sections[name].fields)
		text, _ := json.Marshal(fields) // cannot fail, because the fields were decoded from JSON
		sum := sha256.Sum256(text)
		sections[name] = section{fields, hex.EncodeToString(sum[:8])}
	}
	return sections
}

// objectField returns the spec, the status or the metadata of an object.
func objectField(object document, name string) document {
	d, _ := object[name].(document)
	return d
}

// isSectionEdited reports whether a section has changed since Rollcall wrote it.
func (r *replica) isSectionEdited(name string) bool {
	return r.stamp.Sections != nil && r.stamp.Sections[name].Digest != r.sections[name].digest
}

// nextStamp returns the stamp for a write of the spec and the status in desired. Each section that changes gets a new
// version.
func (r *mergedNetwork) nextStamp(desired document) stamp {
	specToken, _ := objectField(desired, "spec")["token"].(int64)
	statusToken, _ := objectField(desired, "status")["token"].(int64)
	revision, _ := objectField(desired, "status")["revision"].(int64)
	next, sections := stamp{Sections: map[string]version{}, SinceRevision: r.stampRevision}, sectionsOf(objectField(desired, "spec"))
	if r.stampRevision == 0 {
		next.SinceRevision = r.network.Status.Revision + 1
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(sections)), maps.Keys(r.sectionSources)) {
		var sectionVersion version
		if source := r.sectionSources[name]; source != nil {
			sectionVersion = source.stamp.Sections[name]
		}
		// A run raises spec.token when it accepts a desired number of validators. Another cluster's copy might still
		// have an earlier request for a different number, and the accepted number must win against that request in the
		// next merge. So the membership section gets a new version, even if its content is unchanged.
		acceptsPlan := name == membershipSection && specToken > r.network.Spec.Token
		if acceptsPlan || sectionVersion.Revision == 0 || sectionVersion.Digest != sections[name].digest {
			sectionVersion = version{
				Token:    max(sectionVersion.Token, specToken, statusToken, r.network.Status.Token),
				Revision: sectionVersion.Revision + 1,
				Digest:   sections[name].digest,
			}
			next.SinceRevision = max(next.SinceRevision, revision, r.network.Status.Revision)
		}
		next.Sections[name] = sectionVersion
	}
	return next
}
