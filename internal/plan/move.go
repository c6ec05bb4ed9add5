package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// MakeMove plans the move of a validator to another cluster. It returns an error if the downtime would halt the chain
// or get the validator jailed.
//
// A validator with a remote signer gets the same check, although its key does not move. Rollcall can verify the
// signer's connection to the new node only after the old node has stopped. If that connection does not work, the
// validator is down.
func MakeMove(vnet *v1alpha1.ValidatorNetwork, observed *census.Census, handover KeyHandover, previous PreviousSigner) (*Plan, error) {
	validator, duringMove := observed.Get(handover.Ordinal), observed.Power
	changesCluster := observed.NodeStates.Layout.Cluster(handover.Ordinal) != handover.ToCluster
	if changesCluster && observed.OutageWouldCostSignatures(*validator) {
		if err := checkDowntime(vnet, observed, validator, previous.MissableBlocks, handoverBlocks(vnet, observed), "a move"); err != nil {
			return nil, err
		}
		if !previous.IsRemote && observed.CountsAsLive(validator.Identity.Address) {
			duringMove.Live -= validator.Power()
		}
	}
	p := &Plan{
		Operation:    operation.Handover,
		DesiredCount: observed.CurrentValidatorCount(),
		Replicas:     observed.CurrentValidatorCount(),
		Height:       observed.Height,
		Interval:     observed.BlockInterval.Round(time.Millisecond).String(),
		Handover:     &handover,
	}
	p.addChange(observed, *validator, "move to "+handover.ToCluster, validator.Power())
	p.addBatch(observed, []census.Validator{*validator}, observed.Power, duringMove, observed.Power)
	return p, nil
}

// CheckMovePlacement returns an error if, after a move to another cluster, the chain would no longer survive the loss of
// one failure domain, as spec.safety.survive requires. before is the observed state now, and after is that state with
// the validator's new pod.
func CheckMovePlacement(vnet *v1alpha1.ValidatorNetwork, before, after *census.Census) error {
	if vnet.Spec.Safety.Survive == "" {
		return nil
	}
	return SetChange{Network: vnet, Census: before}.checkSurvival(after.PlacementIgnoringMissedVotes(), remedy.Text("choose another cluster"))
}

// canResumeMove reports whether a move to another cluster, which has stopped to wait for a user, can continue. It can
// once the user has put the key into the Secret in the new cluster, and no process signs with that key.
func canResumeMove(observed *census.Census, validator *census.Validator) bool {
	return validator.HasSuppliedKey && !observed.SignedRecently(validator.Identity.Address)
}
