package resync

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file lets a resync, which replaces a validator's chain data, copy that data from another validator while the
// chain is halted. State sync does not work then, because a halted chain creates no snapshots. But its nodes do not
// write to their databases either, so a node can safely serve its data directory as an archive.

// dataURL returns the URL at which the validator named sourceName serves its chain data to the target validator.
// observed is a snapshot of the pods and the chain.
func (rs *resyncer) dataURL(
	ctx context.Context, observed *census.Census, target census.Validator, sourceName string,
) (string, error) {
	const maxNameLength = 80
	targetName := rs.session.Layout.Name(target.Ordinal)
	sourceOrdinal, known := rs.session.Layout.Ordinal(sourceName)
	source := observed.Get(sourceOrdinal)
	switch {
	case !known || source == nil || sourceOrdinal == target.Ordinal:
		return "", fault.New(fault.Config, "%q is not another validator of this network", fault.Truncate(sourceName, maxNameLength)).
			WithAdvice("list the validators with: %s", remedy.Status())
	case !observed.IsHalted():
		return "", fault.New(fault.Refused, "the data of %s can be copied only while the chain is halted", sourceName).
			WithAdvice("use state sync: %s", remedy.Resync(targetName))
	case !workload.IsReady(source.Pod) || source.Pod.Status.PodIP == "":
		return "", fault.New(fault.Refused, "%s has no ready pod", sourceName).WithAdvice("choose a node that works: %s", remedy.Doctor())
	case source.Divergence != "" && source.Divergence == target.Divergence:
		return "", fault.New(fault.Refused, "%s has the same app hash as %s", sourceName, targetName).
			WithAdvice("choose a node of the other side: %s", remedy.Doctor())
	}
	sourceReports, err := rs.readReports(ctx, source.Pod)
	if err != nil {
		return "", err
	}
	// A halted chain permits no roll, so the advice is the same for an outdated rollcall-node.
	if !nodepod.UsesWrapper(workload.NodeContainer(source.Pod)) || nodepod.CheckWrapper(sourceName, sourceReports.Prepared) != nil {
		return "", fault.New(fault.Refused, "%s runs no rollcall-node that can serve its data", sourceName).
			WithAdvice("serve the output of %s at a URL, then run: %s",
				remedy.Kubectl("exec %s -- tar -c -C HOME data", source.Pod.Name).InNamespace(source.Pod.Namespace),
				remedy.Resync(targetName).WithParameter(operation.ParamSnapshot, "URL").WithParameter(operation.ParamKeepOld, target.Divergence != ""))
	}
	return "http://" + net.JoinHostPort(source.Pod.Status.PodIP, strconv.Itoa(nodeapi.Port)) + nodeapi.DataPath, nil
}

// compareAppHashes sets Divergence for the chain nodes whose app hash differs from the chain's. If a halted chain is
// split into two groups, the group with less voting power counts as diverged, although its app hash might be the
// correct one.
//
// A user can overrule that choice, and resync a node of the larger group. The request must keep the previous data
// (KeepOld), and copy from a diverged node or from an archive. The node that is being resynced then counts as diverged
// too.
func (rs *resyncer) compareAppHashes(ctx context.Context, observed *census.Census, ordinal int, request v1alpha1.ResyncRequest) {
	rs.session.CompareAppHashes(ctx, observed)
	isDivergedSource := func(validator census.Validator) bool {
		if validator.Node == nil || validator.Divergence == "" {
			return false
		}
		fromArchive := request.From == "" && request.Snapshot != ""
		return request.From == rs.session.Layout.Name(validator.Ordinal) || fromArchive
	}
	validator := observed.Get(ordinal)
	mayOverrule := request.KeepOld && observed.IsHalted()
	if mayOverrule && validator.Divergence == "" && slices.ContainsFunc(observed.Validators, isDivergedSource) {
		validator.Divergence = "the node has another app hash than the source of its resync"
	}
}

// haltedStateSyncError returns the error for a state sync that waits for a snapshot on a halted chain.
func (rs *resyncer) haltedStateSyncError(ctx context.Context, observed *census.Census, ordinal int) error {
	rs.session.CompareAppHashes(ctx, observed)
	advice := remedy.New("use an archive: %s", remedy.Resync(rs.session.Layout.Name(ordinal)).WithParameter(operation.ParamSnapshot, "URL"))
	for _, otherOrdinal := range observed.SyncedNodes(ordinal) {
		if observed.Get(otherOrdinal).Divergence == "" {
			advice = remedy.New("copy the data of another node: %s",
				remedy.Resync(rs.session.Layout.Name(ordinal)).WithParameter(operation.ParamFrom, rs.session.Layout.Name(otherOrdinal)))
			break
		}
	}
	return fault.New(fault.Refused, "no peer offers a usable state sync snapshot, and the chain is halted at height %d, so none will come",
		observed.Height).
		WithAdvice("%s", advice)
}
