package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// Next is the upgrade that a run is for.
type Next struct {
	chain.Upgrade
	Head     int64         // the highest block; 0 when no node responds
	Interval time.Duration // between blocks; a second when unknown
	begun    bool          // an earlier run has started the upgrade
}

// Away returns the estimated time until the height, or 0 if the chain has reached it.
func (n Next) Away() time.Duration { return Away(n.Height, n.Head, n.Interval) }

func (n Next) String() string {
	text := fmt.Sprintf("upgrade %q at height %d", n.Name, n.Height)
	switch left := n.Height - n.Head; {
	case n.Head == 0 || left == 0:
		return text + ", which the chain has reached"
	case left < 0:
		return text + ", which the chain has passed"
	default:
		return text + ", in " + census.Blocks(int(left), n.Interval)
	}
}

func (n *Next) setHead(ctx context.Context, s *step.Session, f *Facts) {
	n.Head = f.Head
	if f.Head > 0 {
		n.Interval = cmp.Or(chain.Interval(ctx, s.Adapter, f.Witness, f.Head), time.Second)
	}
}

var errNoResponse = fault.New(fault.Transient, "no synced node responds, and none has halted for an upgrade").
	Hint("check the pods: %s", remedy.Doctor())

// follow updates the height from the chain's plan with the same name.
func (n *Next) follow(ctx context.Context, s *step.Session) error {
	f, err := observeReachable(ctx, s)
	switch {
	case err != nil:
		return err
	case n.Name == "" || network.UpgradeRecord(s.Network, n.Name) != nil:
	case f.Head == 0 && f.Planned.Height == 0, f.Head > 0 && f.Head < n.Head: // a lagging node may not have the plan yet
		if s.Common.Resume {
			break
		}
		return errNoResponse
	case f.Planned.Name == n.Name:
		n.Height = f.Planned.Height
	default:
		at, err := f.AppliedAt(ctx, n.Upgrade)
		if err != nil {
			return err
		}
		if at == 0 {
			return Cancelled(ctx, s, n.Name, f.Planned)
		}
		n.Height = at
	}
	n.setHead(ctx, s, f)
	return nil
}

// Find returns the upgrade that a run is for. height, unless it is 0, must be that upgrade's.
func Find(ctx context.Context, s *step.Session, height int64) (Next, error) {
	f, err := Observe(ctx, s)
	if err != nil {
		return Next{}, err
	}
	return find(ctx, s, f, Target{Height: int(height)})
}

func find(ctx context.Context, s *step.Session, f *Facts, t Target) (next Next, err error) {
	n := s.Network
	next.setHead(ctx, s, f)
	asked := plan.Asked{Height: int64(t.Height), Planned: f.Planned, Head: f.Head}
	if asked.Unfinished, err = unfinished(n.Status.LastOperation); err != nil {
		return next, err
	}
	if entry := network.UpgradeEntry(n, f.Planned.Name); entry != nil && (s.Held != nil || entry.HaltHeight == asked.Height) {
		asked.Height = 0 // the step await-height has checked it; since then the plan may have moved, or nodes halted late
	}
	if len(n.Status.Upgrades) > 0 {
		next.considerStarted(s, f, t, &asked)
	}
	if f.Head == 0 && f.Planned.Height == 0 && asked.Unfinished.Height == 0 {
		return next, errNoResponse
	}
	next.Upgrade, err = asked.Next()
	next.begun = next.Upgrade == asked.Unfinished && (next.begun || network.UpgradeRecord(n, next.Name) == nil)
	return next, adviseSignalling(ctx, s, f, err)
}

// considerStarted makes the newest started upgrade a candidate, if it has work left or the target names it.
func (n *Next) considerStarted(s *step.Session, f *Facts, t Target, asked *plan.Asked) {
	last := s.Network.Status.Upgrades[0]
	incomplete := Incomplete(s.Network, f.Units)
	// Reconcile may have finished the upgrade before this run. If spec.upgrades has a later entry, a run without an
	// image may be meant for that entry instead.
	fits := t.Image == last.Image ||
		t.Image == "" && justUpgraded(s.Network) && len(rollout.FutureUpgrades(s.Network)) == 0
	identified := t.Image != "" || s.Held != nil
	same := fits && identified && !hasFutureEntry(s.Network, t.Image)
	if incomplete || same || asked.Height == last.Height {
		asked.Unfinished, n.begun = chain.Upgrade{Name: last.Name, Height: last.Height}, incomplete || same
	}
	plannedIsDue := network.UpgradeEntry(s.Network, f.Planned.Name) != nil && Away(f.Planned.Height, f.Head, n.Interval) <= Near
	if incomplete && s.Common.Resume && !plannedIsDue {
		asked.Planned = chain.Upgrade{}
	}
	if incomplete && f.Planned.Height == 0 {
		asked.Head = 0 // the nodes that respond may be behind
	}
}

// justUpgraded reports whether another run may have finished an upgrade while this run waited for it.
func justUpgraded(n *v1alpha1.ValidatorNetwork) bool {
	return slices.ContainsFunc(n.Status.History, func(op v1alpha1.Operation) bool {
		succeeded := op.Type == operation.Upgrade && op.Phase == v1alpha1.OperationSucceeded
		return succeeded && op.FinishedAt != nil && time.Since(op.FinishedAt.Time) < Near
	})
}

// hasFutureEntry reports whether spec.upgrades has the image for an upgrade that has not started.
func hasFutureEntry(n *v1alpha1.ValidatorNetwork, image string) bool {
	return slices.ContainsFunc(rollout.FutureUpgrades(n), func(e v1alpha1.UpgradeSpec) bool { return e.Image == image })
}

// refuseLaterImage refuses to give a started upgrade the image of a later one, which the chain does not plan yet.
func refuseLaterImage(n *v1alpha1.ValidatorNetwork, name, image string) error {
	r := network.UpgradeRecord(n, name)
	changesImage := r != nil && image != "" && image != r.Image
	if !changesImage || !hasFutureEntry(n, image) {
		return nil
	}
	return fault.New(fault.Config, "spec.upgrades has image %s for an upgrade that the chain does not plan yet, and upgrade %q is incomplete",
		image, name).
		Hint("wait until the proposal has passed; to complete %q with its own image, run: %s", name, remedy.Upgrade())
}

// unfinished returns the upgrade in the plan of the last run, if that run did not succeed. Earlier releases of
// Rollcall recorded an upgrade only there.
func unfinished(last *v1alpha1.Operation) (chain.Upgrade, error) {
	if last == nil || last.Type != operation.Upgrade || last.Phase == v1alpha1.OperationSucceeded {
		return chain.Upgrade{}, nil
	}
	p, err := plan.Recorded(last)
	if err != nil || p.Rolling == nil || p.Rolling.Upgrade == nil {
		return chain.Upgrade{}, err
	}
	return p.Rolling.Upgrade.Upgrade, nil
}

// Draft plans the upgrade from the current facts.
func Draft(ctx context.Context, s *step.Session, t Target) (*plan.Plan, error) {
	t, err := t.declare(s)
	if err != nil {
		return nil, err
	}
	f, err := observeReachable(ctx, s)
	if err != nil {
		return nil, err
	}
	return draftFrom(ctx, s, f, t)
}

func draftFrom(ctx context.Context, s *step.Session, f *Facts, t Target) (*plan.Plan, error) {
	if f.Units.Unobserved() {
		return nil, fault.New(fault.Transient, "the StatefulSet controller has not observed the last change yet")
	}
	next, err := find(ctx, s, f, t)
	if err != nil {
		return nil, err
	}
	image, err := imageFor(s, next, cmp.Or(t.Image, staged(s, next, f.Units)))
	if err != nil {
		return nil, err
	}
	if err := refuseLaterImage(s.Network, next.Name, image); err != nil {
		return nil, err
	}
	scope := f.included(Scope(ctx, s, f.Units), image)
	if unknown := f.Units.Unknown(); len(scope) == 0 && len(unknown) > 0 {
		return nil, f.Units.Each[unknown[0]].Unknown
	}
	if len(scope) == 0 {
		return nil, fault.New(fault.Config, "the network has no StatefulSet to upgrade")
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if podsSuffice(err, next) {
		c, err = &census.Census{Height: cmp.Or(f.Head, next.Height), Interval: next.Interval}, nil
	}
	if err != nil {
		return nil, err
	}
	c.Units = f.Units
	p, err := plan.MakeUpgrade(c, scope, next.Upgrade, next.begun, image)
	if err == nil {
		err = refuseAllHalted(ctx, s, f.Units, p)
	}
	if err != nil {
		return nil, err
	}
	if haltHeightOf(s, next.Name) > 0 {
		pods := plan.PendingHaltHeight(s.Network, c, s.Wanted).Pods
		s.ReadMeshFor(ctx, c, pods)
		p.Pause = plan.PauseOf(s.Network, c, pods)
	}
	p.Rolling.Upgrade.LockSeconds = lockSeconds(ctx, s, c, scope)
	if !s.Common.Resume {
		p.Rolling.Upgrade.Warnings = planWarnings(ctx, f, c, p.Rolling.Upgrade, next.Away() == 0)
	}
	return p, nil
}

// podsSuffice reports whether an upgrade continues after err, a failure to observe the chain. The pods alone show
// which nodes need the new binary.
func podsSuffice(err error, next Next) bool {
	if fault.Is(err, fault.Transient) {
		return true
	}
	return err != nil && next.Away() == 0 && !errors.Is(err, census.ErrReset)
}

// planWarnings returns the warnings for the plan of an upgrade.
func planWarnings(ctx context.Context, f *Facts, c *census.Census, up *plan.Upgrading, halted bool) (all []remedy.Advice) {
	s, u := f.s, f.Units
	if unknown := u.Unknown(); len(unknown) > 0 {
		all = append(all, remedy.Text(describeDeferred(u, unknown)+"; the upgrade continues in the other clusters"))
	}
	if network.UpgradeRecord(s.Network, up.Name) == nil {
		phase := beforeHalt
		if halted {
			phase = AtHalt
		}
		nodes := f.included(u.AskedNodes(), up.Requested)
		all = append(all, f.leftBehindWarnings(ctx, c, up)...)
		all = append(all, refusedStartWarnings(ctx, s, nodes, up)...)
		bases, err := Bases(ctx, s, u, nodes, up.Requested, phase)
		if err != nil {
			all = append(all, remedy.New("a pending change of the pod template may be deployed: %s", step.Advice(err)))
		}
		all = append(all, DescribeReverted(u, bases, up.Requested)...)
		var skip []restartcheck.Name
		if up.Itself { // no pod is deleted
			skip = []restartcheck.Name{restartcheck.Data, restartcheck.Owner, restartcheck.References, restartcheck.KeyMount}
		}
		all = append(all, s.Checks(u).Warnings(ctx, Restarts(s, u, nodes, up.Requested, bases), skip...)...)
	}
	hazards, err := hazard.OfNetwork(ctx, s.Clients, s.Network, u)
	if err != nil { // before the height, Admit fails on this error
		return append(all, remedy.New("the workloads were not checked for hazards: %s", step.Advice(err)))
	}
	return append(all, Warnings(hazards)...)
}

// lockSeconds returns a lock TTL that expires before any validator would be jailed. If the run dies between two pod
// deletions, the chain may resume, and the remaining validators miss blocks until another run has the lock.
func lockSeconds(ctx context.Context, s *step.Session, c *census.Census, scope roster.Ordinals) (seconds int32) {
	if s.Held == nil || c.Interval <= 0 {
		return 0
	}
	for _, o := range scope {
		if blocks := gate.MayMiss(ctx, s, c, c.Get(o)); blocks >= 0 {
			if ttl := plan.TTLBefore(s.Network, c.Lasts(blocks)); ttl > 0 && (seconds == 0 || ttl < seconds) {
				seconds = ttl
			}
		}
	}
	return seconds
}

// staged returns an image that a user has put into the pod template, and that overrides the image in spec.upgrades.
// It returns "" if there is none.
func staged(s *step.Session, next Next, u *workload.Units) string {
	entry := network.UpgradeEntry(s.Network, next.Name)
	if entry == nil || entry.Image == "" || s.Common.Resume {
		return ""
	}
	fits := func(image string) bool {
		return rollout.Predates(s.Network, "", image) == nil && refuseLaterImage(s.Network, next.Name, image) == nil
	}
	for _, o := range roster.WithoutFollowers(u.AskedNodes()) {
		if unit := u.Each[o]; unit.Old && unit.Image != workload.NodeContainer(unit.Pod).Image && fits(unit.Image) {
			return unit.Image
		}
	}
	return ""
}

// imageFor returns the image of a run: its parameter, or else what is recorded for the upgrade.
func imageFor(s *step.Session, next Next, image string) (string, error) {
	n := s.Network
	entry, record := network.UpgradeEntry(n, next.Name), network.UpgradeRecord(n, next.Name)
	unknown := entry == nil && record == nil && next.Name != ""
	switch {
	case entry != nil && (image == "" || s.Held != nil):
		return entry.Image, nil
	case record != nil && image == "":
		return record.Image, nil
	case unknown && (image != "" || s.Held != nil) &&
		hasFutureEntry(n, image):
		return "", fault.New(fault.Config, "the chain plans upgrade %q, but spec.upgrades has this image for a plan with another name",
			next.Name).
			Hint("if the image has a handler for %q, rename its entry: %s", next.Name, edit.Network(n))
	case !s.Common.Resume:
		return image, nil
	}
	before, err := plan.Recorded(n.Status.LastOperation)
	switch {
	case err != nil:
		return "", err
	case before.Asked != nil && !before.Asked.Entered:
		return before.Asked.Image, nil
	case before.Rolling != nil && before.Rolling.Upgrade != nil &&
		before.Rolling.Upgrade.Name == next.Name && !before.Rolling.Upgrade.Entered:
		return before.Rolling.Upgrade.Image, nil
	}
	return "", fault.New(fault.Config, "spec.upgrades has no entry for upgrade %q", next.Name).Hint("run: %s", remedy.UpgradeTo("IMAGE"))
}
