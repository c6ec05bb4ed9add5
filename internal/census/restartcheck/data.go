package restartcheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks that a chain node's data survives the replacement of its pod. The deletion must erase nothing, which the
// pod's spec or an inspection shows. And the next pod must keep the data. No inspection shows what a start script will do, so
// the ValidatorNetwork's status.storage records whether the data has survived earlier restarts with the same mounts.

// AcceptDataLossAnnotation is set by a user on a ValidatorNetwork. It lists the nodes that Rollcall is allowed to
// restart even if that loses their chain data.
const AcceptDataLossAnnotation = "rollcall.dev/accept-data-loss"

// IsDataLossAccepted reports whether a user has accepted that a node loses its data.
func IsDataLossAccepted(vnet *v1alpha1.ValidatorNetwork, name string) bool {
	return slices.Contains(strings.Fields(strings.ReplaceAll(strings.ToLower(vnet.Annotations[AcceptDataLossAnnotation]), ",", " ")), name)
}

// AcceptDataLossCommand returns the command that accepts the loss of a node's data.
func AcceptDataLossCommand(vnet *v1alpha1.ValidatorNetwork, name string) remedy.Advice {
	return remedy.Kubectl("annotate --overwrite vnet %s %s=%s", vnet.Name, AcceptDataLossAnnotation, name).InNamespace(vnet.Namespace).Advice()
}

// PersistDataAdvice returns the advice for a node whose data does not outlive its pod.
func PersistDataAdvice(vnet *v1alpha1.ValidatorNetwork, name string) remedy.Advice {
	return remedy.New("%s; then copy the data to it or let the node sync again, and allow the restart of one node at a time: %s",
		remedy.MountVolume.WithText("mount the volume at the node's home directory"), AcceptDataLossCommand(vnet, name))
}

// dataLocations describes one restart: from is where the old pod keeps the data, and to is where the new pod expects it. The
// two are usually the same, and nothing is copied.
type dataLocations struct{ from, to storage }

// keepsDataBySpec reports whether the specs alone show that the new pod finds the data.
func (l dataLocations) keepsDataBySpec() bool {
	return l.from.persistence == persistent && l.to.persistence == persistent && l.from.locationID == l.to.locationID
}

func (c Checker) dataLocationsOf(ctx context.Context, ordinal int, fromRevision, toRevision string) (dataLocations, error) {
	from, err := c.storageOfRevision(ctx, ordinal, cmp.Or(fromRevision, toRevision))
	if err != nil {
		return dataLocations{}, err
	}
	to, err := c.storageOfRevision(ctx, ordinal, toRevision)
	return dataLocations{from, to}, err
}

// storageStatusOf returns what earlier restarts have shown about the same pair of data locations. The entry's Layout is
// a hash that identifies the pair.
//
// The result is empty if no evidence is needed. That requires two things: the specs show that the data is kept, and
// both pods start the node with Rollcall's wrapper rollcall-node. Any other start script could delete the data.
func (c Checker) storageStatusOf(locations dataLocations) v1alpha1.StorageStatus {
	if locations.keepsDataBySpec() && locations.from.startedByRollcallNode && locations.to.startedByRollcallNode {
		return v1alpha1.StorageStatus{}
	}
	layout := fmt.Sprintf("%.8x", sha256.Sum256([]byte(locations.from.locationID+"\x00"+locations.to.locationID)))
	for _, record := range c.Network.Status.Storage {
		if record.Layout == layout {
			return record
		}
	}
	return v1alpha1.StorageStatus{Layout: layout}
}

// StorageStatus returns the entry of status.storage that shows whether data has survived restarts between two
// revisions. The entry's Layout is empty if the specs alone prove that the data is kept, so that there is nothing to
// record. isSettled is true if the data is already known to be kept, so that another successful restart need not be
// recorded.
func (c Checker) StorageStatus(
	ctx context.Context, ordinal int, fromRevision, toRevision string,
) (record v1alpha1.StorageStatus, isSettled bool, err error) {
	locations, err := c.dataLocationsOf(ctx, ordinal, fromRevision, toRevision)
	if err != nil {
		return record, true, err
	}
	record = c.storageStatusOf(locations)
	return record, record.KeptSince != nil || locations.keepsDataBySpec() && record.LostBy == "", nil
}

// checkDataSurvives checks that the chain data and priv_validator_state.json outlive the pod, and that the new pod finds them.
func (in *checkInput) checkDataSurvives(ctx context.Context) (diag.Finding, error) {
	if in.nodeState.Pod == nil || in.OnlyStops && hasNothingToLose(in.nodeState.Pod) {
		return diag.Finding{}, nil
	}
	nextRevision := in.Revision
	if in.OnlyStops {
		nextRevision = in.nodeState.PodRevision
	}
	locations, err := in.dataLocationsOf(ctx, in.Ordinal, in.nodeState.PodRevision, nextRevision)
	if fault.HasCode(err, fault.Config) { // a revision is unreadable, so only the running pod can be judged
		locations = dataLocations{}
		locations.from, err = in.storageOfRunningPod(ctx)
	}
	if err != nil {
		return diag.Finding{}, err
	}
	result := in.checkLocations(locations)
	if inspected := in.checkInspections(locations.from); result.Severity != diag.Failed && inspected.Severity != diag.OK {
		result = inspected
	}
	return in.unlessDataLossAccepted(result), nil
}

// unlessDataLossAccepted turns a finding into a warning if a user has accepted that the node loses its data.
func (in *checkInput) unlessDataLossAccepted(result diag.Finding) diag.Finding {
	if result.Severity == diag.OK || !IsDataLossAccepted(in.Network, in.NodeStates.Layout.Name(in.Ordinal)) {
		return result
	}
	return diag.Finding{Severity: diag.Warning, Message: result.Message + "; the annotation " + AcceptDataLossAnnotation + " accepts a loss",
		Advice: remedy.Text("remove the annotation after the restart")}
}

func (in *checkInput) storageOfRunningPod(ctx context.Context) (storage, error) {
	clients, name := in.Clients.ForCluster(in.nodeState.Cluster), in.nodeState.Pod.Name
	pod, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, name, metav1.GetOptions{}) // a listed pod has no volumes
	if err != nil {
		return storage{}, kube.WrapAPIError(err, "get", "pods", clients.Namespace, name)
	}
	return in.storageOfPod(ctx, in.Ordinal, pod)
}

// checkLocations judges a restart by the specs and by earlier restarts. An earlier restart outweighs the specs, which show neither
// symbolic links nor what a start script deletes.
func (in *checkInput) checkLocations(locations dataLocations) diag.Finding {
	name, sameLocation := in.NodeStates.Layout.Name(in.Ordinal), dataLocations{locations.from, locations.from}
	// Suppose that the running pod keeps its data in an emptyDir, and that the new pod template mounts a persistent
	// volume instead. The restart still loses the data, because nothing copies it to that volume. Another node may have
	// survived the same change, but only because a user had copied its data first. So if the running pod's location is
	// known to lose data, ignore the new template, and judge the restart as if the location stayed the same.
	if !in.isKnownToSurvive(sameLocation) && (locations.from.persistence == ephemeral || in.storageStatusOf(sameLocation).LostBy != "") {
		locations = sameLocation
	}
	result := diag.Finding{Severity: diag.Failed, Advice: PersistDataAdvice(in.Network, name)}
	switch lostBy := in.storageStatusOf(locations).LostBy; {
	case in.isKnownToSurvive(locations):
		return diag.Finding{}
	case locations.from.persistence == ephemeral:
		result.Message = locations.from.problem + ", so a new pod loses the chain data and the signing state"
	case in.OnlyStops:
		return diag.Finding{}
	case locations.to.persistence == ephemeral:
		result.Message = "in the pending pod template, " + locations.to.problem
		result.Advice = remedy.New("correct the mount or --home in the pod template, or accept the loss of the data: %s",
			AcceptDataLossCommand(in.Network, name))
	case lostBy != "":
		result.Message = lostBy + " has lost its chain data in a restart with the same mounts"
		result.Advice = remedy.New("if that node was reset on purpose, only set the annotation; otherwise %s", result.Advice)
	case locations.keepsDataBySpec():
		return diag.Finding{}
	default:
		return diag.Finding{Severity: diag.Unknown, Message: "no restart has shown yet that a new pod keeps the data on its volume, so one node restarts first"}
	}
	return result
}

// isKnownToSurvive reports whether an earlier restart with the same data locations shows that this pod's data survives.
func (in *checkInput) isKnownToSurvive(locations dataLocations) bool {
	record := in.storageStatusOf(locations)
	// KeptSince is the creation time of a pod that found its predecessor's data, and LostBy names a node that lost its
	// data. If both are set, one restart lost the data, a user fixed the cause, and a later restart kept the data. A
	// pod that was created before KeptSince may lack that fix. Such a pod counts as safe only if the specs show that
	// its data is kept.
	return record.KeptSince != nil &&
		(record.LostBy == "" || locations.keepsDataBySpec() || !in.nodeState.Pod.CreationTimestamp.Before(record.KeptSince))
}
