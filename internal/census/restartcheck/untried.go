package restartcheck

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// ReasonEditedConfigMap means that an eviction waits for an edit that StaleSettings reports too.
const ReasonEditedConfigMap diag.Reason = "EditedConfigMap"

// checkNothingUntried checks that an evicted pod returns with the revision and the settings that it has now, and finds its data. A roll
// may try a change, because it watches the new pod and can roll it back. Nothing does that after an eviction.
func (in *checkInput) checkNothingUntried(ctx context.Context) (diag.Finding, error) {
	node, name := in.nodeState, in.NodeStates.Layout.Name(in.Ordinal)
	if node.Pod == nil || !in.IsEviction && !in.KeepsSettings {
		return diag.Finding{}, nil
	}
	if !in.IsEviction { // the operation's plan has checked the revision and the data
		return in.checkNoEdit(ctx, "its restart")
	}
	if node.HasUnobservedChange {
		return diag.Finding{Severity: diag.Failed, Message: "its workload has changed, and the controller has not observed the change yet"}, nil
	}
	if node.NextPodRevision != node.PodRevision {
		return diag.Finding{Severity: diag.Failed, Message: fmt.Sprintf("an eviction would change the revision from %s to %s", node.PodRevision, node.NextPodRevision),
			Advice: remedy.New("%s, or deploy it: %s", remedy.FixTemplate.WithText("revert the pod template"), remedy.RollOutdated())}, nil
	}
	if result, err := in.checkNoEdit(ctx, "an eviction"); err != nil || result.Severity != diag.OK {
		return result, err
	}
	locations, err := in.dataLocationsOf(ctx, in.Ordinal, node.PodRevision, node.PodRevision)
	if err != nil || in.checkLocations(locations).Severity != diag.Unknown || IsDataLossAccepted(in.Network, name) {
		return diag.Finding{}, err
	}
	return diag.Finding{Severity: diag.Failed, Message: "an eviction could lose the chain data: neither the pod's spec nor a restart has shown that it is on the volume",
		Advice: remedy.New("let a run check it on one node: %s", remedy.Roll(in.NodeStates.Layout.Name(in.firstWithSameStorage(ctx, locations))))}, nil
}

func (in *checkInput) checkNoEdit(ctx context.Context, event string) (diag.Finding, error) {
	for _, configMap := range configmaps.CopiedNames(in.nodeState.Pod) {
		isEdited, info, err := in.isEdited(ctx, in.Ordinal, configMap)
		if err != nil {
			return diag.Finding{}, err
		}
		if isEdited && !info.hasController { // a controller changes its ConfigMap routinely, and no rollback would restore it
			return diag.Finding{Severity: diag.Failed, Reason: ReasonEditedConfigMap, Message: event + " would deploy the last edit of ConfigMap " + configMap,
				Advice: remedy.New("%s, or deploy it: %s", remedy.FixTemplate.WithText("revert the edit"), remedy.RollOutdated())}, nil
		}
	}
	return diag.Finding{}, nil
}

// firstWithSameStorage returns the first node whose restart shows that the data survives in these locations, and deploys no edit.
func (in *checkInput) firstWithSameStorage(ctx context.Context, locations dataLocations) int {
	for _, ordinal := range in.NodeStates.ExpectedNodes() {
		other, err := in.storageOfRevision(ctx, ordinal, in.NodeStates.ByOrdinal[ordinal].PodRevision)
		if err != nil || other.locationID != locations.from.locationID {
			continue
		}
		if edited, err := in.EditedConfigMaps(ctx, ordinal); err == nil && len(edited) == 0 {
			return ordinal
		}
	}
	return in.Ordinal
}

// EditedConfigMaps returns the ConfigMaps that a rollback may restore, and whose present content a node's pod has not loaded.
func (c Checker) EditedConfigMaps(ctx context.Context, ordinal int) (names []string, _ error) {
	for _, name := range configmaps.CopiedNames(c.NodeStates.ByOrdinal[ordinal].Pod) {
		if isEdited, _, err := c.isEdited(ctx, ordinal, name); err != nil {
			return nil, err
		} else if isEdited {
			names = append(names, name)
		}
	}
	return names, nil
}

// isEdited reports whether a ConfigMap has other content than a node's pod is known to have loaded.
func (c Checker) isEdited(ctx context.Context, ordinal int, name string) (bool, objectInfo, error) {
	node := c.NodeStates.ByOrdinal[ordinal]
	info, err := c.referencedObject(ctx, ordinal, workload.Reference{Kind: workload.KindConfigMap, Name: name})
	if err != nil || info.missing || info.forbidden {
		return false, info, err
	}
	if contents := configmaps.RecordedContents(c.Network, node.Cluster, name); contents != nil {
		return contents.LoadedBy(node.Pod) != info.digest, info, nil
	}
	// As in configmaps.Observe, a working copy stands in for the record.
	working, err := c.referencedObject(ctx, ordinal, workload.Reference{Kind: workload.KindConfigMap, Name: configmaps.WorkingName(name)})
	return working.digest != "" && working.digest != info.digest, info, err
}
