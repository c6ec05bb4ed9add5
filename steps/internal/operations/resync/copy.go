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

// This file copies chain data from another node of a halted chain. A halted chain creates no state sync snapshots.
// Its nodes do not write to their databases either, so a node can serve its data as an archive.

// dataURL returns the URL at which the validator named from serves its chain data to v. c is a snapshot of the
// pods, the nodes and the chain.
func (rs *resyncer) dataURL(ctx context.Context, c *census.Census, v census.Validator, from string) (string, error) {
	name := rs.s.Order.Name(v.Ordinal)
	o, known := rs.s.Order.Ordinal(from)
	source := c.Get(o)
	switch {
	case !known || source == nil || o == v.Ordinal:
		return "", fault.New(fault.Config, "%q is not another validator of this network", fault.Clip(from, 80)).
			Hint("list the validators with: %s", remedy.Status())
	case !c.Halted():
		return "", fault.New(fault.Refused, "the data of %s can be copied only while the chain is halted", from).
			Hint("use state sync: %s", remedy.Resync(name))
	case !workload.Ready(source.Pod) || source.Pod.Status.PodIP == "":
		return "", fault.New(fault.Refused, "%s has no ready pod", from).Hint("choose a node that works: %s", remedy.Doctor())
	case source.Divergence != "" && source.Divergence == v.Divergence:
		return "", fault.New(fault.Refused, "%s has the same app hash as %s", from, name).
			Hint("choose a node of the other side: %s", remedy.Doctor())
	}
	log, err := rs.reports(ctx, source.Pod)
	if err != nil {
		return "", err
	}
	if !nodepod.Runs(workload.NodeContainer(source.Pod)) || log.Prepared != nil && !log.Prepared.Reverts {
		return "", fault.New(fault.Refused, "%s runs no rollcall-node that can serve its data", from).
			Hint("serve the output of %s at a URL, then run: %s",
				remedy.Kubectl("exec %s -- tar -c -C HOME data", source.Pod.Name).In(source.Pod.Namespace),
				remedy.Resync(name).With(operation.ParamSnapshot, "URL").With(operation.ParamKeepOld, v.Divergence != ""))
	}
	return "http://" + net.JoinHostPort(source.Pod.Status.PodIP, strconv.Itoa(nodeapi.Port)) + nodeapi.DataPath, nil
}

// compareAppHashes marks the nodes whose app hash has diverged. On a halted chain it marks the side with less voting
// power, although that side may be correct. A user can overrule this by keeping the previous data, and copying from
// that side or from an archive. The resynced node then counts as diverged.
func (rs *resyncer) compareAppHashes(ctx context.Context, c *census.Census, ordinal int, r v1alpha1.ResyncRequest) {
	rs.s.CompareAppHashes(ctx, c)
	chosen := func(v census.Validator) bool {
		if v.Node == nil || v.Divergence == "" {
			return false
		}
		fromArchive := r.From == "" && r.Snapshot != ""
		return r.From == rs.s.Order.Name(v.Ordinal) || fromArchive
	}
	v := c.Get(ordinal)
	mayOverrule := r.KeepOld && c.Halted()
	if mayOverrule && v.Divergence == "" && slices.ContainsFunc(c.Validators, chosen) {
		v.Divergence = "the node has another app hash than the source of its resync"
	}
}

// refuseStateSyncWhileHalted returns the error for a state sync that waits for a snapshot on a halted chain.
func (rs *resyncer) refuseStateSyncWhileHalted(ctx context.Context, c *census.Census, ordinal int) error {
	rs.s.CompareAppHashes(ctx, c)
	hint := remedy.New("use an archive: %s", remedy.Resync(rs.s.Order.Name(ordinal)).With(operation.ParamSnapshot, "URL"))
	for _, o := range c.Observers(ordinal) {
		if c.Get(o).Divergence == "" {
			hint = remedy.New("copy the data of another node: %s",
				remedy.Resync(rs.s.Order.Name(ordinal)).With(operation.ParamFrom, rs.s.Order.Name(o)))
			break
		}
	}
	return fault.New(fault.Refused, "no peer offers a usable state sync snapshot, and the chain is halted at height %d, so none will come",
		c.Height).
		Hint("%s", hint)
}
