package census

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file evaluates the health of each validator and of the chain from a Census.

// State is the summary of a health verdict.
type State string

// The states.
const (
	// Healthy means that a validator signs from a ready pod, or that all validators sign a chain's blocks.
	Healthy State = "Healthy"
	// Degraded means that a validator signs from a pod with a problem, misses too many blocks, or has only just
	// joined. For a chain, it means that blocks are produced without some validators.
	Degraded State = "Degraded"
	// Down means that a validator in the consensus set does not sign, or that a chain is halted.
	Down State = "Down"
	// Inactive means that a validator is not in the consensus set, or that its key has moved to another network
	// (another ValidatorNetwork on the same chain).
	Inactive State = "Inactive"
)

// The reasons for a validator's state. "Node" means the chain node, except in ReasonNodeLost.
const (
	ReasonSigning          diag.Reason = "Signing"
	ReasonJoining          diag.Reason = "Joining"             // entered the set within the last commits
	ReasonNotSigning       diag.Reason = v1alpha1.ReasonSilent // does not sign, and neither pod nor node shows why
	ReasonMissesBlocks     diag.Reason = "MissesBlocks"        // signs, but too few blocks for the slashing window
	ReasonWrongKey         diag.Reason = "WrongKey"            // the chain node runs with another consensus key
	ReasonNotSynced        diag.Reason = "NotSynced"
	ReasonNoPeers          diag.Reason = "NoPeers"
	ReasonStuck            diag.Reason = v1alpha1.ReasonNodeStuck // the chain node has stopped, while the chain continues
	ReasonNodeUnreachable  diag.Reason = "NodeUnreachable"
	ReasonPodMissing       diag.Reason = v1alpha1.ReasonPodMissing
	ReasonClusterUnknown   diag.Reason = v1alpha1.ReasonClusterUnknown // its Kubernetes cluster cannot be read
	ReasonPodOverdue       diag.Reason = "PodOverdue"                  // the pod still exists after its deletion time
	ReasonNodeLost         diag.Reason = v1alpha1.ReasonNodeLost       // the pod's Kubernetes node does not respond
	ReasonPodTerminating   diag.Reason = "PodTerminating"
	ReasonPodCrashing      diag.Reason = "PodCrashing"
	ReasonPodStuck         diag.Reason = v1alpha1.ReasonPodStuck // the pod cannot be scheduled or started
	ReasonPodNotReady      diag.Reason = "PodNotReady"
	ReasonJailed           diag.Reason = v1alpha1.ReasonJailed
	ReasonTombstoned       diag.Reason = v1alpha1.ReasonTombstoned
	ReasonOutsideActiveSet diag.Reason = v1alpha1.ReasonOutsideActiveSet
	ReasonNotStaked        diag.Reason = v1alpha1.ReasonNotStaked
	ReasonKeyMoved         diag.Reason = "Elsewhere" // its key was handed over to another network
)

// The reasons for a chain's state. A validator with a healthy pod on a halted chain also has ReasonHalted.
const (
	ReasonProducing            diag.Reason = "Producing"
	ReasonIdle                 diag.Reason = "Idle"
	ReasonValidatorsNotSigning diag.Reason = "MembersSilent"
	ReasonHalted               diag.Reason = v1alpha1.ReasonChainHalted
)

// Verdict is the health of one validator or of the chain.
type Verdict struct {
	State  State       `json:"state"`
	Reason diag.Reason `json:"reason"`
	// Message explains the reason. It contains no value that changes by itself, such as an age or the current height.
	// It can therefore be stored in a condition without causing a write at every reconciliation.
	Message string `json:"message,omitempty"`
}

// IsSigning reports whether a validator is in the consensus set and signs. On a halted
// chain no validator does, whatever the last commits show.
func (c *Census) IsSigning(validator Validator) bool {
	return validator.SetEntry != nil && !c.IsHalted() && c.CountsAsLive(validator.Identity.Address)
}

// Health returns the health of a validator, or of a follower.
func (c *Census) Health(validator Validator) Verdict {
	if validator.IsFollower() {
		return c.followerHealth(validator)
	}
	return c.validatorHealth(validator)
}

func (c *Census) validatorHealth(validator Validator) Verdict {
	if reason, message := whyInactive(validator); reason != "" {
		return Verdict{Inactive, reason, message}
	}
	// From here on, an empty reason means that the pod has no problem.
	reason, message := PodProblem(validator.Pod, c.TakenAt)
	if c.IsPodUnknown(validator) {
		reason, message = ReasonClusterUnknown, "the pod is unknown, because "+c.NodeStates.ByOrdinal[validator.Ordinal].NoPodReason
	}
	switch signs := c.IsSigning(validator); {
	case signs && reason == "" &&
		validator.SharesSigner && !c.IsReadyAndSynced(validator):
		// The signatures come from another node that uses the same remote signer.
		reason, message = c.whyNotSigning(validator)
		return Verdict{Degraded, reason, message}
	case signs && reason == "" && c.describeExcessiveMisses(validator) != "":
		return Verdict{Degraded, ReasonMissesBlocks, c.describeExcessiveMisses(validator)}
	case signs && reason == "":
		return Verdict{Healthy, ReasonSigning, ""}
	case signs:
		return Verdict{Degraded, reason, message}
	case validator.Divergence != "":
		return Verdict{Down, ReasonDiverged, validator.Divergence}
	case c.IsNodeStuck(validator):
		return Verdict{Down, ReasonStuck, "the node is stuck, while witnesses show that the chain continues"}
	case reason == ReasonPodNotReady && c.isIsolated(&validator):
		return Verdict{Down, reason, message + ", and its node has no peers" + c.whyIsolated(validator)}
	case reason != "":
		return Verdict{Down, reason, message}
	case c.IsHalted():
		return Verdict{Down, ReasonHalted, "the chain is halted"}
	case c.JoinedRecently(validator.Identity.Address):
		return Verdict{Degraded, ReasonJoining, "the validator has just joined the consensus set"}
	}
	reason, message = c.whyNotSigning(validator)
	return Verdict{Down, reason, message}
}

// whyInactive returns why a validator takes no part in consensus. The reason is empty for a validator that is active.
func whyInactive(validator Validator) (diag.Reason, string) {
	switch status := validator.StakingRecord.Status; {
	case status == chain.Moved:
		return ReasonKeyMoved, "the validator's key was handed over to another network"
	case status == chain.Tombstoned:
		return ReasonTombstoned, "the validator's key double-signed and can never be used again"
	case validator.SetEntry != nil:
		// A validator stays in the consensus set for two blocks after its staking record changes.
		return "", ""
	case status == chain.Jailed:
		return ReasonJailed, "the validator is jailed"
	case validator.StakingRecord.Stakeless:
		return ReasonOutsideActiveSet, "the chain's authority or provider chain has not put the validator's key into the consensus set"
	case validator.IsExcludedFromSet:
		return ReasonOutsideActiveSet, "the validator is bonded, but the consensus set has fewer places than x/staking has bonded validators"
	case status == chain.Waiting, status == chain.Bonded:
		return ReasonOutsideActiveSet, "the validator is staked but not in the active set"
	}
	return ReasonNotStaked, "the validator has no stake"
}

// whyNotSigning returns why a validator with a ready pod does not sign, based on its chain node's status.
func (c *Census) whyNotSigning(validator Validator) (diag.Reason, string) {
	for _, rule := range Rules {
		if rule.DetectInChainNode == nil {
			continue
		}
		if message := rule.DetectInChainNode(c, validator); message != "" {
			return rule.Reason, message
		}
	}
	return ReasonNotSigning, podIsReady
}

// PodProblem returns what is wrong with a validator's pod. The reason is empty for a ready pod.
func PodProblem(pod *corev1.Pod, now time.Time) (diag.Reason, string) {
	if pod == nil {
		return ReasonPodMissing, "the validator has no pod"
	}
	for _, rule := range Rules {
		if rule.DetectInPod == nil {
			continue
		}
		if message := rule.DetectInPod(pod, now); message != "" {
			return rule.Reason, message
		}
	}
	return "", ""
}

// PodAdvice returns the safe next step for a pod that may still be running on an unreachable Kubernetes node. It is
// empty for any other pod.
func PodAdvice(pod *corev1.Pod, now time.Time) remedy.Advice {
	if reason, _ := PodProblem(pod, now); reason == ReasonNodeLost || reason == ReasonPodOverdue {
		return workload.LostNodeAdvice(pod)
	}
	return remedy.None
}

// ChainHealth returns the health of the chain as a whole.
func (c *Census) ChainHealth() Verdict {
	switch {
	case c.IsHalted():
		return Verdict{
			Down,
			ReasonHalted,
			fmt.Sprintf("the chain is halted at height %d, whose block time is %s%s", c.Height, c.BlockTime.UTC().Format(time.RFC3339), c.haltCaveat()),
		}
	case c.Power.Live < c.Power.Total:
		return Verdict{Degraded, ReasonValidatorsNotSigning, c.Power.String()}
	case c.Progress == ChainAwaitingTx:
		return Verdict{Healthy, ReasonIdle, "the chain is idle until it receives a transaction"}
	}
	return Verdict{Healthy, ReasonProducing, "the chain is producing blocks"}
}

// IsUnverifiedNewcomer reports whether a validator has just joined the consensus set, and has not yet signed
// requiredBlocks consecutive blocks.
func (c *Census) IsUnverifiedNewcomer(address string, requiredBlocks int) bool {
	return c.JoinedRecently(address) && c.SigningStreak(address) < requiredBlocks
}

// TolerableFailures returns how many signing validators may fail before the chain halts, if those with the most power
// fail first. A validator of this network that has just joined the set counts as signing only after requiredBlocks
// consecutive signatures.
func (c *Census) TolerableFailures(requiredBlocks int) int {
	if c.IsHalted() {
		return 0
	}
	isManaged := map[string]bool{}
	for _, validator := range c.Validators {
		isManaged[validator.Identity.Address] = true
	}
	power, livePowers := c.Power, []int64{}
	power.Live = 0
	for _, setEntry := range c.ConsensusSet.Members {
		if c.CountsAsLive(setEntry.Address) && (!isManaged[setEntry.Address] || !c.IsUnverifiedNewcomer(setEntry.Address, requiredBlocks)) {
			power.Live += setEntry.Power
			livePowers = append(livePowers, setEntry.Power)
		}
	}
	return power.ToleratedFailures(livePowers)
}

// OutageWouldCostSignatures reports whether an outage would make a validator miss blocks that it would otherwise sign.
// Unlike CountsAsLive, it is also true for a validator with a ready pod that signs only some blocks, for example just
// after a restart. Use CountsAsLive to count a quorum, and this method to protect a validator from being jailed.
func (c *Census) OutageWouldCostSignatures(validator Validator) bool {
	return c.CountsAsLive(validator.Identity.Address) || c.SignedRecently(validator.Identity.Address) && workload.IsReady(validator.Pod)
}

// IsAvailable reports whether the chain can rely on a validator while another validator restarts. The validator must be
// in the consensus set and sign, and its pod must be ready and not terminating. The pod is checked because commits show
// a lost pod only two or three blocks later. On a halted chain no validator is available.
func (c *Census) IsAvailable(validator Validator) bool {
	health := c.Health(validator)
	// A validator that misses some blocks counts too. Its votes are late, but a block that needs its vote waits for it.
	return health.State == Healthy || health.Reason == ReasonMissesBlocks
}
