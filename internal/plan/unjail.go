package plan

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// MakeUnjail plans the return of one validator to the consensus set. If the validator is not jailed, the plan has no
// transaction, and only its signatures are verified.
func MakeUnjail(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, desired roster.Ordinals, ordinal int) (*Plan, error) {
	validator, displayName := observed.Get(ordinal), observed.DisplayName(ordinal)
	switch {
	case validator == nil || !desired.Has(ordinal):
		return nil, fault.New(fault.Refused, "%s is not a member of the network", displayName).WithAdvice("list the members: %s", remedy.Status())
	case validator.HasMovedKey():
		advice := remedy.New("run %s in that network", remedy.Unjail("NAME").WithoutCallerFlags())
		if IsAwaitingKey(vnet, ordinal) { // the source may have released the key already, and then cannot unjail either
			arrival := remedy.Handover(observed.NodeStates.Layout.Name(ordinal)).
				WithParameter(operation.ParamSide, "in").
				WithParameter(operation.ParamMinSigningHeight, "HEIGHT")
			advice = remedy.New("%s; if that network has released the key, first finish the move with %s", advice, arrival)
		}
		return nil, fault.New(fault.Refused, "another network has the key of %s", displayName).WithAdvice("%s", advice)
	case validator.StakingRecord.Status == chain.Tombstoned:
		return nil, tombstonedError(observed.NodeStates.Layout, ordinal)
	case !validator.IsStaked() && validator.StakingRecord.Stakeless:
		return nil, chain.StakelessChainError("unjail " + displayName)
	case !validator.IsStaked():
		return nil, fault.New(fault.Refused, "%s is not jailed: it has no stake", displayName).WithAdvice("stake it: %s", remedy.Scale(len(desired)))
	}
	p := &Plan{
		Operation:    operation.Unjail,
		DesiredCount: len(desired),
		Replicas:     observed.CurrentValidatorCount(),
		Height:       observed.Height,
		Interval:     observed.BlockInterval.Round(time.Millisecond).String(),
	}
	if validator.StakingRecord.Status != chain.Jailed {
		p.addChange(observed, *validator, "none", validator.Power())
		return p, nil
	}
	p.addChange(observed, *validator, "unjail", validator.StakingRecord.Power)
	_, err := p.planJoins(observed.Power, []census.Validator{*validator}, []int64{validator.StakingRecord.Power}, observed)
	return p, err
}

func tombstonedError(layout roster.Layout, ordinal int) error {
	return fault.New(fault.Refused, "%s is tombstoned: its key double-signed and can never be used again", layout.DisplayName(ordinal)).
		WithAdvice("run: %s", remedy.Replace(layout.Name(ordinal)))
}

// RequireSynced returns an error unless a jailed validator's node could sign now. The chain would
// otherwise jail and slash the validator again.
func RequireSynced(observed *census.Census, validator *census.Validator) error {
	synced, syncProblem := observed.IsSynced(validator)
	reason, problem := census.PodProblem(validator.Pod, observed.TakenAt)
	if synced && reason == "" || guardswitch.DisabledByTest("unjail-synced") {
		return nil
	}
	if !synced {
		problem = "its node " + syncProblem
	}
	refusal := fault.New(fault.Refused, "%s is not unjailed, because the chain would jail it again", observed.DisplayName(validator.Ordinal)).
		Because("%s", problem)
	if reason == census.ReasonPodCrashing { // waiting does not help
		return refusal.WithAdvice("%s and run %s, or, if its log shows damaged chain data: %s",
			remedy.FixNode.WithText("fix the pod"), remedy.Roll(observed.NodeStates.Layout.Name(validator.Ordinal)),
			remedy.Resync(observed.NodeStates.Layout.Name(validator.Ordinal)))
	}
	return refusal.WithAdvice("wait until %s shows the node as synced, and %s; if the node makes no progress, restart it: %s",
		remedy.Status(), remedy.RunCommandAgain, remedy.Roll(observed.NodeStates.Layout.Name(validator.Ordinal)))
}

// DisplacementCheck returns the check for validators that enter a full active set, and so push other validators out.
// joiningPower is their total power. Only validators that this network does not manage may be pushed out, and the
// remaining signing power must keep the quorum.
func DisplacementCheck(observed *census.Census, joiningPower int64) chain.DisplacementCheck {
	return func(addresses []string) error {
		if err := ExternalOnlyDisplacementCheck(observed)(addresses); err != nil {
			return err
		}
		var displaced quorum.Power
		for _, address := range addresses {
			member, _ := observed.ConsensusSet.Find(address)
			displaced.Total += member.Power
			if observed.CountsAsLive(address) {
				displaced.Live += member.Power
			}
		}
		if rest := observed.Power.Without(displaced); !rest.IsSafeToStake(joiningPower) {
			return fault.New(fault.Refused, "without it, %d of %d voting power is proven to sign, which could halt the chain",
				rest.Live, rest.Total+joiningPower).
				WithAdvice("%s", remedy.Wait.WithText("wait until more validators sign"))
		}
		return nil
	}
}

// ExternalOnlyDisplacementCheck returns the check that no validator of this network is pushed out of the active set.
// Unlike DisplacementCheck, it does not depend on who signs at the time of the transaction.
func ExternalOnlyDisplacementCheck(observed *census.Census) chain.DisplacementCheck {
	return func(addresses []string) error {
		for _, validator := range observed.Validators {
			if slices.Contains(addresses, validator.Identity.Address) {
				return fault.New(fault.Refused, "%s would lose its place, and Rollcall never displaces a validator of this network",
					observed.DisplayName(validator.Ordinal)).
					WithAdvice("%s, remove a validator first, or delegate to %s until an external validator has the lowest power",
						remedy.RaiseMaxValidators.WithText("raise the staking parameter max_validators"), observed.DisplayName(validator.Ordinal))
			}
		}
		return nil
	}
}

// FailedJoins counts the recent operations that have failed to bring a validator into the consensus set. It looks back
// to the last successful operation or to the creation of the validator's pod, whichever is later.
//
// failed counts the operations that waited for the validator's signatures without success. refused counts the
// operations that were refused between two batches. In that case the validator may have joined, but its signatures were
// never checked.
func FailedJoins(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator *census.Validator) (failed, refused int) {
	for _, op := range network.OperationsNewestFirst(vnet) {
		switch {
		case op.Phase == v1alpha1.OperationSucceeded || validator.Pod == nil || op.FinishedAt.Before(&validator.Pod.CreationTimestamp):
			return failed, refused
		case isFailedJoin(op, observed, validator):
			failed++
		case op.Step == "stake" && op.Failure != nil && op.Failure.Reason == fault.Refused.String():
			refused++
		}
	}
	return failed, refused
}

// isFailedJoin reports whether an operation has waited in vain for a validator's signatures.
func isFailedJoin(op v1alpha1.Operation, observed *census.Census, validator *census.Validator) bool {
	return op.Step == "verify-consensus" &&
		network.FailedBecauseOf(op, observed.NodeStates.Layout.Name(validator.Ordinal), observed.DisplayName(validator.Ordinal))
}

// isTemplateSuspectedOfJailing reports whether a jailed validator runs a pod template with which no validator is known
// to sign, although another template has worked. That is so in two cases:
//   - The pod got the template without a roll, for example after an eviction.
//   - The pod did not sign after it had joined, while other pods of its StatefulSet sign.
//
// A roll of the validator ends both cases. A jailed validator cannot prove a template, so a user must be able to
// request the template that fixes its node.
func isTemplateSuspectedOfJailing(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator *census.Validator) bool {
	states, ordinal := observed.NodeStates, validator.Ordinal
	if validator.Pod == nil || states.Layout.IsWatchOnly(ordinal) || anyMemberSignsWith(observed, states.ByOrdinal[ordinal].PodRevision) {
		return false
	}
	failedToJoin := slices.ContainsFunc(network.OperationsNewestFirst(vnet), func(op v1alpha1.Operation) bool {
		return isFailedJoin(op, observed, validator) && !op.FinishedAt.Before(&validator.Pod.CreationTimestamp)
	})
	othersSign := slices.ContainsFunc(observed.Validators, func(other census.Validator) bool {
		return states.InSameStatefulSet(other.Ordinal, ordinal) && other.SetEntry != nil && observed.CountsAsLive(other.Identity.Address)
	})
	return rollout.NewPlanner(vnet, states).HasLeftRecordedRevision(ordinal) || failedToJoin && othersSign
}

// CheckUnjailNeedsNoRoll refuses to unjail a validator whose pod template may keep it from signing, because another
// jailing would slash the stake again. It refuses a template that has failed, or is suspected of the jailing. If a newer
// template exists, it also refuses a pod that has already failed to sign.
func CheckUnjailNeedsNoRoll(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, validator *census.Validator) error {
	state := observed.NodeStates.ByOrdinal[validator.Ordinal]
	if err := checkRevisionBeforeJoin(vnet, observed, *validator); err != nil {
		return err
	}
	if isTemplateSuspectedOfJailing(vnet, observed, validator) {
		return fault.New(fault.Refused, "%s is not unjailed, because no validator has been seen to sign with its pod template",
			observed.DisplayName(validator.Ordinal)).
			WithAdvice("%s if it may have caused the jailing; in either case, restart the validator before you unjail it: %s",
				remedy.FixTemplate.WithText("fix or revert the pod template"), remedy.Roll(observed.NodeStates.Layout.Name(validator.Ordinal)))
	}
	if failed, _ := FailedJoins(vnet, observed, validator); !state.IsOutdated || failed == 0 {
		return nil
	}
	return fault.New(fault.Refused, "the pod of %s did not sign after it had joined, and lacks the current pod template",
		observed.DisplayName(validator.Ordinal)).
		WithAdvice("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the template"),
			remedy.Roll(observed.NodeStates.Layout.Name(validator.Ordinal)))
}
