package network

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// mergeAnnotations collects Rollcall's annotations from all copies of a ValidatorNetwork. A network that spans several
// Kubernetes clusters has one copy in each, and a user may annotate any copy. If copies disagree, the value that was
// written last wins.
func mergeAnnotations(target *metav1.ObjectMeta, copies []*replica) {
	copiesByAnnotation := map[string][]*replica{}
	for _, c := range copies {
		// The stamp is a bookkeeping annotation that is specific to each copy, so it is not merged.
		for name := range withoutStamp(c.network.Annotations) {
			if strings.HasPrefix(name, v1alpha1.GroupVersion.Group+"/") {
				copiesByAnnotation[name] = append(copiesByAnnotation[name], c)
			}
		}
	}
	for name, annotated := range copiesByAnnotation {
		// Pick the copy that was annotated last. Rollcall's own writes, which only replicate the value, do not count.
		latest := highestScoring(annotated, func(c *replica) []int64 { return []int64{c.writtenAt(name, excludeRunWrites)} })[0]
		metav1.SetMetaDataAnnotation(target, name, latest.network.Annotations[name])
	}
}
