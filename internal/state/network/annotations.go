package network

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// mergeAnnotations collects Rollcall's annotations from the copies of a network, because a user may set them
// in any member cluster. If copies disagree, the value that was written last wins.
func mergeAnnotations(into *metav1.ObjectMeta, copies []*replica) {
	holders := map[string][]*replica{}
	for _, c := range copies {
		for name := range withoutStamp(c.network.Annotations) {
			if strings.HasPrefix(name, v1alpha1.GroupVersion.Group+"/") {
				holders[name] = append(holders[name], c)
			}
		}
	}
	for name, all := range holders {
		latest := best(all, func(c *replica) []int64 { return []int64{c.writtenAt(name, false)} })[0]
		metav1.SetMetaDataAnnotation(into, name, latest.network.Annotations[name])
	}
}
