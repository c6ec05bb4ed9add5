package census

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// State is the summary of a health verdict.
type State string

// The states.
const (
	// Healthy means that a validator signs from a ready pod, or that all members sign a chain's blocks.
	Healthy State = "Healthy"
	// Degraded means that a validator signs from a pod with a problem, misses too many blocks, or has only just
	// joined. For a chain, it means that blocks are produced without some members.
	Degraded State = "Degraded"
	// Down means that a member of the consensus set does not sign, or that a chain is halted.
	Down State = "Down"
	// Inactive means that a validator is not in the consensus set, or that its key has moved to another network.
	Inactive State = "Inactive"
)

// Reason is the cause of a state, as a code that callers can compare.
type Reason string

// The reasons of a validator's state.
const (
	ReasonSigning          Reason = "Signing"
	ReasonJoining          Reason = "Joining"      // entered the set within the last commits
	ReasonSilent           Reason = "Silent"       // does not sign, and neither pod nor node shows why
	ReasonMissesBlocks     Reason = "MissesBlocks" // signs, but too few blocks for the slashing window
	ReasonWrongKey         Reason = "WrongKey"
	ReasonNotSynced        Reason = "NotSynced"
	ReasonNoPeers          Reason = "NoPeers"
	ReasonStuck            Reason = "NodeStuck" // the chain continues without the node
	ReasonNodeUnreachable  Reason = "NodeUnreachable"
	ReasonPodMissing       Reason = "PodMissing"
	ReasonClusterUnknown   Reason = "ClusterUnknown" // its member cluster cannot be read
	ReasonPodOverdue       Reason = "PodOverdue"     // still exists after its deletion time
	ReasonNodeLost         Reason = "NodeLost"       // the pod's Kubernetes node does not respond
	ReasonPodTerminating   Reason = "PodTerminating"
	ReasonPodCrashing      Reason = "PodCrashing"
	ReasonPodStuck         Reason = "PodStuck" // cannot be scheduled or started
	ReasonPodNotReady      Reason = "PodNotReady"
	ReasonJailed           Reason = "Jailed"
	ReasonTombstoned       Reason = "Tombstoned"
	ReasonOutsideActiveSet Reason = "OutsideActiveSet"
	ReasonNotStaked        Reason = "NotStaked"
	ReasonElsewhere        Reason = "Elsewhere"
)

// The reasons of a chain's state. A validator with a healthy pod on a halted chain also has ReasonHalted.
const (
	ReasonProducing     Reason = "Producing"
	ReasonIdle          Reason = "Idle"
	ReasonMembersSilent Reason = "MembersSilent"
	ReasonHalted        Reason = "ChainHalted"
)

// Verdict is the health of one validator or of the chain.
type Verdict struct {
	State  State  `json:"state"`
	Reason Reason `json:"reason"`
	// Message explains the reason. It contains no age or moving height, so that it can be stored
	// in a condition without causing a write at every reconciliation.
	Message string `json:"message,omitempty"`
}

// Signs reports whether a validator is a member of the consensus set and signs. On a halted
// chain no validator does, whatever the last commits show.
func (c *Census) Signs(v Validator) bool {
	return v.Member != nil && !c.Halted() && c.Alive(v.Identity.Address)
}

// Health returns the health of a validator, or of a follower (a node without a stake).
func (c *Census) Health(v Validator) Verdict {
	if v.Follower() {
		return c.followerHealth(v)
	}
	return c.validatorHealth(v)
}

func (c *Census) validatorHealth(v Validator) Verdict {
	if reason, message := whyInactive(v); reason != "" {
		return Verdict{Inactive, reason, message}
	}
	reason, message := PodProblem(v.Pod, c.Taken)
	if c.Unknown(v) {
		reason, message = ReasonClusterUnknown, "the pod is unknown, because "+c.Units.Each[v.Ordinal].Lacks
	}
	switch signs := c.Signs(v); {
	case signs && reason == "" &&
		v.SharesSigner && !c.Serves(v):
		reason, message = c.silence(v)
		return Verdict{Degraded, reason, message}
	case signs && reason == "" && c.missesTooMany(v) != "":
		return Verdict{Degraded, ReasonMissesBlocks, c.missesTooMany(v)}
	case signs && reason == "":
		return Verdict{Healthy, ReasonSigning, ""}
	case signs:
		return Verdict{Degraded, reason, message}
	case v.Divergence != "":
		return Verdict{Down, ReasonDiverged, v.Divergence}
	case c.Stuck(v):
		return Verdict{Down, ReasonStuck, "the node is stuck, while witnesses show that the chain continues"}
	case reason == ReasonPodNotReady && c.isolated(&v):
		return Verdict{Down, reason, message + ", and its node has no peers" + c.whyIsolated(v)}
	case reason != "":
		return Verdict{Down, reason, message}
	case c.Halted():
		return Verdict{Down, ReasonHalted, "the chain is halted"}
	case c.Joined(v.Identity.Address):
		return Verdict{Degraded, ReasonJoining, "the validator has just joined the consensus set"}
	}
	reason, message = c.silence(v)
	return Verdict{Down, reason, message}
}

// whyInactive returns why a validator takes no part in consensus. The reason is empty for an active member.
func whyInactive(v Validator) (Reason, string) {
	switch s := v.Record.Status; {
	case s == chain.Moved:
		return ReasonElsewhere, "the validator's key was handed over to another network"
	case s == chain.Tombstoned:
		return ReasonTombstoned, "the validator's key double-signed and can never be used again"
	case v.Member != nil: // the set follows the stake record two blocks later
		return "", ""
	case s == chain.Jailed:
		return ReasonJailed, "the validator is jailed"
	case v.Record.Stakeless:
		return ReasonOutsideActiveSet, "the chain's authority or provider chain has not put the validator's key into the consensus set"
	case v.Excluded:
		return ReasonOutsideActiveSet, "the validator is bonded, but the consensus set has fewer places than x/staking has bonded validators"
	case s == chain.Waiting, s == chain.Bonded:
		return ReasonOutsideActiveSet, "the validator is staked but not in the active set"
	}
	return ReasonNotStaked, "the validator has no stake"
}

// silence returns why a member with a ready pod does not sign, based on its node's status.
func (c *Census) silence(v Validator) (Reason, string) {
	for _, rule := range Rules {
		if rule.InNode == nil {
			continue
		}
		if message := rule.InNode(c, v); message != "" {
			return rule.Reason, message
		}
	}
	return ReasonSilent, podIsReady
}

// PodProblem returns what is wrong with a validator's pod. The reason is empty for a ready pod.
func PodProblem(p *corev1.Pod, now time.Time) (Reason, string) {
	if p == nil {
		return ReasonPodMissing, "the validator has no pod"
	}
	for _, rule := range Rules {
		if rule.InPod == nil {
			continue
		}
		if message := rule.InPod(p, now); message != "" {
			return rule.Reason, message
		}
	}
	return "", ""
}

// PodAdvice is the safe next step for a pod that may still run on an unreachable Kubernetes node;
// empty for any other pod.
func PodAdvice(p *corev1.Pod, now time.Time) remedy.Advice {
	if reason, _ := PodProblem(p, now); reason == ReasonNodeLost || reason == ReasonPodOverdue {
		return workload.LostNodeAdvice(p)
	}
	return remedy.None
}

// ChainHealth is the verdict on the chain.
func (c *Census) ChainHealth() Verdict {
	switch {
	case c.Halted():
		return Verdict{
			Down,
			ReasonHalted,
			fmt.Sprintf("the chain is halted at height %d, whose block time is %s%s", c.Height, c.BlockTime.UTC().Format(time.RFC3339), c.haltCaveat()),
		}
	case c.Power.Live < c.Power.Total:
		return Verdict{Degraded, ReasonMembersSilent, c.Power.String()}
	case c.Progress == AwaitingTx:
		return Verdict{Healthy, ReasonIdle, "the chain is idle until it receives a transaction"}
	}
	return Verdict{Healthy, ReasonProducing, "the chain is producing blocks"}
}

// Unproven reports whether a member is new in the set, and has not yet signed the number of consecutive blocks
// given by proof.
func (c *Census) Unproven(address string, proof int) bool {
	return c.Joined(address) && c.Streak(address) < proof
}

// Faults returns how many of the signing members with the most power may fail before the chain halts. This
// network's Unproven validators do not count as signing.
func (c *Census) Faults(proof int) int {
	if c.Halted() {
		return 0
	}
	own := map[string]bool{}
	for _, v := range c.Validators {
		own[v.Identity.Address] = true
	}
	power, live := c.Power, []int64{}
	power.Live = 0
	for _, m := range c.Set.Members {
		if c.Alive(m.Address) && (!own[m.Address] || !c.Unproven(m.Address, proof)) {
			power.Live += m.Power
			live = append(live, m.Power)
		}
	}
	return power.Faults(live)
}

// Voting reports whether an outage would make a validator miss blocks that it would otherwise sign. Unlike Alive,
// it includes a validator that has just returned or missed a vote. Use Alive to count a quorum, and Voting to
// protect a validator.
func (c *Census) Voting(v Validator) bool {
	return c.Alive(v.Identity.Address) || c.SignedLately(v.Identity.Address) && workload.Ready(v.Pod)
}
