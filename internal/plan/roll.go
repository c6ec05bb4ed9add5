package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Rolling describes a roll: a rolling restart of nodes. It is stored in the status, so that another run can
// continue an interrupted roll without repeating restarts.
type Rolling struct {
	Ordinals roster.Ordinals `json:"ordinals"`
	// Followers names the followers among Ordinals, whose ordinals change with an edit of spec.workload.followers.
	Followers []string `json:"followers,omitempty"`
	// Fresh is true if the pods get the current pod template. Otherwise each pod keeps its revision.
	Fresh bool `json:"fresh"`
	// NoRollback keeps the template on a validator that does not sign with it.
	NoRollback bool `json:"noRollback,omitempty"`
	// AllowPause is true if the user of the planning run accepts pauses in block production. A run that continues
	// the roll needs its own consent.
	AllowPause bool `json:"allowPause,omitempty"`
	// Template identifies the pod templates that are deployed if Fresh is true.
	Template string `json:"template,omitempty"`
	// Revisions are the revisions of those templates. They are stored in status.rollouts, because a plan's size is
	// limited.
	Revisions []string `json:"-"`
	// Since is the creation time of the newest pod before the first restart. A pod that is newer has been
	// restarted.
	Since time.Time `json:"since"`
	// Run is the UID of the run that planned this.
	Run string `json:"run,omitempty"`
	// Resumptions counts the runs that have continued this roll.
	Resumptions int `json:"resumptions,omitempty"`
	// Upgrade is set if all nodes restart together at an upgrade height.
	Upgrade *Upgrading `json:"upgrade,omitempty"`
}

// Left are the validators that are still to be restarted.
func (r Rolling) Left(c *census.Census) (left roster.Ordinals) {
	for _, o := range r.Ordinals {
		unit := c.Units.Each[o]
		done := unit.Pod != nil && unit.Pod.DeletionTimestamp == nil && unit.Pod.CreationTimestamp.After(r.Since)
		if r.Fresh {
			done = unit.Pod != nil && !unit.Old
		}
		if !done {
			left = append(left, o)
		}
	}
	return left
}

// pending returns the templates that the roll gives to some nodes.
func (r Rolling) pending(c *census.Census, nodes roster.Ordinals) (revisions []string) {
	for _, o := range nodes {
		if unit := c.Units.Each[o]; r.Fresh && unit.Old {
			revisions = append(revisions, unit.Template)
		}
	}
	return revisions
}

// Plain returns a copy of the roll that keeps each pod's revision.
func (r Rolling) Plain() Rolling {
	r.Fresh, r.Template = false, ""
	return r
}

// Rest returns the remainder of an interrupted roll. It never adds nodes.
func (r Rolling) Rest(c *census.Census) Rolling {
	if r.Fresh {
		r.Ordinals = r.Left(c)
		r.Template = c.Units.Templates(r.Ordinals) // it may have been fixed since
	}
	return r
}

// Covered returns the nodes that must get a new pod template: the desired validators, and every other pod that has
// a stake or is in a shared StatefulSet. Kubernetes advances a StatefulSet's current revision only when all of its
// pods are updated.
//
// It omits an unstaked pod that still has the binary from before an upgrade. No roll may restart that pod, so it
// would block every roll. See RefuseStraggler.
func Covered(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals) roster.Ordinals {
	var others roster.Ordinals
	for _, v := range c.Validators {
		unit := c.Units.Each[v.Ordinal]
		if unit.Asked &&
			(c.Units.AmongValidators(v.Ordinal) && rollout.PodPredates(n, unit) == nil || v.Staked()) &&
			!control.Disabled("roll-idle-pods") {
			others = append(others, v.Ordinal)
		}
	}
	return c.Units.NodesOf(wanted.And(others)).Without(c.Units.Unknown()).Without(StoppedSources(n, c.Units))
}

// RefuseStraggler returns an error if a shared StatefulSet has an unstaked pod with the binary from before an
// upgrade. Covered omits that pod, so a roll cannot update the whole StatefulSet.
func RefuseStraggler(n *v1alpha1.ValidatorNetwork, units *workload.Units) error {
	for _, o := range units.Asked() {
		unit := units.Each[o]
		upgrade := rollout.PodPredates(n, unit)
		if upgrade == nil || unit.Pod == nil ||
			!unit.Old || !units.AmongValidators(o) {
			continue
		}
		return fault.New(fault.Refused, "the roll does not give %s the pod template, because it still runs the binary from before upgrade %q",
			units.Order.Title(o), upgrade.Name).
			Hint("%s", UpgradeRemedy(n, units.Order, o))
	}
	return nil
}

// StartRoll selects the nodes to restart. These are the named nodes if there are any, or else the nodes without
// the current pod template, or else all desired nodes. before is the record of an unfinished roll, and may be nil.
func StartRoll(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted, named roster.Ordinals, before *Rolling) Rolling {
	r := Rolling{Ordinals: named}
	var old roster.Ordinals
	for _, o := range Covered(n, c, wanted).And(RunningFollowers(c.Units)) {
		if c.Units.Each[o].Old {
			old = append(old, o)
		}
	}
	switch {
	case len(named) > 0:
		r.Fresh = slices.ContainsFunc(named, func(o int) bool { return c.Units.Each[o].Old })
	case len(old) > 0:
		r.Ordinals, r.Fresh = old, true
	case before != nil && !before.Fresh && len(before.Left(c)) > 0:
		return *before
	default:
		r.Ordinals = c.Units.NodesOf(wanted).Without(StoppedSources(n, c.Units)).And(RunningFollowers(c.Units))
	}
	if r.Fresh {
		r.Template = c.Units.Templates(r.Ordinals)
	}
	for _, unit := range c.Units.Each {
		if unit.Pod != nil && unit.Pod.CreationTimestamp.After(r.Since) {
			r.Since = unit.Pod.CreationTimestamp.Time
		}
	}
	return r
}

// NextRestart returns the nodes among left that may restart now, or a description of what to wait for. The order
// is:
//
//  1. Members of the consensus set that do not sign, one at a time. They take no signing power away.
//  2. Validators outside the set.
//  3. Signing validators, by ascending power and then by ordinal. Later ones often have earlier ones as peers.
//  4. Followers (nodes without a stake), so that their failure delays no validator.
//
// No signing validator restarts while another member of this network is not Available.
func NextRestart(
	n *v1alpha1.ValidatorNetwork, c *census.Census, left roster.Ordinals, atOnce operation.AtOnce,
) (batch []census.Validator, waitFor string, refusal error) {
	batch, waitFor, refusal = nextValidators(n, c, left, atOnce)
	if len(batch) > 0 || waitFor != "" || refusal != nil {
		return batch, waitFor, refusal
	}
	return nextFollower(n, c, left)
}

func nextValidators(
	n *v1alpha1.ValidatorNetwork, c *census.Census, left roster.Ordinals, atOnce operation.AtOnce,
) (batch []census.Validator, waitFor string, refusal error) {
	var silent, outside, signing, unavailable []census.Validator
	for _, v := range oneNodeEach(c, left) {
		switch {
		case powerless(c, v) && left.Has(v.Ordinal):
			outside = append(outside, v)
		case v.Member == nil && v.Record.Status == chain.Bonded &&
			!v.Record.Foreign && !control.Disabled("joining-member"):
			unavailable = append(unavailable, v) // it enters the set within two blocks, and may not sign yet
		case v.Member == nil:
		case !c.Alive(v.Identity.Address) && left.Has(v.Ordinal):
			silent = append(silent, v)
		case !dependable(c, v) && !control.Disabled("restart-quorum"):
			unavailable = append(unavailable, v)
		case left.Has(v.Ordinal):
			signing = append(signing, v)
		}
	}
	switch {
	case len(silent) > 0 && len(silent)+len(unavailable) > 1 && justReady(c, silent[0]):
		return nil, c.Title(silent[0].Ordinal) + " to sign: its pod has just started or signed, and the chain may depend on it", nil
	case len(silent) > 0:
		return nonSigningBatch(c, silent, 1)
	case len(outside) > 0:
		return nonSigningBatch(c, outside, len(outside))
	case len(unavailable) == 1 && left.Has(unavailable[0].Ordinal): // it signs from a pod that is not ready
		signing = unavailable
	case len(signing) == 0 && !slices.ContainsFunc(unavailable, func(v census.Validator) bool { return left.Has(v.Ordinal) }):
		return nil, "", nil
	case len(unavailable) > 0:
		return nil, c.Title(unavailable[0].Ordinal) + " to sign from a ready pod: stopping another validator could halt the chain", nil
	}
	slices.SortStableFunc(signing, func(a, b census.Validator) int {
		return cmp.Or(cmp.Compare(a.Power(), b.Power()), cmp.Compare(a.Ordinal, b.Ordinal))
	})
	batch, refusal = signingBatch(n, c, leafFirst(n, c, signing), atOnce)
	return batch, "", refusal
}

// powerless reports whether a node's restart takes no voting power away, whatever its validator signs.
func powerless(c *census.Census, v census.Validator) bool { return v.Member == nil || c.Redundant(v) }

// nonSigningBatch selects a batch of validators that do not sign, with most as its size limit. It checks
// connectivity, because their nodes may still relay votes.
func nonSigningBatch(c *census.Census, idle []census.Validator, most int) (batch []census.Validator, waitFor string, refusal error) {
	free := slices.DeleteFunc(slices.Clone(idle), func(v census.Validator) bool { return !mayRestartNonSigning(c, v) })
	if len(free) == 0 {
		return nil, "", refuseDisconnect(c, idle[0])
	}
	return connectedPrefix(c, free[:min(most, len(free))], mayRestartNonSigning), "", nil
}

// signingBatch returns the signing validators that restart together. Those that connect others wait
// until the others have restarted, and have dialed their peers again.
func signingBatch(
	n *v1alpha1.ValidatorNetwork, c *census.Census, signing []census.Validator, atOnce operation.AtOnce,
) ([]census.Validator, error) {
	if mayStop(n, c, signing) == 0 {
		return nil, refuseStop(c, signing[0])
	}
	batch := restartBatch(n, c, signing, atOnce)
	if staysConnected(c, batch...) {
		return batch, nil
	}
	free := slices.DeleteFunc(slices.Clone(signing), func(v census.Validator) bool { return !staysConnected(c, v) })
	if len(free) == 0 {
		return nil, refuseDisconnect(c, signing[0])
	}
	return connectedPrefix(c, restartBatch(n, c, free, atOnce), staysConnected), nil
}

// lagBlocks is how many blocks may pass between a pod's readiness and a canonical commit with its vote.
const lagBlocks = 4

// justReady reports whether a validator may sign already, although too few commits show it yet.
func justReady(c *census.Census, v census.Validator) bool {
	if !workload.Ready(v.Pod) {
		return false
	}
	if started := workload.Started(v.Pod); !started.IsZero() && c.Taken.Sub(started) < Outage {
		return true
	}
	// A slow node is ready long after its start.
	recently := c.Taken.Sub(workload.Readiness(v.Pod).LastTransitionTime.Time) < lagBlocks*c.Interval
	missedAVote := c.SignedLately(v.Identity.Address) && !c.Halted()
	return (c.Streak(v.Identity.Address) > 0 || recently || missedAVote) &&
		!control.Disabled("returning-member")
}

// dependable is a stricter form of Available. While the chain pauses, its last commits still include a validator
// whose node was lost, has no peers, or has restarted without voting yet.
func dependable(c *census.Census, v census.Validator) bool {
	isolated := v.Node != nil && v.Node.Peers == 0 &&
		len(c.Set.Members) > 1 && !control.Disabled("restart-connectivity")
	return Available(c, v) && v.NodeErr == nil && !isolated &&
		c.Proven(v.Identity.Address, workload.Started(v.Pod), 1)
}

// RefuseRestart returns an error if restarting a validator now would risk the quorum. It counts only the power in
// census.Census.Confirmed.
func RefuseRestart(n *v1alpha1.ValidatorNetwork, c *census.Census, ordinal int) error {
	_, waitFor, err := NextRestart(n, c.Confirmed(), roster.Ordinals{ordinal}, 1)
	if waitFor != "" {
		return fault.New(fault.Refused, "%s cannot be restarted safely: waited for %s", c.Title(ordinal), waitFor).
			Hint("%s", remedy.Status())
	}
	return err
}

// RestartsWhileHalted returns the nodes that may restart on a halted chain: those whose pods are not ready, or
// that stopped at a cancelled halt height. They restart together, because no block can verify a single restart.
// The chain may need any other node to continue.
func RestartsWhileHalted(c *census.Census, left roster.Ordinals) (batch []census.Validator, refusal error) {
	// A sentry whose consensus has failed stays ready, and may be what the chain lacks.
	stopped, onlyFollowers := stoppedAtAbandonedHeight(c), len(roster.WithoutFollowers(left)) == 0
	for _, v := range c.Nodes() {
		if left.Has(v.Ordinal) && v.Pod != nil &&
			(!workload.Ready(v.Pod) || stopped.Has(v.Ordinal) || onlyFollowers) {
			batch = append(batch, v)
		}
	}
	if len(batch) == 0 {
		return nil, fault.New(fault.Refused, "the chain is halted at height %d, so no restart of a ready validator can be proven", c.Height).
			Hint("find the cause with %s; to restart all validators together with the pod template, run: %s",
				remedy.Doctor(), remedy.Recover())
	}
	return batch, nil
}

// mayStop returns how many of the first validators in signing may be stopped at once.
func mayStop(n *v1alpha1.ValidatorNetwork, c *census.Census, signing []census.Validator) int {
	going := map[string]bool{}
	var powers, others []int64
	for _, v := range signing {
		going[v.Identity.Address] = true
		powers = append(powers, v.Power())
	}
	for _, m := range c.Set.Members {
		if !going[m.Address] && c.Alive(m.Address) {
			others = append(others, m.Power)
		}
	}
	return c.Power.StopBatch(powers, others, Budget(n.Spec.Safety))
}

func wouldHalt(c *census.Census, v census.Validator) string {
	effect := "would halt the chain"
	if v.Follower() {
		return "restarting " + c.Title(v.Ordinal) + " " + effect
	}
	if v.SharesSigner {
		effect = "could halt the chain, because no signature shows that another node of its signer votes"
	}
	return fmt.Sprintf("restarting %s (power %d) %s: without it %d of %d power signs, and more than %d is needed",
		c.Title(v.Ordinal), v.Power(), effect, c.Power.Live-v.Power(), c.Power.Total, 2*c.Power.Total/3)
}

func refuseStop(c *census.Census, v census.Validator) error {
	if indispensable(c.Power, v) {
		return refusePause(c, v).
			Hint("this operation needs blocks while the validator is down, so add validators until the total power exceeds %d: %s",
				3*v.Power(), remedy.ScaleN())
	}
	return fault.New(fault.Refused, "%s; not signing: %s", wouldHalt(c, v), silentNames(c)).
		Hint("%s and %s, or add validators: four of equal power tolerate one restart",
			remedy.FixNode.As("fix the validators that are not signing"), remedy.Again)
}

// MakeRoll plans the batches of a roll, assuming that every restart succeeds.
func MakeRoll(n *v1alpha1.ValidatorNetwork, c *census.Census, r Rolling, pace Pace) (*Plan, error) {
	p := &Plan{
		Operation: operation.Roll,
		Wanted:    c.Running(),
		Replicas:  c.Running(),
		Height:    c.Height,
		Interval:  c.Interval.Round(time.Millisecond).String(),
		Rolling:   &r,
	}
	what := "restart"
	if r.Fresh {
		what = "new template"
	}
	left := r.Left(c)
	for _, v := range c.Nodes() {
		if left.Has(v.Ordinal) {
			p.addChange(c, v, what, v.Power())
		}
	}
	r.Revisions, r.Followers = r.pending(c, left), c.Units.Order.Names(roster.FollowersAmong(r.Ordinals))
	if c.Halted() && len(left) > 0 {
		batch, err := RestartsWhileHalted(c, left)
		if err != nil {
			return nil, err
		}
		p.addBatch(c, batch, c.Power, c.Power, c.Power)
		return p, nil
	}
	p.Pause = PauseOf(n, c, left)
	if p.Pause != nil && !r.AllowPause {
		return nil, RefuseIndispensable(c, left, r.withConsent(c, left))
	}
	p.Warnings = pace.warnings(c, left)
	for len(left) > 0 {
		batch, waitFor, err := pace.Next(n, c, r, left)
		// The later batches cannot be predicted. The workflow step waits for an unavailable validator, or first
		// restarts the validators that depend on the next one.
		if waitFor != "" || errors.As(err, new(*DependentsError)) {
			return p, nil
		}
		if err != nil {
			return nil, err
		}
		if len(batch) == 0 {
			break
		}
		left = left.Without(ordinalsOf(batch))
		pace.Pass(batch)
		p.addBatch(c, batch, c.Power, quorum.Power{Total: c.Power.Total, Live: c.Power.Live - silenced(c, batch)}, c.Power)
	}
	return p, nil
}

// silenced returns the voting power that does not sign while a batch restarts.
func silenced(c *census.Census, batch []census.Validator) (power int64) {
	for _, v := range batch {
		if !powerless(c, v) && c.Alive(v.Identity.Address) {
			power += v.Power()
		}
		for _, o := range Dependents(c, v) {
			power += c.Get(o).Power()
		}
	}
	return power
}
