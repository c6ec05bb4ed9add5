package plan

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Resync describes a resync: the replacement of one node's chain data.
type Resync struct {
	// Source names where the data comes from. If it is a URL, the credentials and the query are removed.
	Source string `json:"source"`
	// KeepOld is true if the previous data stays on the volume afterwards.
	KeepOld bool `json:"keepOld,omitempty"`
	// DeleteFirst is true if the previous data may be deleted in advance, in case the volume cannot hold both copies.
	DeleteFirst bool `json:"deleteFirst,omitempty"`
	// MissableBlocks is how many blocks the validator may miss before it is jailed. It is 0 if the validator does not
	// sign, or if the number is unknown.
	MissableBlocks int64 `json:"mayMiss,omitempty"`
	// PausesChain is true if the chain produces no blocks without the validator, and a user has accepted that.
	PausesChain bool `json:"pause,omitempty"`
	// RunUID identifies the run that planned the resync. Synced is true once the node has synced with the new data. A
	// retry of that run then replaces nothing.
	RunUID string `json:"run,omitempty"`
	Synced bool   `json:"synced,omitempty"`
}

// CheckResync returns an error if a node must not be stopped for a resync now. missableBlocks is how many blocks its
// validator may miss before it is jailed; negative if the chain does not report that.
func CheckResync(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator *census.Validator, missableBlocks int64) error {
	displayName := observed.DisplayName(validator.Ordinal)
	switch {
	case validator.IsFollower():
		return cmp.Or(RequireValidFollower(vnet, observed, *validator), CheckFollowerCanStayDown(observed, *validator))
	case validator.HasMovedKey():
		advice := remedy.New("run %s in that network", remedy.Resync("NAME").WithoutCallerFlags())
		if IsAwaitingKey(vnet, validator.Ordinal) {
			// The key moves between two ValidatorNetworks, and this one is the destination, so the node's volume may be
			// emptied. Do not suggest that in the source network: there, the volume holds the record that the key has
			// moved away. An empty volume is not enough if the binary cannot replay the blocks below an upgrade.
			advice = remedy.New("%s; to repair the node in this network, %s; if it cannot replay the chain, %s", advice,
				remedy.EmptyVolume.WithText("give it an empty volume"), remedy.RestoreData.WithText("fill that volume from a snapshot"))
		}
		return fault.New(fault.Refused, "another network has the key of %s", displayName).WithAdvice("%s", advice)
	case validator.StakingRecord.Status == chain.Tombstoned:
		return fault.New(fault.Refused, "%s is tombstoned: its key can never sign again", displayName).
			WithAdvice("run: %s", remedy.Replace(observed.NodeStates.Layout.Name(validator.Ordinal)))
	case guardswitch.DisabledByTest("resync-quorum"):
		return nil
	case observed.IsHalted() && workload.IsReady(validator.Pod) && validator.Divergence == "":
		return fault.New(fault.Refused, "the chain is halted at height %d, and may need %s, whose node shows no fault", observed.Height, displayName).
			WithAdvice("%s", healthyNodeAdvice(observed))
	case observed.IsHalted():
		return nil
	case !observed.IsSigning(*validator) || !workload.IsReady(validator.Pod) || observed.IsDownButCovered(*validator):
		return nil
	}
	downtimeBlocks := int64(UnsignedBlocksBeforeHandover + signerStartBlocks)
	if observed.BlockInterval > 0 {
		// Allow three restart times. They cover the fastest possible sync, and the restart that aborts a slow sync.
		downtimeBlocks = max(downtimeBlocks, observed.BlocksIn(3*MinRestartDowntime(vnet, validator.Pod)))
	}
	return checkDowntime(vnet, observed, validator, missableBlocks, downtimeBlocks, "a resync")
}

// healthyNodeAdvice returns the advice for a refused resync of a node that shows no fault.
//
// If other nodes are reported as diverged, this node has the app hash that most of the voting power has computed. That
// majority can still be wrong, so in this case the advice also explains how to replace the node's data anyway.
func healthyNodeAdvice(observed *census.Census) remedy.Advice {
	advice := remedy.New("find the cause with: %s", remedy.Doctor())
	if !slices.ContainsFunc(observed.Validators,
		func(validator census.Validator) bool { return validator.Node != nil && validator.Divergence != "" }) {
		return advice
	}
	return remedy.New("if its app hash is the wrong one, specify --keep-old with --from or --snapshot, or %s; %s",
		remedy.RestoreData.WithText("restore its data from a backup"), advice)
}

// DataMayBeIntact reports whether the current chain data of a validator in the consensus set, or of a follower (a node
// without a stake), may be intact. Missing signatures alone are no evidence of damage: a lost Kubernetes node or a
// network partition has the same effect.
func DataMayBeIntact(observed *census.Census, validator census.Validator) bool {
	if observed.IsSigning(validator) {
		return true
	}
	exit := workload.LastExit(validator.Pod)
	crashes := exit != nil && exit.ExitCode != 0 && !workload.IsReady(validator.Pod)
	if validator.IsFollower() {
		return validator.Divergence == "" && !crashes
	}
	notSigningDespitePeers := validator.Node != nil && validator.Node.Peers > 0
	showsNoFault := validator.Divergence == "" && !crashes && !notSigningDespitePeers
	return validator.SetEntry != nil && !observed.IsHalted() && showsNoFault &&
		!guardswitch.DisabledByTest("resync-of-unknown-data")
}

// CheckResyncPause handles the resync of a validator that the quorum needs, so that the chain pauses (produces no
// blocks) during the resync. refusal is the result of CheckResync, and allowPause is the user's consent. It returns
// true if the resync may proceed and pauses the chain. Any other refusal is returned unchanged.
func CheckResyncPause(observed *census.Census, validator census.Validator, refusal error, allowPause bool) (bool, error) {
	switch {
	case !errors.As(refusal, new(*pauseError)):
		return false, refusal
	// Suppose that the chain is at height 1000, and the new data ends at height 900. The node must then fetch blocks
	// 901 to 1000 from another node. The chain cannot produce those blocks again, because this validator has already
	// signed those heights. So another synced node must exist: a node of this network, or a witness (an extra RPC
	// node that the user lists in spec.chain.witnesses).
	case len(observed.SyncedNodes(validator.Ordinal)) == 0 && !slices.ContainsFunc(observed.Witnesses, observed.IsWitnessUsable):
		return false, fault.New(fault.Refused, "the chain cannot continue without %s, and no other node is known to have its latest blocks",
			observed.DisplayName(validator.Ordinal)).
			WithAdvice("add a validator, or connect a node and %s; then %s",
				remedy.SetFieldTask("list it in", "spec.chain.witnesses"), remedy.RunCommandAgain)
	case !allowPause:
		return false, pauseRefusal(observed, validator).
			WithAdvice("to accept that blocks pause until it has its new data, %s",
				remedy.SetParameterTask(operation.ParamAllowPause, "run the command again with --allow-pause"))
	}
	return true, nil
}

// MakeResync plans the resync of a validator.
func MakeResync(observed *census.Census, validator census.Validator, resync Resync) *Plan {
	p := &Plan{
		Operation:    operation.Resync,
		DesiredCount: observed.CurrentValidatorCount(),
		Replicas:     observed.CurrentValidatorCount(),
		Height:       observed.Height,
		Interval:     observed.BlockInterval.Round(time.Millisecond).String(),
		Resync:       &resync,
	}
	p.addChange(observed, validator, "new data", validator.Power())
	return p
}

func (r *Resync) write(w io.Writer, p *Plan) {
	oldDataText := "deleted once the new data works, with the data that earlier resyncs have kept"
	if r.KeepOld {
		oldDataText = "kept in old-data on the volume"
	}
	nodeKind := "validator"
	if slices.ContainsFunc(p.Changes, func(change Change) bool { return roster.IsFollower(change.Ordinal) }) {
		nodeKind = "follower"
	}
	fmt.Fprintf(w, "Plan: replace a %s's chain data from %s, at height %d (a block every %s)\n", nodeKind, r.Source, p.Height, p.Interval)
	fmt.Fprintf(w, "Data: the previous chain data is %s; the signing state stays\n", oldDataText)
	if r.DeleteFirst && !r.KeepOld {
		fmt.Fprintln(w, "Risk: if the volume cannot hold both, the previous data is deleted before the new data works")
	}
	if r.PausesChain {
		fmt.Fprintln(w, "Pause: no blocks until the node has its new data and has caught up, or has returned to its previous data")
	} else if r.MissableBlocks > 0 {
		fmt.Fprintf(w, "Risk: the validator is signing, and is jailed if it misses more than %d blocks\n", r.MissableBlocks)
	}
}
