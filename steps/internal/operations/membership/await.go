package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file waits for the pods that a scaling run has started or stopped. Validators are identified by ordinal. A
// unit is the observed pod and workload of one validator, and a census is a snapshot of all pods, nodes and the
// chain.

// AwaitScale waits until the new pods of the recorded plan are synced, or its removed pods are gone.
func AwaitScale(ctx context.Context, s *step.Session, timeouts readiness.Patience) (step.Result, error) {
	s.Follow(ctx)
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if operation.Of(s.Part()).ScalesDown() {
		return awaitRemoval(ctx, s, timeouts, p)
	}
	var joining []int
	for _, v := range p.Changes {
		// The plan identifies validators by name, because an edit of spec.workload.names changes the ordinals.
		if o, ok := s.Order.Ordinal(v.Pod); ok && s.Wanted.Has(o) {
			joining = append(joining, o)
		}
	}
	late, err := Await(ctx, s, timeouts, joining)
	if err != nil {
		return step.Result{}, err
	}
	msg := plan.CountAre(len(localMembers(s))-len(late), "validator") + " ready and synced"
	if len(late) > 0 {
		msg += fmt.Sprintf("; still starting: %d", len(late))
	}
	return step.Result{Message: msg}, nil
}

var errHalted = errors.New("the chain is halted")

// awaitRemoval waits until the removed pods are gone, and the chain has produced a block since.
func awaitRemoval(ctx context.Context, s *step.Session, timeouts readiness.Patience, p plan.Plan) (step.Result, error) {
	err := s.WaitOn(ctx, s.Workload.Changes, "removed pods",
		timeouts.ReadyTimeout, timeouts.ReadyPoll, func(ctx context.Context) (step.Outcome, error) {
			units, err := listUnits(ctx, s)
			if err != nil {
				return step.Outcome{}, err
			}
			missing := terminating(units)
			return step.DoneIf(len(missing) == 0, joinByOrdinal(missing)), nil
		})
	if err != nil {
		return step.Result{}, err
	}
	seen := firstHeights{}
	limit := step.Limit{Blocks: 1, Floor: timeouts.ReadyTimeout} // a halt ends the wait sooner
	err = s.WaitBlocks(ctx, "the chain to produce a block",
		limit, timeouts.ReadyPoll, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
			nodes, _ := s.Nodes(ctx, s.Wanted)
			first, grew := seen.observe(nodes)
			if pulse.HaltSuspected() {
				return step.Failed(errHalted), nil
			}
			return step.DoneIf(grew || pulse.Idle(), fmt.Sprintf("a block after height %d", first)), nil
		})
	switch halted := errors.Is(err, errHalted); {
	case halted && haltedForUpgrade(ctx, s): // the removed pods are not the cause
		return step.Result{}, fault.New(fault.TimedOut, "the pods were removed, but the chain has halted for an upgrade since").
			Hint("deploy the upgrade: %s", remedy.UpgradeTo("IMAGE"))
	case halted:
		return step.Result{}, restorePods(ctx, s, p)
	case err != nil:
		return step.Result{}, err
	}
	return step.Result{Message: fmt.Sprintf("%d validators remain, and the chain is producing blocks", len(s.Wanted))}, nil
}

// haltedForUpgrade reports whether the chain has reached the height of its planned upgrade.
func haltedForUpgrade(ctx context.Context, s *step.Session) bool {
	a, ok := s.Adapter.(chain.Upgrader)
	if !ok {
		return false
	}
	u, err := a.PlannedUpgrade(ctx)
	return err == nil && u.Height > 0 && u.Height <= highestSyncedHeight(ctx, s)
}

// Await waits until the desired validators' pods are ready and their nodes are synced. The joining validators have
// no stake yet, so it suffices that one of them is ready; the others are returned as late. A new pod that cannot
// start ends the wait, and is removed again if its validator never had a stake.
func Await(ctx context.Context, s *step.Session, p readiness.Patience, joining []int) (late []int, err error) {
	watcher := readiness.NewWatcher(s, p)
	var missing map[int]string
	limit := p.StartLimit(s.Network)
	err = s.WaitOn(ctx, s.Workload.Changes, "validators ready",
		limit, p.ReadyPoll, gate.WithEffects(s, func(ctx context.Context, then *gate.Effects) (step.Outcome, error) {
			units, err := listUnits(ctx, s)
			if err != nil {
				return step.Outcome{}, err
			}
			if blockedByRetired(s, units) {
				then.HeldBack = units
			}
			watcher.Observe(ctx, units, localMembers(s))
			advances := slices.ContainsFunc(localMembers(s), watcher.Advances)
			missing = describeUnreadyPods(units, localMembers(s), watcher)
			if !enoughReady(missing, joining) || hasGap(units, localMembers(s)) {
				if stuck := watcher.Failed(); stuck != nil {
					return step.Failed(stuck), nil
				}
				return step.Waiting(joinByOrdinal(missing)).WithProgress(advances), nil
			}
			err = addUnsyncedNodes(ctx, s, missing)
			late = slices.Sorted(maps.Keys(missing))
			return step.DoneIf(enoughReady(missing, joining), joinByOrdinal(missing)).WithProgress(advances), err
		}))
	var stuck *readiness.StuckError
	if !errors.As(err, &stuck) && ctx.Err() == nil && fault.Is(err, fault.TimedOut) {
		stuck = watcher.Overdue(limit)
	}
	switch {
	case stuck != nil:
		return nil, errors.Join(s.AskForSigners(stuck, []int{stuck.Ordinal}), rollBack(ctx, s, stuck))
	case err != nil:
		unready := slices.Sorted(maps.Keys(missing))
		return nil, s.AskForSigners(adviseRemedy(ctx, s, err, unready), unready)
	}
	return late, nil
}

// adviseRemedy adds a hint to a timeout if another scale-up would time out too. That is so in two cases: a node
// resolves its peers' names only at startup, and a node never recovers from a wrong app hash.
func adviseRemedy(ctx context.Context, s *step.Session, err error, unready []int) error {
	if ctx.Err() != nil || !fault.Is(err, fault.TimedOut) {
		return err
	}
	nodes, _ := s.Nodes(ctx, unready) // the error names the nodes that do not respond
	for _, o := range unready {
		if n, responds := nodes[o]; responds && n.Peers == 0 {
			return fault.ReplaceHints(err, "%s has no peers; check its peer settings, then restart it: %s",
				s.Order.Title(o), remedy.Roll(s.Order.Name(o)))
		}
	}
	c, censusErr := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if censusErr != nil {
		return err
	}
	s.CompareAppHashes(ctx, c)
	for _, o := range unready {
		if v := c.Get(o); v != nil && v.Divergence != "" {
			return fault.ReplaceHints(err, "%s has another app hash than the chain; replace its data: %s",
				s.Order.Title(o), remedy.Resync(s.Order.Name(o)))
		}
	}
	return err
}

// blockedByRetired reports whether a validator that is leaving, or whose key has moved, has an unready pod. That pod
// may never become ready again, and a StatefulSet with OrderedReady does not create the pods above it.
func blockedByRetired(s *step.Session, u *workload.Units) bool {
	blocks := func(o int) bool { return u.Each[o].Pod != nil && !workload.Ready(u.Each[o].Pod) }
	return s.Held != nil && slices.ContainsFunc(u.Asked().Without(localMembers(s)), blocks)
}

// localMembers returns the desired validators, except those whose key has moved to another network. Their nodes may
// have no key, and then never become ready.
func localMembers(s *step.Session) roster.Ordinals {
	return s.Wanted.Without(census.Elsewhere(s.Network))
}

// enoughReady reports whether the wait can end: no validator is missing, or only some of the joining validators are.
func enoughReady(missing map[int]string, joining []int) bool {
	for o := range missing {
		if !slices.Contains(joining, o) {
			return false
		}
	}
	return len(missing) == 0 || len(missing) < len(joining)
}

// hasGap reports whether a pod is missing at a lower ordinal than an existing pod. If Kubernetes refuses to create
// the missing pod, a stake for the higher validator would prevent the rollback of the scale-up.
func hasGap(u *workload.Units, members roster.Ordinals) bool {
	absent := u.Absent(members)
	return len(absent) > 0 && slices.ContainsFunc(members, func(o int) bool { return o > absent[0] && u.Each[o].Pod != nil })
}

// joinByOrdinal joins the messages into one line, sorted by ordinal.
func joinByOrdinal(missing map[int]string) string {
	var all []string
	for _, o := range slices.Sorted(maps.Keys(missing)) {
		all = append(all, missing[o])
	}
	return fault.Several(all)
}

// plannedSurplus reports whether the pods above the desired count were already running when a replacement was
// planned. The scale-up part of a replacement does not stop those pods.
func plannedSurplus(s *step.Session, running int) bool {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	onlyAdds := err == nil && operation.Of(s.Part()).OnlyStakes()
	return onlyAdds && len(s.Wanted) < running && running <= p.Replicas
}

// listUnits returns the validators' pods and workloads. It fails if another client has scaled them during the run.
func listUnits(ctx context.Context, s *step.Session) (*workload.Units, error) {
	u, err := s.Workload.List(ctx)
	if err != nil || u.Foreign() {
		return u, err
	}
	if u.Set != nil {
		if replicas := u.Order.Count(workload.Replicas(u.Set)); replicas != len(s.Wanted) && !plannedSurplus(s, replicas) {
			return nil, fault.New(fault.Refused, "StatefulSet %s was scaled to %d by another client while this run was scaling it to %d",
				u.Set.Name, replicas, len(s.Wanted)).
				Hint("find out which client scaled it, then %s", remedy.ChooseCount.As("run the command again with the intended count"))
		}
		return u, nil
	}
	for _, o := range s.Wanted {
		if lacks := u.Each[o].Lacks; lacks != "" {
			return nil, fault.New(fault.Refused, "%s, although this run started it: another client has changed it", lacks).
				Hint("find out which client changed it, then %s", remedy.CommandAgain)
		}
	}
	return u, nil
}

// describeUnreadyPods describes what each pod is waiting for, by ordinal. Ready pods have no entry.
func describeUnreadyPods(u *workload.Units, wanted roster.Ordinals, watcher *readiness.Watcher) map[int]string {
	missing := terminating(u)
	for _, o := range wanted {
		switch unit := u.Each[o]; {
		case unit.Pod == nil && unit.Lacks != "":
			missing[o] = unit.Lacks
		case unit.Pod == nil:
			missing[o] = cmp.Or(watcher.Text(o), fmt.Sprintf("pod %s to be created", u.Order.Pod(o)))
		case !workload.Ready(unit.Pod):
			missing[o] = fmt.Sprintf("pod %s to be ready", unit.Pod.Name)
			if t := watcher.Report(o); t != "" {
				missing[o] = t
			}
		}
	}
	return missing
}

// terminating returns, by ordinal, the removed pods that still exist.
func terminating(u *workload.Units) map[int]string {
	remaining := map[int]string{}
	for o, unit := range u.Each {
		if unit.Pod != nil && !unit.Asked && !roster.IsFollower(o) {
			remaining[o] = fmt.Sprintf("pod %s to terminate", unit.Pod.Name)
		}
	}
	return remaining
}

// highestSyncedHeight returns the highest block that a synced validator node reports, or 0 if none responds.
func highestSyncedHeight(ctx context.Context, s *step.Session) (height int64) {
	nodes, _ := s.Nodes(ctx, s.Wanted)
	for _, n := range nodes {
		if !n.CatchingUp { // a node that is catching up reports old blocks
			height = max(height, n.Height)
		}
	}
	return height
}

// addUnsyncedNodes queries the nodes of the ready pods, and adds those that are not synced.
func addUnsyncedNodes(ctx context.Context, s *step.Session, missing map[int]string) error {
	var ordinals []int
	for _, o := range localMembers(s) {
		if missing[o] == "" {
			ordinals = append(ordinals, o)
		}
	}
	nodes, errs := s.Nodes(ctx, ordinals)
	c := &census.Census{}
	for _, n := range nodes {
		c.Height = max(c.Height, n.Height)
	}
	for _, o := range ordinals {
		if n, ok := nodes[o]; ok && n.Peers == 0 {
			if set, lone := s.Lone(ctx, o, &n); lone {
				c.Set = set
			}
		}
		if err := errs[o]; err != nil && fault.Is(err, fault.Config) {
			return err
		}
		v := census.Validator{Ordinal: o, Pod: &corev1.Pod{}, NodeErr: errs[o], Identity: chain.Identity{Address: address(s, o)}}
		if n, ok := nodes[o]; ok {
			v.Node = &n
		}
		if v.Node != nil && !v.Node.Runs(v.Identity.Address) {
			refusal := fault.New(fault.Refused, "%s runs with consensus key %s, but its Secret holds %s",
				s.Order.Title(o), v.Node.Address, v.Identity.Address)
			if e := network.Entry(s.Network, o); e != nil && e.RemoteSigner {
				return refusal.Hint("the Secret holds only a public key: load the matching private key into the remote signer, or put the signer's public key into the Secret")
			}
			return refusal.Hint("%s before you continue", remedy.FixNode.As("find out where the node got that key"))
		}
		if ok, why := c.Synced(&v); !ok {
			missing[o] = s.Order.Title(o) + " " + why
		}
	}
	return nil
}

// restorePods restarts the pods that this operation has stopped, after their removal has halted the chain. It always
// returns an error, which describes the halt.
func restorePods(ctx context.Context, s *step.Session, p plan.Plan) error {
	removed := "pods"
	if len(p.Removed) > 0 { // the status omits the names of a long plan
		removed = fault.Names(p.Removed)
	}
	halt := fault.New(fault.Refused, "the chain halted after the removal of %s", removed)
	retired := s.Order.RetiredNames()
	dropped := slices.DeleteFunc(slices.Clone(p.Removed), func(name string) bool { return slices.Contains(retired, name) })
	order := s.Order.Returning(slices.Concat(s.Common.Names, dropped))
	before, err := order.First(max(p.Replicas, len(order.Members())))
	if err != nil || p.Replicas <= len(s.Wanted) {
		return errors.Join(halt.Hint("check which validators are not signing: %s", remedy.Status()), err)
	}
	u, err := s.Workload.List(ctx)
	if err == nil {
		_, err = gate.Scale(ctx, s, u, before)
	}
	if err != nil {
		return errors.Join(halt.Hint("the pods could not be restored; find the cause of the halt with: %s", remedy.Doctor()), err)
	}
	halt = halt.Hint("the pods were restored without a stake; check which validators are not signing (%s), then stop the pods: %s",
		remedy.Status(), remedy.Scale(len(s.Wanted)))
	if _, err := s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		return network.NotePodsRestored(n, s.Common.RunUID)
	}); err != nil {
		return errors.Join(halt, err)
	}
	s.Event(ctx, network.Warning, "BroughtBack",
		fmt.Sprintf("the chain halted: scaled back to %d pods, without a stake for the restored validators", len(before)))
	return halt
}

func address(s *step.Session, ordinal int) string {
	if e := network.Entry(s.Network, ordinal); e != nil {
		return e.Address
	}
	return ""
}

// mustStay reports whether a validator keeps its pod after a failed scale-up. A ready pod normally stays. If the
// stuck pod was refused, readiness does not count: a higher pod may have used up the ResourceQuota.
func mustStay(s *step.Session, v census.Validator, stuck *readiness.StuckError) bool {
	staked := v.Member != nil || v.Record.Status != chain.Unstaked || network.InFlight(s.Network, v.Ordinal) != nil
	return staked || workload.Ready(v.Pod) && !stuck.Refused
}

// rollBack removes the stuck new pod and the pods above it, if none of their validators ever had a stake. It lowers
// the desired count accordingly.
func rollBack(ctx context.Context, s *step.Session, stuck *readiness.StuckError) error {
	if !operation.Of(s.Common.Operation).OnlyStakes() || stuck.NeedsPod {
		return nil
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return err
	}
	ordinal := stuck.Ordinal
	for _, v := range c.Validators {
		if v.Ordinal >= ordinal && mustStay(s, v, stuck) {
			return nil // an established validator: the user must decide
		}
	}
	// The new validator replaces a retired one that still has its stake. A lower count would
	// turn that replacement into a removal.
	if !control.Disabled("replacement-first") &&
		slices.ContainsFunc(c.Validators, func(v census.Validator) bool { return v.Member != nil && !s.Wanted.Has(v.Ordinal) }) {
		return nil
	}
	pods, members := c.Units.Asked().Below(ordinal), s.Wanted.Below(ordinal)
	left := len(members)
	if left < int(s.Network.Spec.Safety.MinValidators) {
		return nil
	}
	changed, err := gate.Scale(ctx, s, c.Units, pods)
	if err != nil || !changed {
		return err
	}
	msg := fmt.Sprintf("scaled back to %d: the new pods never started, and nothing was staked for them", left)
	if desired := s.Network.Status.Wanted; network.Says(s.Network, desired) {
		msg += fmt.Sprintf("; the desired count remains %d, because a manifest specifies it", desired)
	} else if _, err := s.Store.SetWanted(ctx, s.Held.Token(), network.MembershipOf(s.Order, members)); err != nil {
		return err
	}
	s.Log.Warn(msg)
	s.Event(ctx, network.Warning, "RolledBack", msg)
	return nil
}
