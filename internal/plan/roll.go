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

// Rolling is what a roll is to restart. It is recorded, so that a run that follows a killed
// one leaves out who has been restarted already.
type Rolling struct {
	Ordinals roster.Ordinals `json:"ordinals"`
	// Followers names the followers among Ordinals, whose ordinals change with an edit of spec.workload.followers.
	Followers []string `json:"followers,omitempty"`
	// Fresh: the pods are to get the present template. Otherwise they are only restarted.
	Fresh bool `json:"fresh"`
	// NoRollback keeps the template on a validator that does not sign with it.
	NoRollback bool `json:"noRollback,omitempty"`
	// AllowPause is the consent of the run that planned this. A run that continues the roll needs its own.
	AllowPause bool `json:"allowPause,omitempty"`
	// Template stands for the templates that Fresh pods are to get.
	Template string `json:"template,omitempty"`
	// Revisions are those templates. status.rollouts records them, because a plan has no room.
	Revisions []string `json:"-"`
	// Since is when the newest pod was made before the first restart, by the cluster's clock.
	Since time.Time `json:"since"`
	// Run is the UID of the run that planned this.
	Run string `json:"run,omitempty"`
	// Resumptions counts the runs that have continued this roll.
	Resumptions int `json:"resumptions,omitempty"`
	// Upgrade is set when all are to go together, at the height of an upgrade.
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

// Plain returns the roll as one that keeps each pod's revision.
func (r Rolling) Plain() Rolling {
	r.Fresh, r.Template = false, ""
	return r
}

// Rest is what is left of a roll whose run died: no other node is restarted.
func (r Rolling) Rest(c *census.Census) Rolling {
	if r.Fresh {
		r.Ordinals = r.Left(c)
		r.Template = c.Units.Templates(r.Ordinals) // it may have been fixed since
	}
	return r
}

// Covered returns the validators that a new template must reach: the desired ones, and every
// other pod of a shared StatefulSet or with a stake. Kubernetes advances a StatefulSet's current
// revision only when all of its pods are updated. An idle pod that an upgrade has left behind is no
// such pod: no roll may restart it, so it would block every roll. See RefuseStraggler.
func Covered(n *v1alpha1.ValidatorNetwork, c *census.Census, wanted roster.Ordinals) roster.Ordinals {
	var others roster.Ordinals
	for _, v := range c.Validators {
		if unit := c.Units.Each[v.Ordinal]; unit.Asked &&
			(c.Units.AmongValidators(v.Ordinal) && rollout.PodPredates(n, unit) == nil || v.Staked()) && !control.Disabled("roll-idle-pods") {
			others = append(others, v.Ordinal)
		}
	}
	return c.Units.NodesOf(wanted.And(others)).Without(c.Units.Unknown()).Without(StoppedSources(n, c.Units))
}

// RefuseStraggler returns why a roll of the whole network cannot bring the pod template to every pod: an upgrade
// has left behind an idle pod of a shared StatefulSet, which Covered omits.
func RefuseStraggler(n *v1alpha1.ValidatorNetwork, units *workload.Units) error {
	for _, o := range units.Asked() {
		unit := units.Each[o]
		upgrade := rollout.PodPredates(n, unit)
		if upgrade == nil || unit.Pod == nil || !unit.Old || !units.AmongValidators(o) {
			continue
		}
		return fault.New(fault.Refused, "the roll does not give %s the pod template, because it still runs the binary from before upgrade %q", units.Order.Title(o), upgrade.Name).
			Hint("%s", UpgradeRemedy(n, units.Order, o))
	}
	return nil
}

// StartRoll decides which validators are restarted: the named ones; else those that lack the
// template; else all desired ones. before is what an unfinished roll has recorded.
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

// NextRestart returns the validators that may be restarted now, of those that are left, or what
// must be waited for. Members that do not sign go first, one at a time, since they take no power
// away; then those outside of the set; then the others, the weakest first, and of equal ones
// those that joined first: later ones often know the network through them. No validator that
// signs is restarted while another member of this deployment is not Available. Followers go last, so that
// their failure holds up no validator.
func NextRestart(
	n *v1alpha1.ValidatorNetwork, c *census.Census, left roster.Ordinals, atOnce operation.AtOnce,
) (batch []census.Validator, waitFor string, refusal error) {
	if batch, waitFor, refusal = nextValidators(n, c, left, atOnce); len(batch) > 0 || waitFor != "" || refusal != nil {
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
		case v.Member == nil && v.Record.Status == chain.Bonded && !v.Record.Foreign && !control.Disabled("joining-member"):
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
		return idleBatch(c, silent, 1)
	case len(outside) > 0:
		return idleBatch(c, outside, len(outside))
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

// idleBatch returns up to most of the validators that do not sign. Their nodes may still relay votes.
func idleBatch(c *census.Census, idle []census.Validator, most int) (batch []census.Validator, waitFor string, refusal error) {
	free := slices.DeleteFunc(slices.Clone(idle), func(v census.Validator) bool { return !relaysNothing(c, v) })
	if len(free) == 0 {
		return nil, "", refuseDisconnect(c, idle[0])
	}
	return connectedPrefix(c, free[:min(most, len(free))], relaysNothing), "", nil
}

// signingBatch returns the signing validators that restart together. Those that connect others wait
// until the others have restarted, and have dialed their peers again.
func signingBatch(n *v1alpha1.ValidatorNetwork, c *census.Census, signing []census.Validator, atOnce operation.AtOnce) ([]census.Validator, error) {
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
	return (c.Streak(v.Identity.Address) > 0 || recently || missedAVote) && !control.Disabled("returning-member")
}

// dependable reports whether a member is Available beyond doubt. While the chain pauses, its last
// commits still show a validator whose node was lost or has no peers, or whose new process has not voted yet.
func dependable(c *census.Census, v census.Validator) bool {
	isolated := v.Node != nil && v.Node.Peers == 0 && len(c.Set.Members) > 1 && !control.Disabled("restart-connectivity")
	return Available(c, v) && v.NodeErr == nil && !isolated && c.Proven(v.Identity.Address, workload.Started(v.Pod), 1)
}

// RefuseRestart returns why the chain cannot spare one validator now. It counts only the confirmed voting power.
func RefuseRestart(n *v1alpha1.ValidatorNetwork, c *census.Census, ordinal int) error {
	_, waitFor, err := NextRestart(n, c.Confirmed(), roster.Ordinals{ordinal}, 1)
	if waitFor != "" {
		return fault.New(fault.Refused, "%s cannot be restarted safely: waited for %s", c.Title(ordinal), waitFor).Hint("%s", remedy.Status())
	}
	return err
}

// RestartsWhileHalted returns the validators that may be restarted on a halted chain: those whose
// pods are not ready, or have an abandoned halt height. They go together, since no block can prove one
// of them alone. Any other node may be one that the chain needs to continue.
func RestartsWhileHalted(c *census.Census, left roster.Ordinals) (batch []census.Validator, refusal error) {
	// A sentry whose consensus has failed stays ready, and may be what the chain lacks.
	stopped, onlyFollowers := haltedInVain(c), len(roster.WithoutFollowers(left)) == 0
	for _, v := range c.Nodes() {
		if left.Has(v.Ordinal) && v.Pod != nil && (!workload.Ready(v.Pod) || stopped.Has(v.Ordinal) || onlyFollowers) {
			batch = append(batch, v)
		}
	}
	if len(batch) == 0 {
		return nil, fault.New(fault.Refused, "the chain is halted at height %d, so no restart of a ready validator can be proven", c.Height).
			Hint("find the cause with %s; to restart all validators together with the pod template, run: %s", remedy.Doctor(), remedy.Recover())
	}
	return batch, nil
}

// mayStop is how many of those that sign may be stopped at once, in order.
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
			Hint("this operation needs blocks while the validator is down, so add validators until the total power exceeds %d: %s", 3*v.Power(), remedy.ScaleN())
	}
	return fault.New(fault.Refused, "%s; not signing: %s", wouldHalt(c, v), silent(c)).
		Hint("%s and %s, or add validators: four of equal power tolerate one restart",
			remedy.FixNode.As("fix the validators that are not signing"), remedy.Again)
}

// MakeRoll plans a roll: the batches as they come if each one signs again.
func MakeRoll(n *v1alpha1.ValidatorNetwork, c *census.Census, r Rolling, pace Pace) (*Plan, error) {
	p := &Plan{Operation: operation.Roll, Wanted: c.Running(), Replicas: c.Running(), Height: c.Height, Interval: c.Interval.Round(time.Millisecond).String(), Rolling: &r}
	what := "restart"
	if r.Fresh {
		what = "new template"
	}
	left := r.Left(c)
	for _, v := range c.Nodes() {
		if left.Has(v.Ordinal) {
			p.change(c, v, what, v.Power())
		}
	}
	r.Revisions, r.Followers = r.pending(c, left), c.Units.Order.Names(roster.FollowersAmong(r.Ordinals))
	if c.Halted() && len(left) > 0 {
		batch, err := RestartsWhileHalted(c, left)
		if err != nil {
			return nil, err
		}
		p.batch(c, batch, c.Power, c.Power, c.Power)
		return p, nil
	}
	if p.Pause = PauseOf(n, c, left); p.Pause != nil && !r.AllowPause {
		return nil, RefuseIndispensable(c, left, r.withConsent(c, left))
	}
	p.Warnings = pace.warnings(c, left)
	for len(left) > 0 {
		batch, waitFor, err := pace.Next(n, c, r, left)
		// The step waits for an unavailable validator, and restarts those that depend on the next one.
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
		p.batch(c, batch, c.Power, quorum.Power{Total: c.Power.Total, Live: c.Power.Live - silenced(c, batch)}, c.Power)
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
