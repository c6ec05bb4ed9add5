package restart

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file waits for the proof of a batch of restarts. A validator is proven when its new pod is ready and synced,
// and has signed new blocks.

// ProofOptions adapt a proof to a batch that began on a halted chain.
type ProofOptions struct {
	// More adds restarts to the batch while the chain is halted.
	More MoreRestarts
	// Abort replaces the rules for a halted chain. It is called on each poll, and its error
	// ends the wait.
	Abort func(context.Context, Poll) error
}

// Poll is the state of the validators that are not proven yet, at one poll.
type Poll struct {
	Pulse    *step.Pulse
	Trouble  string // why their pods do not run; empty if no cause is known
	Starting bool   // at least one pod shows no trouble
	Busy     bool   // a node makes progress, or is being reconnected
	Blind    bool   // the chain is halted, or no node reports its state
}

// prover holds the state of one call of Prove.
type prover struct {
	*Runner
	*gate.Proof
	all      roster.Ordinals // the batch, and other validators that got its template by accident
	left     roster.Ordinals // not proven yet
	rejected error           // a node refused its changed settings
	stuck    time.Time       // since when a pod has been failing while no block is produced
	jailed   bool            // every validator that is left was jailed before its restart
	blind    bool            // at the last poll, the chain was halted or no node reported its state
	busy     bool            // at the last poll, a node made progress or was being reconnected
	paused   bool            // at the last poll, the batch was the only reason for missing blocks
	tried    roster.Ordinals // have signed, but must still stay ready for their trial period
	trialEnd time.Time
	options  ProofOptions
	starts   *gate.Starts
	halt     haltWatch
}

// Prove waits until the validators' new pods sign. It returns the validators that are proven, those that are not,
// and the cause. Both lists may include validators that got the new template by accident (see ExtendTrial). An error
// is also returned if a node is proven, but has fallen back to its previous settings.
func (g *Runner) Prove(ctx context.Context, ordinals roster.Ordinals, options ProofOptions) (proven, left roster.Ordinals, err error) {
	p := &prover{Runner: g, Proof: gate.NewProof(g.s, g.Patience), all: ordinals, left: ordinals, options: options}
	p.starts = g.NewStarts(p.Proof)
	limit := step.Limit{Blocks: int64(3 * p.Blocks), Floor: g.StartLimit()}
	what := "restarted validators to sign again"
	if len(roster.WithoutFollowers(ordinals)) == 0 {
		what = "restarted followers to follow the chain"
	}
	err = g.Await(ctx, what, limit, g.Patience.ReadyPoll, p.poll)
	switch unexplained := step.Expired(err, what) && p.troubles() == ""; {
	case unexplained && p.blind && !p.paused:
		err = p.halt.explain(fault.New(fault.TimedOut, "%w: %w", ErrInconclusive, err))
	case unexplained && p.jailed:
		err = fault.New(fault.TimedOut, "%w: %w", errSyncing, err)
	case err == nil:
		return p.all, nil, p.rejected
	}
	return p.all.Without(p.left), p.left, g.s.AskForSigners(err, p.left)
}

func (p *prover) poll(ctx context.Context, pulse *step.Pulse, then *gate.Effects) (_ step.Outcome, err error) {
	if p.options.More != nil && pulse.HaltSuspected() {
		if err := p.findMore(ctx, then); err != nil {
			return step.Failed(err), nil
		}
		if then.Enlarge != nil {
			return step.Waiting("the restart of further validators"), nil
		}
	}
	c, censusErr := p.Census(ctx, p.left...)
	var u *workload.Units
	switch {
	case censusErr == nil:
		u = c.Units
	case !fault.Is(censusErr, fault.Transient):
		return step.Outcome{}, censusErr
	default: // the pods may show why no node responds
		if u, err = p.s.Workload.List(ctx); err != nil {
			return step.Outcome{}, err
		}
	}
	then.HeldBack = u
	p.blind, p.paused = censusErr != nil || pulse.HaltSuspected(), p.causesPause(u, p.left)
	if pods, err := p.checkPods(ctx, u); err != nil || pods.Ends() {
		return pods, err
	}
	starts, err := p.followStarts(ctx, pulse, c, u, then)
	if err != nil || starts.Ends() {
		return starts, err
	}
	if failure := p.whileHalted(ctx, pulse); failure != nil {
		return step.Failed(failure), nil
	}
	if c == nil {
		if cause := cmp.Or(p.troubles(), starts.Waiting); cause != "" {
			return step.Waiting(cause).WithProgress(starts.Progress), nil
		}
		return step.Outcome{Progress: starts.Progress}, censusErr
	}
	signatures, err := p.checkSignatures(ctx, c)
	if starts.Waiting != "" {
		signatures.Waiting += "; " + starts.Waiting
	}
	return signatures.WithProgress(starts.Progress), err
}

// followStarts reports the progress of nodes that are starting, finds nodes that have no peers or are stuck in a
// consensus round, and diagnoses a halt. c is the snapshot of the chain, or nil if no node responded.
func (p *prover) followStarts(
	ctx context.Context, pulse *step.Pulse, c *census.Census, u *workload.Units, then *gate.Effects,
) (outcome step.Outcome, _ error) {
	started := slices.DeleteFunc(slices.Clone(p.left), func(o int) bool { return gate.Untouched(u.Each[o], p.Pending(o)) })
	nodes := p.NodesOf(ctx, c, started)
	if err := p.Baselines.CompareData(ctx, u, nodes, started); err != nil {
		return p.Baselines.Outcome(err)
	}
	onTrial := time.Now().Before(p.trialEnd) || p.Samples(p.left)
	starting := p.starts.Progress(u, nodes, started) && !p.jailed
	progress := starting || onTrial && !p.blind
	responding := len(nodes) == len(p.left)
	p.links.active = false
	if halted := pulse.HaltSuspected() || c == nil; halted || responding {
		outcome.Waiting = p.Reconnect(ctx, u, p.left, halted, then)
	}
	p.busy = progress || p.links.active
	// A failed query must not reset the timeout, or the restart that pauses the chain would never be rolled back.
	responding = responding || p.paused && p.starts.Responded(u, p.left)
	diagnosis, idle := p.halt.follow(ctx, p.Runner, pulse.HaltSuspected(), !responding || p.busy)
	switch {
	case p.findStuck(ctx, u, then):
		p.busy, p.halt.idle = true, time.Now()
	case p.options.Abort != nil:
	case p.paused && idle > p.pauseTimeout():
		outcome.Failure = fault.New(fault.TimedOut, "the node of %s responds, but blocks did not resume within %s", p.Names(p.left), p.pauseTimeout())
	case !p.paused && idle > haltTimeout:
		outcome.Failure = p.halt.explain(fault.New(fault.TimedOut, "%w: the chain is halted", ErrInconclusive))
	}
	outcome.Waiting = cmp.Or(outcome.Waiting, diagnosis)
	return outcome.WithProgress(p.busy), nil
}

// checkSignatures removes the proven validators from p.left, and returns what the others still have to do.
func (p *prover) checkSignatures(ctx context.Context, c *census.Census) (step.Outcome, error) {
	u := c.Units
	joined, err := p.ExtendTrial(ctx, c, p.left)
	if err != nil {
		return step.Outcome{}, err
	}
	p.all, p.left = p.all.And(joined), p.left.And(joined)
	p.Observe(ctx, c, p.left, p.Pending)
	var all []string
	p.jailed = true
	for _, o := range p.left {
		t, v := p.Pending(o), c.Get(o)
		missing := p.Missing(c, o, t.Pod, 0)
		scaledDown := !u.Each[o].Asked && u.Each[o].Pod == nil
		if scaledDown && (v == nil || v.Member == nil || c.Redundant(*v)) {
			missing = "" // removed meanwhile
		}
		node, err := p.judge(ctx, c, o, missing)
		if err != nil || node.Failure != nil {
			return node, err
		}
		if node.Done {
			p.NoteOutage(c, v, t)
			p.noteSigned(v)
			p.left = p.left.Without(roster.Ordinals{o})
			continue
		}
		if failure := p.Overtaken(ctx, c, o); failure != nil {
			return step.Failed(failure), nil
		}
		if err := p.setLateDeadline(ctx, c, v, t); err != nil {
			return step.Outcome{}, err
		}
		all = append(all, c.Title(o)+" "+node.Waiting)
		p.jailed = p.jailed && t.JailHeight == 0 &&
			v != nil && v.Record.Status == chain.Jailed
	}
	return step.DoneIf(len(p.left) == 0, fault.Several(all)), nil
}

// judge decides whether a node is proven, has failed, or needs more time. missing is the result of Proof.Missing.
func (p *prover) judge(ctx context.Context, c *census.Census, ordinal int, missing string) (_ step.Outcome, err error) {
	t := p.Pending(ordinal)
	if failure := cmp.Or(p.verdict(c, c.Get(ordinal), t, missing), p.checkProcess(ctx, c, ordinal, t), p.SignsTooFew(c, ordinal)); failure != nil {
		return step.Failed(failure), nil
	}
	missing, err = p.followTrial(ctx, c, ordinal, missing)
	if err != nil || missing != "" {
		return step.Waiting(missing), err
	}
	if moved := gate.MovedTag(t, c.Units.Each[ordinal].Pod); moved != "" {
		moved = c.Title(ordinal) + " runs another image than before its restart: " + moved
		p.s.Log.Warn(moved)
		p.s.Event(ctx, network.Warning, v1alpha1.EventImageChanged, moved)
	}
	if err := p.Baselines.CompareChain(ctx, c, ordinal); err != nil {
		return p.Baselines.Outcome(err)
	}
	return step.Done(), nil
}

// findMore extends the batch with further validators that must restart before the halted chain can resume.
func (p *prover) findMore(ctx context.Context, then *gate.Effects) error {
	batch, err := p.options.More(ctx)
	if err == nil && len(batch) > 0 {
		then.Enlarge = func(ctx context.Context) error {
			added, _, err := p.replacePods(ctx, batch, true)
			p.all, p.left = p.all.And(added), p.left.And(added)
			return err
		}
	}
	return err
}

// verdict returns an error if waiting longer for a validator would do harm or cannot help.
func (g *Runner) verdict(c *census.Census, v *census.Validator, t *v1alpha1.Transition, missing string) error {
	if v == nil {
		return nil
	}
	title, replaced := c.Title(v.Ordinal), v.Pod != nil && string(v.Pod.UID) != t.Pod
	switch {
	case replaced && t.ToKey != "" && v.Node != nil && !v.Node.Runs(t.ToKey):
		return fault.New(fault.TimedOut, "the new pod of %s runs with consensus key %s instead of %s", title, v.Node.Address, t.ToKey)
	case transition.TriesRevision(t) && t.JailHeight > 0 && v.Record.Status == chain.Jailed:
		return fault.New(fault.TimedOut, "the chain has jailed %s", title)
	case missing != "" && g.JailIsNear(c, v, t):
		return g.jailDeadlineError(c, v, t, missing)
	}
	return nil
}

// checkPods verifies the new pods' revisions, and ends the wait for one that cannot start.
func (p *prover) checkPods(ctx context.Context, u *workload.Units) (step.Outcome, error) {
	p.unscheduled = slices.DeleteFunc(slices.Clone(p.left), func(o int) bool { return !workload.Unscheduled(u.Each[o].Pod) })
	if err := p.lostPods(u); err != nil {
		return step.Failed(fault.New(fault.TimedOut, "%w: %w", ErrLostNode, err)), nil
	}
	for _, o := range p.left {
		t, unit := p.Pending(o), u.Each[o]
		if unit.Pod == nil || string(unit.Pod.UID) == t.Pod {
			continue
		}
		if err := gate.RejectedSettings(u, o); err != nil && transition.Of(t).Trial {
			p.rejected = err
		}
		switch {
		case unit.Revision == t.ToRevision:
		case transition.Of(t).Returns:
			return step.Failed(errWrongRevision), nil
		default:
			// Another client has changed the template or the update strategy. The revision that actually runs must be proven or
			// rolled back. A roll checks afterwards whether the pod has the intended template.
			if err := p.Edit(ctx, roster.Ordinals{o}, func(t *v1alpha1.Transition) { t.ToRevision = unit.Revision }); err != nil {
				return step.Outcome{}, err
			}
			if failure := p.refuseEarlyImage(o, unit); failure != nil {
				return step.Failed(failure), nil
			}
		}
		if p.needsUpgrade(t, unit) {
			return step.Failed(fault.New(fault.TimedOut, "%w: %s has halted for an upgrade", ErrInconclusive, u.Order.Title(o)).
				Hint("%s", p.upgradeHint(unit))), nil
		}
		if p.keyless(ctx, o, unit.Pod) {
			return step.Failed(fault.New(fault.TimedOut, "the new pod of %s cannot sign", u.Order.Title(o)).Wrap(errKeyless)), nil
		}
	}
	return step.Failed(cmp.Or(p.Watch(ctx, u, p.left), p.checkCrashes(ctx, u))), nil
}

// needsUpgrade reports whether a new pod cannot continue without a chain upgrade. The upgrade needs this run's lock.
func (p *prover) needsUpgrade(t *v1alpha1.Transition, unit workload.Unit) bool {
	kind := transition.Of(t)
	return kind.RestartsOnly() && p.awaitsUpgrade(unit.Pod) || !kind.AtHalt && p.lagsBehindUpgrade(unit)
}

// lostPods returns the error for a pod on an unreachable Kubernetes node. During a recovery it returns nil while the
// other validators have a quorum: they resume the chain first, and their nodes may need to be reconnected.
func (p *prover) lostPods(u *workload.Units) (first error) {
	var lost roster.Ordinals
	for _, o := range p.left {
		if err := restartcheck.Unreachable(u.Each[o].Pod, p.s.Now()); err != nil {
			lost, first = append(lost, o), cmp.Or(first, err)
		}
	}
	if p.options.Abort != nil && len(lost) < len(p.left) && !plan.HoldAThird(p.s.Network, lost, p.all) {
		return nil
	}
	return first
}

// keyless reports whether the new pod of a restart or a rotation lacks the intended private key.
func (p *prover) keyless(ctx context.Context, ordinal int, pod *corev1.Pod) bool {
	t := p.Pending(ordinal)
	restartOrRotation := transition.Of(t).RestartsOnly() || t.Kind == v1alpha1.TransitionRotate
	needsPrivateKey := t.ToKey != "" && !t.RemoteSigner
	if !restartOrRotation || !needsPrivateKey || workload.Ready(pod) {
		return false
	}
	// A pod that does not log its key may have loaded it before the Secret was edited. A rollback would then lose the
	// key.
	if transition.Revertible(t) && !gate.ReportsKey(pod) {
		return false
	}
	lacks, err := gate.LacksPrivateKey(ctx, p.s, ordinal, pod)
	return err == nil && lacks
}

// whileHalted returns an error if the wait must end on a halted chain, where a deadline in blocks would never pass.
func (p *prover) whileHalted(ctx context.Context, pulse *step.Pulse) error {
	trouble := p.troubles()
	if p.options.Abort != nil {
		starting := slices.ContainsFunc(p.left, func(o int) bool { return p.Trouble(o) == "" })
		return p.options.Abort(ctx, Poll{Pulse: pulse, Trouble: trouble, Starting: starting, Busy: p.busy, Blind: p.blind})
	}
	switch {
	case !p.blind || trouble == "":
		p.stuck = time.Time{}
		if trouble != "" || p.paused {
			return nil
		}
		inheritedAtHalt := p.Inherited && pulse.HaltSuspected() && !p.mayEndHalt()
		if inheritedAtHalt || p.UpgradeWaits(ctx, pulse) {
			return fault.New(fault.TimedOut, "%w: the chain is halted", ErrInconclusive).Hint("find the cause with: %s", remedy.Doctor())
		}
	case p.stuck.IsZero():
		p.stuck = time.Now()
	// A roll that began on a halted chain, or that pauses it, may have left no node that could report the halt.
	case time.Since(p.stuck) > p.Patience.TroubleAfter &&
		(pulse.HaltSuspected() || p.options.More != nil || p.paused || p.UpgradeWaits(ctx, pulse)):
		return fault.New(fault.TimedOut, "%s", trouble)
	}
	return nil
}

// mayEndHalt reports whether the run is reconnecting a node, may restart a stuck one, or waits for a rollback to start.
func (p *prover) mayEndHalt() bool {
	rollsBack := slices.ContainsFunc(p.left, func(o int) bool { return transition.Of(p.Pending(o)).Returns })
	return p.links.active || len(p.halt.suspects()) > 0 || rollsBack && p.busy
}

func (p *prover) troubles() string {
	var all []string
	for _, o := range p.left {
		if t := p.Trouble(o); t != "" {
			all = append(all, t)
		}
	}
	return fault.Several(all)
}

// checkCrashes returns an error if a restarted pod keeps crashing. A pod that was rolled back gets no extra time,
// because the failed template has already used it.
func (p *prover) checkCrashes(ctx context.Context, u *workload.Units) error {
	for _, o := range p.left {
		t, timeout := p.Pending(o), p.Patience.TroubleAfter
		if !transition.Of(t).RestartsOnly() || gate.Untouched(u.Each[o], t) || p.blind {
			continue
		}
		if transition.Of(t).Returns {
			timeout = 0
		}
		if err := p.KeepsCrashing(ctx, u.Each[o].Pod, timeout); err != nil {
			return err
		}
	}
	return nil
}
