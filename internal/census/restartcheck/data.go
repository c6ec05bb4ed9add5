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
func (m dataLocations) keepsDataBySpec() bool {
	return m.from.persistence == persistent && m.to.persistence == persistent && m.from.layout == m.to.layout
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
// a hash that identifies the pair. The result is empty if no evidence is needed, because the data is on a persistent
// volume, and both pods start with Rollcall's wrapper rollcall-node and not with a script that could delete the data.
func (c Checker) storageStatusOf(move dataLocations) v1alpha1.StorageStatus {
	if move.keepsDataBySpec() && move.from.startedByRollcallNode && move.to.startedByRollcallNode {
		return v1alpha1.StorageStatus{}
	}
	layout := fmt.Sprintf("%.8x", sha256.Sum256([]byte(move.from.layout+"\x00"+move.to.layout)))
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
	move, err := c.dataLocationsOf(ctx, ordinal, fromRevision, toRevision)
	if err != nil {
		return record, true, err
	}
	record = c.storageStatusOf(move)
	return record, record.KeptSince != nil || move.keepsDataBySpec() && record.LostBy == "", nil
}

// checkDataSurvives checks that the new pod finds the chain data and priv_validator_state.json. Evidence from an
// earlier restart outweighs the pod spec, which shows neither symbolic links nor what a start script deletes.
func (in *checkInput) checkDataSurvives(ctx context.Context) (Result, error) {
	if in.nodeState.Pod == nil {
		return Result{}, nil
	}
	move, err := in.dataLocationsOf(ctx, in.Ordinal, in.nodeState.PodRevision, in.Revision)
	if err != nil {
		return Result{}, err
	}
	name, sameLocation := in.NodeStates.Layout.Name(in.Ordinal), dataLocations{move.from, move.from}
	// If the current location is known to lose data, judge the restart by that location, even if the new template has
	// corrected the mount. The correction alone does not bring the data to the new mount. Another node may have passed
	// the same restart only because a user had copied its data there first, so its success proves nothing for this
	// node.
	if !in.isKnownToSurvive(sameLocation) && (move.from.persistence == ephemeral || in.storageStatusOf(sameLocation).LostBy != "") {
		move = sameLocation
	}
	result := Result{Verdict: Refused, Advice: PersistDataAdvice(in.Network, name)}
	switch lostBy := in.storageStatusOf(move).LostBy; {
	case in.isKnownToSurvive(move):
		return Result{}, nil
	case move.from.persistence == ephemeral:
		result.Message = move.from.problem + ", so a new pod loses the chain data and the signing state"
	case move.to.persistence == ephemeral:
		result.Message = "in the pending pod template, " + move.to.problem
		result.Advice = remedy.New("correct the mount or --home in the pod template, or accept the loss of the data: %s",
			AcceptDataLossCommand(in.Network, name))
	case lostBy != "":
		result.Message = lostBy + " has lost its chain data in a restart with the same mounts"
		result.Advice = remedy.New("if that node was reset on purpose, only set the annotation; otherwise %s", result.Advice)
	case move.keepsDataBySpec():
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

// isKnownToSurvive reports whether an earlier restart shows that this pod's data survives the move.
func (in *checkInput) isKnownToSurvive(move dataLocations) bool {
	record := in.storageStatusOf(move)
	// KeptSince is the creation time of a pod that found its predecessor's data, and LostBy names a node that lost its
	// data. If both are set, the cause of the loss was fixed in between, and pods older than KeptSince are still at
	// risk unless their specs show otherwise.
	return record.KeptSince != nil &&
		(record.LostBy == "" || move.keepsDataBySpec() || !in.nodeState.Pod.CreationTimestamp.Before(record.KeptSince))
}
