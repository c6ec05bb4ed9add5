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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Resyncing describes a resync: the replacement of one node's chain data.
type Resyncing struct {
	// Source names where the data comes from. It has no credentials and no query of a URL.
	Source  string `json:"source"`
	KeepOld bool   `json:"keepOld,omitempty"`
	// DeleteFirst is true if the previous data is deleted in advance where the volume cannot hold both.
	DeleteFirst bool `json:"deleteFirst,omitempty"`
	// MayMiss is how many blocks a validator that signs may miss; 0 if it does not sign, or that is unknown.
	MayMiss int64 `json:"mayMiss,omitempty"`
	// Pause is true if the chain produces no blocks without the validator, and a user has accepted that.
	Pause bool `json:"pause,omitempty"`
	// Run is the UID of the run that planned this, and Synced is true once its node has synced
	// with the new data. A retry of that run then replaces nothing.
	Run    string `json:"run,omitempty"`
	Synced bool   `json:"synced,omitempty"`
}

// RefuseResync returns why a validator's node must not be stopped for a resync now. mayMiss is
// negative when the chain does not report it.
func RefuseResync(n *v1alpha1.ValidatorNetwork, c *census.Census, v *census.Validator, mayMiss int64) error {
	title := c.Title(v.Ordinal)
	switch {
	case v.Follower():
		return cmp.Or(RefuseMisfit(n, c, *v), RefuseLongOutage(c, *v))
	case v.Elsewhere():
		advice := remedy.New("run %s in that network", remedy.Resync("NAME").Elsewhere())
		if Arriving(n, v.Ordinal) { // the volume of a source records its handover
			advice = remedy.New("%s; to repair the node in this network, %s", advice, remedy.EmptyVolume.As("give it an empty volume"))
		}
		return fault.New(fault.Refused, "another network has the key of %s", title).Hint("%s", advice)
	case v.Record.Status == chain.Tombstoned:
		return fault.New(fault.Refused, "%s is tombstoned: its key can never sign again", title).
			Hint("run: %s", remedy.Replace(c.Units.Order.Name(v.Ordinal)))
	case control.Disabled("resync-quorum"):
		return nil
	case c.Halted() && workload.Ready(v.Pod) && v.Divergence == "":
		return fault.New(fault.Refused, "the chain is halted at height %d, and may need %s, whose node shows no fault", c.Height, title).
			Hint("%s", soundNodeAdvice(c))
	case c.Halted():
		return nil
	case !c.Signs(*v) || !workload.Ready(v.Pod) || c.Redundant(*v):
		return nil
	}
	need := int64(Silence + signerStart)
	if c.Interval > 0 { // the shortest sync, and the restart that ends one which is too slow
		need = max(need, c.BlocksIn(3*LeastOutage(n, v.Pod)))
	}
	return refuseDowntime(n, c, v, mayMiss, need, "a resync")
}

// soundNodeAdvice returns the advice for a refused resync of a node that shows no fault. Its app hash matches most
// of the voting power, but may still be wrong.
func soundNodeAdvice(c *census.Census) remedy.Advice {
	advice := remedy.New("find the cause with: %s", remedy.Doctor())
	if !slices.ContainsFunc(c.Validators, func(v census.Validator) bool { return v.Node != nil && v.Divergence != "" }) {
		return advice
	}
	return remedy.New("if its app hash is the wrong one, specify --keep-old with --from or --snapshot, or %s; %s",
		remedy.RestoreData.As("restore its data from a backup"), advice)
}

// DataMayWork reports whether the current chain data of a validator in the consensus set, or of a follower (a node
// without a stake), may be intact. Missing signatures alone are no evidence of damage: a lost Kubernetes node or a
// network partition has the same effect.
func DataMayWork(c *census.Census, v census.Validator) bool {
	if c.Signs(v) {
		return true
	}
	exit := workload.LastExit(v.Pod)
	crashes := exit != nil && exit.ExitCode != 0 && !workload.Ready(v.Pod)
	if v.Follower() {
		return v.Divergence == "" && !crashes
	}
	silentAmongPeers := v.Node != nil && v.Node.Peers > 0
	showsNoFault := v.Divergence == "" && !crashes && !silentAmongPeers
	return v.Member != nil && !c.Halted() && showsNoFault &&
		!control.Disabled("resync-of-unknown-data")
}

// ResyncPauses applies a user's consent to the result of RefuseResync, and reports whether the resync pauses the chain.
func ResyncPauses(c *census.Census, v census.Validator, refusal error, consent bool) (bool, error) {
	switch {
	case !errors.As(refusal, new(*pauseError)):
		return false, refusal
	// The validator has signed the blocks after any snapshot, and cannot decide them again.
	case len(c.Observers(v.Ordinal)) == 0 && !slices.ContainsFunc(c.Witnesses, c.Follows):
		return false, fault.New(fault.Refused, "the chain cannot continue without %s, and no other node is known to have its latest blocks", c.Title(v.Ordinal)).
			Hint("add a validator, or connect a node and %s; then %s",
				remedy.Field("list it in", "spec.chain.witnesses"), remedy.CommandAgain)
	case !consent:
		return false, refusePause(c, v).
			Hint("to accept that blocks pause until it has its new data, %s",
				remedy.Parameter(operation.ParamAllowPause, "run the command again with --allow-pause"))
	}
	return true, nil
}

// MakeResync plans the resync of a validator.
func MakeResync(c *census.Census, v census.Validator, r Resyncing) *Plan {
	p := &Plan{
		Operation: operation.Resync,
		Wanted:    c.Running(),
		Replicas:  c.Running(),
		Height:    c.Height,
		Interval:  c.Interval.Round(time.Millisecond).String(),
		Resyncing: &r,
	}
	p.addChange(c, v, "new data", v.Power())
	return p
}

func (r *Resyncing) write(w io.Writer, p *Plan) {
	old := "deleted once the new data works, with the data that earlier resyncs have kept"
	if r.KeepOld {
		old = "kept in old-data on the volume"
	}
	owner := "validator"
	if slices.ContainsFunc(p.Changes, func(c Change) bool { return roster.IsFollower(c.Ordinal) }) {
		owner = "follower"
	}
	fmt.Fprintf(w, "Plan: replace a %s's chain data from %s, at height %d (a block every %s)\n", owner, r.Source, p.Height, p.Interval)
	fmt.Fprintf(w, "Data: the previous chain data is %s; the signing state stays\n", old)
	if r.DeleteFirst && !r.KeepOld {
		fmt.Fprintln(w, "Risk: if the volume cannot hold both, the previous data is deleted before the new data works")
	}
	if r.Pause {
		fmt.Fprintln(w, "Pause: no blocks until the node has its new data and has caught up, or has returned to its previous data")
	} else if r.MayMiss > 0 {
		fmt.Fprintf(w, "Risk: the validator is signing, and is jailed if it misses more than %d blocks\n", r.MayMiss)
	}
}
