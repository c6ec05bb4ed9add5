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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// RollingRestart describes a roll: a rolling restart of nodes. It is stored in the status, so that another run can
// continue an interrupted roll without repeating restarts.
type RollingRestart struct {
	Ordinals roster.Ordinals `json:"ordinals"`
	// Followers has the names of the non-validator nodes among Ordinals. Their ordinals change with an edit of
	// spec.workload.followers.
	Followers []string `json:"followers,omitempty"`
	// DeploysTemplate is true if the pods get the current pod template. Otherwise each pod keeps its revision.
	DeploysTemplate bool `json:"fresh"`
	// OnlyOutdated is true if Ordinals are the nodes whose pod template or ConfigMaps have changed, and HasNames if the user has limited them.
	OnlyOutdated bool `json:"outdated,omitempty"`
	HasNames     bool `json:"named,omitempty"`
	// OmitsFollowers is true if an outdated follower is left out, so that the roll must not succeed.
	OmitsFollowers bool `json:"omits,omitempty"`
	// IsIdle is true if no node was outdated, and the run had no restart to finish. Such a run changes nothing, and so verifies nothing.
	IsIdle bool `json:"idle,omitempty"`
	// NoRollback is true if a validator keeps the new template even if it does not sign with it.
	NoRollback bool `json:"noRollback,omitempty"`
	// AllowPause is true if the user who started the roll has accepted pauses in block production. A later run that
	// continues the roll does not inherit that consent.
	AllowPause bool `json:"allowPause,omitempty"`
	// TemplatesHash is a hash of the pod templates that are deployed if DeploysTemplate is true.
	TemplatesHash string `json:"template,omitempty"`
	// Revisions are the revisions of those templates. They are stored in status.rollouts, because a plan's size is
	// limited.
	Revisions []string `json:"-"`
	// NewestPodCreatedAt is the creation time of the newest pod before the first restart. Any pod that is newer has
	// been restarted by this roll.
	NewestPodCreatedAt time.Time `json:"since"`
	// RunUID is the UID of the run (a Workflow or Job) that planned this roll.
	RunUID string `json:"run,omitempty"`
	// Resumptions counts the runs that have continued this roll.
	Resumptions int `json:"resumptions,omitempty"`
	// Upgrade is set if all nodes restart together at an upgrade height.
	Upgrade *Upgrade `json:"upgrade,omitempty"`
}

// RemainingNodes returns the nodes that are still to be restarted.
func (r RollingRestart) RemainingNodes(observed *census.Census) (remaining roster.Ordinals) {
	for _, ordinal := range r.Ordinals {
		state := observed.NodeStates.ByOrdinal[ordinal]
		done := state.Pod != nil && state.Pod.DeletionTimestamp == nil && state.Pod.CreationTimestamp.After(r.NewestPodCreatedAt)
		switch {
		case r.OnlyOutdated && r.DeploysTemplate: // a node that has the template may still lack a ConfigMap
			done = done && !state.IsOutdated
		case r.DeploysTemplate:
			done = state.Pod != nil && !state.IsOutdated
		}
		if !done {
			remaining = append(remaining, ordinal)
		}
	}
	return remaining
}

// pendingRevisions returns the template revisions that the roll has yet to deploy to the given nodes.
func (r RollingRestart) pendingRevisions(observed *census.Census, nodes roster.Ordinals) (revisions []string) {
	for _, ordinal := range nodes {
		if state := observed.NodeStates.ByOrdinal[ordinal]; r.DeploysTemplate && state.IsOutdated {
			revisions = append(revisions, state.TemplateRevision)
		}
	}
	return revisions
}

// WithoutTemplateChange returns a copy of the roll that keeps each pod's revision.
func (r RollingRestart) WithoutTemplateChange() RollingRestart {
	r.DeploysTemplate, r.TemplatesHash = false, ""
	return r
}

// Remainder returns the part of an interrupted roll that is still to be done. It never adds nodes.
func (r RollingRestart) Remainder(observed *census.Census) RollingRestart {
	if r.DeploysTemplate {
		r.Ordinals = r.RemainingNodes(observed)
		r.TemplatesHash = observed.NodeStates.TemplatesHash(r.Ordinals) // the user may have fixed the template since
	}
	return r
}

// NodesToUpdate returns the nodes that must get a new pod template:
//   - The desired validators.
//   - Every other validator that has a pod and a stake.
//   - Every other pod in a StatefulSet that also runs a validator. Kubernetes advances a StatefulSet's current revision
//     only when all of its pods are updated.
//
// It omits an unstaked pod that still has the binary from before an upgrade. A roll is not allowed to restart such a
// pod, so every roll that included the pod would be refused. See CheckNoPreUpgradePod.
func NodesToUpdate(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals) roster.Ordinals {
	var others roster.Ordinals
	for _, validator := range observed.Validators {
		state := observed.NodeStates.ByOrdinal[validator.Ordinal]
		if state.ExpectsPod &&
			(observed.NodeStates.SharesSetWithValidators(validator.Ordinal) && rollout.UpgradeThatOutdatesPod(vnet, state) == nil || validator.IsStaked()) &&
			!guardswitch.DisabledByTest("roll-idle-pods") {
			others = append(others, validator.Ordinal)
		}
	}
	return observed.NodeStates.NodesOf(desired.Union(others)).Without(observed.NodeStates.UnreadableNodes()).
		Without(StoppedAfterHandover(vnet, observed.NodeStates))
}

// CheckNoPreUpgradePod returns an error if a shared StatefulSet has an unstaked pod with the binary from before an
// upgrade. NodesToUpdate omits that pod, so a roll cannot update the whole StatefulSet.
func CheckNoPreUpgradePod(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) error {
	for _, ordinal := range states.ExpectedValidators() {
		state := states.ByOrdinal[ordinal]
		upgrade := rollout.UpgradeThatOutdatesPod(vnet, state)
		if upgrade == nil || state.Pod == nil ||
			!state.IsOutdated || !states.SharesSetWithValidators(ordinal) {
			continue
		}
		return fault.New(fault.Refused, "the roll does not give %s the pod template, because it still runs the binary from before upgrade %q",
			states.Layout.DisplayName(ordinal), upgrade.Name).
			WithAdvice("%s", PendingUpgradeAdvice(vnet, states.Layout, ordinal))
	}
	return nil
}

// NewRollingRestart selects the nodes to restart. These are the named nodes if there are any, or else the nodes without
// the current pod template, or else all desired nodes. unfinished is the record of an interrupted roll, and may be nil.
func NewRollingRestart(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired, named roster.Ordinals, unfinished *RollingRestart) RollingRestart {
	roll := RollingRestart{Ordinals: named}
	var outdated roster.Ordinals
	for _, ordinal := range NodesToUpdate(vnet, observed, desired).Union(RunningFollowers(observed.NodeStates)) {
		if observed.NodeStates.ByOrdinal[ordinal].IsOutdated {
			outdated = append(outdated, ordinal)
		}
	}
	switch {
	case len(named) > 0:
		roll.DeploysTemplate = slices.ContainsFunc(named, func(ordinal int) bool { return observed.NodeStates.ByOrdinal[ordinal].IsOutdated })
	case len(outdated) > 0:
		roll.Ordinals, roll.DeploysTemplate = outdated, true
	case unfinished != nil && !unfinished.DeploysTemplate && len(unfinished.RemainingNodes(observed)) > 0:
		return *unfinished
	default:
		roll.Ordinals = observed.NodeStates.NodesOf(desired).Without(StoppedAfterHandover(vnet, observed.NodeStates)).
			Union(RunningFollowers(observed.NodeStates))
	}
	return roll.startingFrom(observed.NodeStates)
}

// NewOutdatedRestart selects the nodes that lack their pod template, or are among staleNodes. If there are named nodes, it selects no others.
func NewOutdatedRestart(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired, named, staleNodes roster.Ordinals) RollingRestart {
	roll, candidates := RollingRestart{OnlyOutdated: true, HasNames: len(named) > 0}, named
	if len(named) == 0 {
		candidates = NodesToUpdate(vnet, observed, desired).Union(RunningFollowers(observed.NodeStates))
	}
	for _, ordinal := range candidates {
		if isOutdated := observed.NodeStates.ByOrdinal[ordinal].IsOutdated; isOutdated || staleNodes.Has(ordinal) {
			roll.Ordinals, roll.DeploysTemplate = append(roll.Ordinals, ordinal), roll.DeploysTemplate || isOutdated
		}
	}
	return roll.startingFrom(observed.NodeStates)
}

// startingFrom returns the roll with the templates and the pods that precede its first restart.
func (r RollingRestart) startingFrom(states *workload.NodeStates) RollingRestart {
	if r.DeploysTemplate {
		r.TemplatesHash = states.TemplatesHash(r.Ordinals)
	}
	for _, state := range states.ByOrdinal {
		if state.Pod != nil && state.Pod.CreationTimestamp.After(r.NewestPodCreatedAt) {
			r.NewestPodCreatedAt = state.Pod.CreationTimestamp.Time
		}
	}
	return r
}

// IsIdleRoll reports whether an operation is a roll of the outdated nodes that has found none.
func IsIdleRoll(op *v1alpha1.Operation) bool {
	recorded, err := FromStatus(op)
	return err == nil && recorded.RollingRestart != nil && recorded.RollingRestart.IsIdle && op.Type == operation.Roll
}

// NextRestart returns the nodes among remaining that may restart now, or a description of what to wait for. The order
// is:
//
//  1. Members of the consensus set that do not sign, one at a time. They take no signing power away.
//  2. Validators outside the set.
//  3. Signing validators, by ascending power and then by ordinal. Higher ordinals often dial lower ordinals, and
//     restore those connections when they restart later.
//  4. Followers (nodes without a stake), so that their failure delays no validator.
//
// No signing validator restarts while IsAvailable is false for another of this network's validators.
func NextRestart(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, remaining roster.Ordinals, atOnce operation.RestartLimit,
) (batch []census.Validator, waitFor string, refusal error) {
	batch, waitFor, refusal = nextValidators(vnet, observed, remaining, atOnce)
	if len(batch) > 0 || waitFor != "" || refusal != nil {
		return batch, waitFor, refusal
	}
	return nextFollower(vnet, observed, remaining)
}

// nextValidators implements the first three items of the order that NextRestart describes.
func nextValidators(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, remaining roster.Ordinals, atOnce operation.RestartLimit,
) (batch []census.Validator, waitFor string, refusal error) {
	var notSigning, outsideSet, signing, unavailable []census.Validator
	for _, validator := range oneNodePerValidator(observed, remaining) {
		switch {
		case restartCostsNoPower(observed, validator) && remaining.Has(validator.Ordinal):
			outsideSet = append(outsideSet, validator)
		case validator.SetEntry == nil && validator.StakingRecord.Status == chain.Bonded &&
			!validator.StakingRecord.Foreign && !guardswitch.DisabledByTest("joining-member"):
			unavailable = append(unavailable, validator) // it enters the set within two blocks, and may not sign yet
		case validator.SetEntry == nil:
		case !observed.CountsAsLive(validator.Identity.Address) && remaining.Has(validator.Ordinal):
			notSigning = append(notSigning, validator)
		case !IsDependable(observed, validator) && !guardswitch.DisabledByTest("restart-quorum"):
			unavailable = append(unavailable, validator)
		case remaining.Has(validator.Ordinal):
			signing = append(signing, validator)
		}
	}
	switch {
	case len(notSigning) > 0 && len(notSigning)+len(unavailable) > 1 && isPossiblySigning(observed, notSigning[0]):
		return nil, observed.DisplayName(notSigning[0].Ordinal) + " to sign: its pod has just started or signed, and the chain may depend on it", nil
	case len(notSigning) > 0:
		return nonSigningBatch(observed, notSigning, 1 /* maxSize */)
	case len(outsideSet) > 0:
		return nonSigningBatch(observed, outsideSet, len(outsideSet))
	case len(unavailable) == 1 && remaining.Has(unavailable[0].Ordinal): // it signs from a pod that is not ready
		signing = unavailable
	case len(signing) == 0 && !slices.ContainsFunc(unavailable, func(validator census.Validator) bool { return remaining.Has(validator.Ordinal) }):
		return nil, "", nil
	case len(unavailable) > 0:
		return nil, observed.DisplayName(unavailable[0].Ordinal) + " to sign from a ready pod: stopping another validator could halt the chain", nil
	}
	slices.SortStableFunc(signing, func(a, b census.Validator) int {
		return cmp.Or(cmp.Compare(a.Power(), b.Power()), cmp.Compare(a.Ordinal, b.Ordinal))
	})
	batch, refusal = signingBatch(vnet, observed, moveLeafToFront(vnet, observed, signing), atOnce)
	return batch, "", refusal
}

// restartCostsNoPower reports whether a node's restart takes no voting power away. That is so if its validator is not
// in the consensus set, or signs through another node that shares its remote signer.
func restartCostsNoPower(observed *census.Census, validator census.Validator) bool {
	return validator.SetEntry == nil || observed.IsDownButCovered(validator)
}

// nonSigningBatch selects up to maxSize of the candidates, which do not sign. It checks connectivity, because their
// nodes may still relay votes.
func nonSigningBatch(observed *census.Census, candidates []census.Validator, maxSize int) (batch []census.Validator, waitFor string, refusal error) {
	restartable := slices.DeleteFunc(slices.Clone(candidates),
		func(validator census.Validator) bool { return !mayRestartNonSigning(observed, validator) })
	if len(restartable) == 0 {
		return nil, "", disconnectError(observed, candidates[0])
	}
	return connectedPrefix(observed, restartable[:min(maxSize, len(restartable))], mayRestartNonSigning), "", nil
}

// signingBatch returns the signing validators that restart together. A validator that relays for others waits until
// those others have restarted, and have dialed their peers again.
func signingBatch(
	vnet *v1alpha1.ValidatorNetwork, observed *census.Census, signing []census.Validator, atOnce operation.RestartLimit,
) ([]census.Validator, error) {
	if maxStoppable(vnet, observed, signing) == 0 {
		return nil, unsafeStopError(observed, signing[0])
	}
	batch := restartBatch(vnet, observed, signing, atOnce)
	if staysConnected(observed, batch...) {
		return batch, nil
	}
	restartable := slices.DeleteFunc(slices.Clone(signing), func(validator census.Validator) bool { return !staysConnected(observed, validator) })
	if len(restartable) == 0 {
		return nil, disconnectError(observed, signing[0])
	}
	return connectedPrefix(observed, restartBatch(vnet, observed, restartable, atOnce), staysConnected), nil
}

// voteLagBlocks is how many blocks can pass after a pod has become ready, until a commit on the chain shows its vote.
const voteLagBlocks = 4

// isPossiblySigning reports whether a validator that does not count as signing is possibly signing after all. That can
// happen shortly after its pod has started or become ready, or after a missed vote, when too few commits have its
// signature.
func isPossiblySigning(observed *census.Census, validator census.Validator) bool {
	if !workload.IsReady(validator.Pod) {
		return false
	}
	if started := workload.StartedAt(validator.Pod); !started.IsZero() && observed.TakenAt.Sub(started) < DefaultRestartTime {
		return true
	}
	// A slow node becomes ready long after its start, so also consider when it became ready.
	becameReadyRecently := observed.TakenAt.Sub(workload.ReadyCondition(validator.Pod).LastTransitionTime.Time) < voteLagBlocks*observed.BlockInterval
	missedAVote := observed.SignedRecently(validator.Identity.Address) && !observed.IsHalted()
	return (observed.SigningStreak(validator.Identity.Address) > 0 || becameReadyRecently || missedAVote) &&
		!guardswitch.DisabledByTest("returning-member")
}

// IsDependable is a stricter form of IsAvailable. IsAvailable relies on the signatures in the last commits. If a
// validator has failed since the last block, those commits still show it as signing. So IsDependable also requires that
// the validator's node responds, has peers, and has signed since its pod started.
func IsDependable(observed *census.Census, validator census.Validator) bool {
	isolated := validator.Node != nil && validator.Node.Peers == 0 &&
		len(observed.ConsensusSet.Members) > 1 && !guardswitch.DisabledByTest("restart-connectivity")
	return observed.IsAvailable(validator) && validator.NodeErr == nil && !isolated &&
		observed.HasSignedSinceStart(validator.Identity.Address, workload.StartedAt(validator.Pod), 1)
}

// CheckRestart returns an error if restarting a validator now would risk the quorum. It counts only the power that has
// signed the latest commits.
func CheckRestart(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, ordinal int) error {
	_, waitFor, err := NextRestart(vnet, observed.WithConfirmedPower(), roster.Ordinals{ordinal}, 1)
	if waitFor != "" {
		return fault.New(fault.Refused, "%s cannot be restarted safely: waited for %s", observed.DisplayName(ordinal), waitFor).
			WithAdvice("%s", remedy.Status())
	}
	return err
}

// RestartsWhileHalted returns the nodes that may restart on a halted chain: the nodes whose pods are not ready, and the
// nodes that stopped at a canceled halt height. They restart together, because without new blocks the restarts cannot
// be verified one by one. Other nodes keep running, because the chain may need them to continue.
func (r RollingRestart) RestartsWhileHalted(observed *census.Census, remaining roster.Ordinals) (batch []census.Validator, refusal error) {
	// If only followers remain, restart them even if they are ready. A sentry whose consensus routine has failed stays
	// ready, and may be the cause of the halt.
	stopped, onlyFollowers := stoppedAtAbandonedHeight(observed), len(roster.WithoutFollowers(remaining)) == 0
	for _, validator := range observed.AllNodes() {
		if remaining.Has(validator.Ordinal) && validator.Pod != nil &&
			(!workload.IsReady(validator.Pod) || stopped.Has(validator.Ordinal) || onlyFollowers) {
			batch = append(batch, validator)
		}
	}
	if len(batch) == 0 {
		return nil, fault.New(fault.Refused, "the chain is halted at height %d, so no restart of a ready validator can be proven", observed.Height).
			WithAdvice("find the cause with %s; to restart all validators together with the pod template, run: %s",
				remedy.Doctor(), remedy.Recover())
	}
	for _, validator := range batch {
		if r.TriesTemplateOnRelay(observed, validator) && !r.AllowPause {
			return nil, fault.New(fault.Refused, "the chain is halted at height %d, and a rollback of %s could halt it again",
				observed.Height, observed.DisplayName(validator.Ordinal)).
				Because("the ready validators have enough voting power, but are not known to be connected without that node").
				WithAdvice("%s; or, to accept that blocks pause during a rollback, run: %s",
					remedy.Wait.WithText("wait until its pod is ready"), r.commandAllowingPause(observed, remaining))
		}
	}
	return batch, nil
}

// TriesTemplateOnRelay reports whether the roll would give a new pod template to an unready validator that the halted
// chain may need only as a relay. If the new pod relays votes but does not sign, the chain resumes, and the connectivity
// check refuses the rollback until the validator is jailed. A pod that cannot start is exempt, because it needs a new
// template, and a rollback would not save its validator.
func (r RollingRestart) TriesTemplateOnRelay(observed *census.Census, validator census.Validator) bool {
	mayRollBack := r.DeploysTemplate && !r.NoRollback && observed.NodeStates.ByOrdinal[validator.Ordinal].IsOutdated
	mayRecover := !workload.IsReady(validator.Pod) && workload.StartupProblem(validator.Pod) == ""
	if !mayRollBack || !mayRecover || validator.SetEntry == nil || stoppedAtAbandonedHeight(observed).Has(validator.Ordinal) {
		return false
	}
	ready := observed.Power
	for _, other := range observed.Validators {
		if !workload.IsReady(other.Pod) && observed.CountsAsLive(other.Identity.Address) {
			ready.Live -= other.Power()
		}
	}
	return ready.HasQuorum() && !staysConnected(observed, validator)
}

// maxStoppable returns how many of the given signing validators, counted from the start of the list, can be stopped
// safely at once.
func maxStoppable(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, signing []census.Validator) int {
	stopping := map[string]bool{}
	var powers, otherPowers []int64
	for _, validator := range signing {
		stopping[validator.Identity.Address] = true
		powers = append(powers, validator.Power())
	}
	for _, member := range observed.ConsensusSet.Members {
		if !stopping[member.Address] && observed.CountsAsLive(member.Address) {
			otherPowers = append(otherPowers, member.Power)
		}
	}
	return observed.Power.StopBatchSize(powers, otherPowers, FaultBudget(vnet.Spec.Safety))
}

func describeHaltRisk(observed *census.Census, validator census.Validator) string {
	consequence := "would halt the chain"
	if validator.IsFollower() {
		return "restarting " + observed.DisplayName(validator.Ordinal) + " " + consequence
	}
	if validator.SharesSigner {
		consequence = "could halt the chain, because no signature shows that another node of its signer votes"
	}
	return fmt.Sprintf("restarting %s (power %d) %s: without it %d of %d power signs, and more than %d is needed",
		observed.DisplayName(validator.Ordinal), validator.Power(), consequence,
		observed.Power.Live-validator.Power(), observed.Power.Total, 2*observed.Power.Total/3)
}

func unsafeStopError(observed *census.Census, validator census.Validator) error {
	if isNeededForQuorum(observed.Power, validator) {
		return pauseRefusal(observed, validator).
			WithAdvice("this operation needs blocks while the validator is down, so add validators until the total power exceeds %d: %s",
				3*validator.Power(), remedy.ScaleN())
	}
	return fault.New(fault.Refused, "%s; not signing: %s", describeHaltRisk(observed, validator), nonSigningNames(observed)).
		WithAdvice("%s and %s, or add validators: four of equal power tolerate one restart",
			remedy.FixNode.WithText("fix the validators that are not signing"), remedy.RunAgain)
}

// MakeRoll plans the batches of a roll, assuming that every restart succeeds.
func MakeRoll(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, roll RollingRestart, batcher Batcher) (*Plan, error) {
	p := &Plan{
		Operation:      operation.Roll,
		DesiredCount:   observed.CurrentValidatorCount(),
		Replicas:       observed.CurrentValidatorCount(),
		Height:         observed.Height,
		Interval:       observed.BlockInterval.Round(time.Millisecond).String(),
		RollingRestart: &roll,
	}
	action := "restart"
	if roll.DeploysTemplate {
		action = "new template"
	}
	left := roll.RemainingNodes(observed)
	for _, validator := range observed.AllNodes() {
		if left.Has(validator.Ordinal) {
			p.addChange(observed, validator, action, validator.Power())
		}
	}
	roll.Revisions, roll.Followers = roll.pendingRevisions(observed, left), observed.NodeStates.Layout.Names(roster.FollowersAmong(roll.Ordinals))
	if observed.IsHalted() && len(left) > 0 {
		batch, err := roll.RestartsWhileHalted(observed, left)
		if err != nil {
			return nil, err
		}
		p.addBatch(observed, batch, observed.Power, observed.Power, observed.Power)
		return p, nil
	}
	p.Pause = PauseOf(vnet, observed, left)
	if p.Pause != nil && !roll.AllowPause {
		return nil, RequireNoPause(observed, left, roll.commandAllowingPause(observed, left))
	}
	p.Warnings = batcher.warnings(observed, left)
	for len(left) > 0 {
		batch, waitFor, err := batcher.NextBatch(vnet, observed, roll, left)
		// In these two cases the later batches cannot be predicted, so the plan ends here. The workflow step will wait
		// for an unavailable validator, or will first restart the validators that are connected only through the next
		// node.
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
		batcher.RecordSuccess(batch)
		p.addBatch(observed, batch, observed.Power, quorum.Power{Total: observed.Power.Total, Live: observed.Power.Live - powerLostDuring(observed, batch)},
			observed.Power)
	}
	return p, nil
}

// powerLostDuring returns the voting power that does not sign while a batch restarts.
func powerLostDuring(observed *census.Census, batch []census.Validator) (power int64) {
	for _, validator := range batch {
		if !restartCostsNoPower(observed, validator) && observed.CountsAsLive(validator.Identity.Address) {
			power += validator.Power()
		}
		for _, ordinal := range ValidatorsDependingOn(observed, validator) {
			power += observed.Get(ordinal).Power()
		}
	}
	return power
}
