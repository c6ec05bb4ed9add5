package restartcheck

import (
	"context"
	"fmt"
	"regexp"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

var doubleSignSettingName = regexp.MustCompile(`(?i)double[_-]sign[_-]check[_-]height`)

// DoubleSignSetting returns the double_sign_check_height of a node's pod with a revision. The result is zero if the revision is
// unreadable. Unless the pod or a cached ConfigMap names the setting, the function sends no further request.
func (c Checker) DoubleSignSetting(ctx context.Context, ordinal int, revision string) (none hazard.DoubleSignSetting, _ error) {
	template, err := c.PodFromRevision(ctx, ordinal, revision)
	if fault.HasCode(err, fault.Config) {
		return none, nil
	} else if err != nil {
		return none, err
	}
	isNamed := doubleSignSettingName.MatchString(fmt.Sprint(template.Spec.InitContainers, template.Spec.Containers))
	for _, name := range workload.ReferencedNames(&template.Spec, workload.KindConfigMap) {
		info, err := c.referencedObject(ctx, ordinal, workload.Reference{Kind: workload.KindConfigMap, Name: name})
		if err != nil {
			return none, err
		}
		isNamed = isNamed || info.namesDoubleSignSetting
	}
	if !isNamed {
		return none, nil
	}
	pod := *template
	pod.Name = c.NodeStates.Layout.PodName(ordinal)
	return hazard.FindDoubleSignSetting(ctx, c.Clients.ForCluster(c.NodeStates.ByOrdinal[ordinal].Cluster), hazard.Node{NextPod: &pod}), nil
}
