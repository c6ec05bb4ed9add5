package restartcheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file checks that a chain node's data survives the replacement of its pod. A pod spec does not always show
// this, so Rollcall also records in the ValidatorNetwork's status.storage whether the data has survived earlier
// restarts with the same mounts.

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
	before, err := c.PodFromRevision(ctx, ordinal, cmp.Or(fromRevision, toRevision))
	if err != nil {
		return dataLocations{}, err
	}
	after, err := c.PodFromRevision(ctx, ordinal, toRevision)
	if err != nil {
		return dataLocations{}, err
	}
	claims := c.NodeStates.ByOrdinal[ordinal].VolumeClaimNames
	return dataLocations{storageOf(before, claims), storageOf(after, claims)}, nil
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
	record, _ := load(c.Cache, &c.Cache.storage, layout)
	record.Layout = layout
	return record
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

// checkDataSurvives checks that the new pod finds the chain data and priv_validator_state.json. Evidence from an
// earlier restart outweighs the pod spec, which shows neither symbolic links nor what a start script deletes.
func (in *checkInput) checkDataSurvives(ctx context.Context) (Result, error) {
	if in.nodeState.Pod == nil {
		return Result{}, nil
	}
	locations, err := in.dataLocationsOf(ctx, in.Ordinal, in.nodeState.PodRevision, in.Revision)
	if err != nil {
		return Result{}, err
	}
	name, sameLocation := in.NodeStates.Layout.Name(in.Ordinal), dataLocations{locations.from, locations.from}
	// Suppose that the running pod keeps its data in an emptyDir, and that the new pod template mounts a persistent
	// volume instead. The restart still loses the data, because nothing copies it to that volume. Another node may have
	// survived the same change, but only because a user had copied its data first. So if the running pod's location is
	// known to lose data, ignore the new template, and judge the restart as if the location stayed the same.
	if !in.isKnownToSurvive(sameLocation) && (locations.from.persistence == ephemeral || in.storageStatusOf(sameLocation).LostBy != "") {
		locations = sameLocation
	}
	result := Result{Verdict: Refused, Advice: PersistDataAdvice(in.Network, name)}
	switch lostBy := in.storageStatusOf(locations).LostBy; {
	case in.isKnownToSurvive(locations):
		return Result{}, nil
	case locations.from.persistence == ephemeral:
		result.Message = locations.from.problem + ", so a new pod loses the chain data and the signing state"
	case locations.to.persistence == ephemeral:
		result.Message = "in the pending pod template, " + locations.to.problem
		result.Advice = remedy.New("correct the mount or --home in the pod template, or accept the loss of the data: %s",
			AcceptDataLossCommand(in.Network, name))
	case lostBy != "":
		result.Message = lostBy + " has lost its chain data in a restart with the same mounts"
		result.Advice = remedy.New("if that node was reset on purpose, only set the annotation; otherwise %s", result.Advice)
	case locations.keepsDataBySpec():
		return Result{}, nil
	default:
		result = Result{Verdict: Unknown, Advice: remedy.New("restart one node, which shows whether the data survives: %s", remedy.Roll(name)),
			Message: "the pod's spec does not show that the node keeps its data directory, and Rollcall has not seen its data survive a restart"}
	}
	if IsDataLossAccepted(in.Network, name) {
		result.Verdict = Warning
		result.Message += "; the annotation " + AcceptDataLossAnnotation + " accepts a loss"
		result.Advice = remedy.Text("remove the annotation after the restart")
	}
	return result, nil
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
