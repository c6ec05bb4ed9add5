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

// Each member cluster has a copy of the ValidatorNetwork, and a user may edit any of them. To merge the
// copies, the spec is divided into sections, and each copy has a stamp: the version and the digest of every
// section as Rollcall last wrote it there. A section that differs from its digest was edited. A section with a
// lower version than in another copy is outdated.

// stampAnnotation holds the stamp. It is written in the same request as the spec.
const stampAnnotation = "rollcall.dev/replicated"

// membership is the section of spec.wanted and spec.retired, which select the members together. Every other
// field of the spec is a section of its own, except for the token and spec.validators: see validatorsFor.
const membership = "wanted"

type stamp struct {
	Sections map[string]version `json:"sections"`
	// Since is the status revision from which a copy has had this stamp.
	Since int64 `json:"since"`
}

type version struct {
	Token    int64  `json:"token,omitempty"`
	Revision int64  `json:"revision"`
	Digest   string `json:"digest,omitempty"` // empty for an absent section
}

func (v version) compare(other version) int {
	return cmp.Or(cmp.Compare(v.Token, other.Token), cmp.Compare(v.Revision, other.Revision))
}

// stampOf returns a copy's stamp. It is zero if there is none, or if it was applied from an exported manifest.
func stampOf(n *v1alpha1.ValidatorNetwork) (s stamp) {
	writers := fieldmanager.Writers(n.ManagedFields, "metadata", "annotations", stampAnnotation)
	if !setDeliberately(writers) || json.Unmarshal([]byte(n.Annotations[stampAnnotation]), &s) != nil {
		return stamp{}
	}
	return s
}

// withoutStamp returns the annotations that are not specific to one copy.
func withoutStamp(annotations map[string]string) map[string]string {
	annotations = maps.Clone(annotations)
	delete(annotations, stampAnnotation)
	return annotations
}

// section is a group of spec fields that is versioned as a unit.
type section struct {
	fields document
	digest string
}

func sectionsOf(spec document) map[string]section {
	all := map[string]section{}
	for field, value := range spec {
		name := field
		switch field {
		case "token", "validators":
			continue
		case "retired":
			name = membership
		}
		fields := document{field: value}
		maps.Copy(fields, all[name].fields)
		text, _ := json.Marshal(fields) // it was decoded from JSON
		sum := sha256.Sum256(text)
		all[name] = section{fields, hex.EncodeToString(sum[:8])}
	}
	return all
}

// part returns the spec, the status or the metadata of an object.
func part(object document, name string) document {
	d, _ := object[name].(document)
	return d
}

// edited reports whether a section has changed since Rollcall wrote it.
func (r *replica) edited(name string) bool {
	return r.stamp.Sections != nil && r.stamp.Sections[name].Digest != r.sections[name].digest
}

// nextStamp returns the stamp for a write of the spec and the status in want.
func (r *record) nextStamp(want document) stamp {
	specToken, _ := part(want, "spec")["token"].(int64)
	statusToken, _ := part(want, "status")["token"].(int64)
	revision, _ := part(want, "status")["revision"].(int64)
	next, sections := stamp{Sections: map[string]version{}, Since: r.since}, sectionsOf(part(want, "spec"))
	if r.since == 0 {
		next.Since = r.network.Status.Revision + 1
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(sections)), maps.Keys(r.sources)) {
		var v version
		if source := r.sources[name]; source != nil {
			v = source.stamp.Sections[name]
		}
		// An accepted plan supersedes earlier requests, even if it keeps the count.
		acceptsPlan := name == membership && specToken > r.network.Spec.Token
		if acceptsPlan || v.Revision == 0 || v.Digest != sections[name].digest {
			v = version{
				Token:    max(v.Token, specToken, statusToken, r.network.Status.Token),
				Revision: v.Revision + 1,
				Digest:   sections[name].digest,
			}
			next.Since = max(next.Since, revision, r.network.Status.Revision)
		}
		next.Sections[name] = v
	}
	return next
}
