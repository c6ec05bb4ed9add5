// Package verdicttest builds fake networks, each with a census (the observed state of its pods and chain). It is for
// tests of the code that presents a verdict.Verdict, the evaluated health of a network.
package verdicttest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Role is what a fake validator does.
type Role string

// The roles.
const (
	Signing    Role = "signs"       // signs every block
	VotesLate  Role = "late"        // signs, but the commits lack a third of its votes
	Unready    Role = "unready"     // signs from a pod that is not ready
	Stopped    Role = "stopped"     // in the consensus set, but its pod is down
	Jailed     Role = "jailed"      // jailed, and so outside the consensus set
	Tombstoned Role = "tombstoned"  // has double-signed, and is still a desired validator
	Displaced  Role = "displaced"   // staked, but outside the active set
	Unstaked   Role = "unstaked"    // has no stake
	Retired    Role = "retired"     // tombstoned, and removed on purpose
	HandedOver Role = "handed over" // its key has moved to another ValidatorNetwork on the same chain
)

var stakingStatusByRole = map[Role]chain.Status{
	Jailed: chain.Jailed, Tombstoned: chain.Tombstoned, Displaced: chain.Waiting,
	Unstaked: chain.Unstaked, Retired: chain.Tombstoned, HandedOver: chain.Moved,
}

// InSet reports whether a validator with the role is in the consensus set.
func (r Role) InSet() bool { return stakingStatusByRole[r] == "" }

// Scenario describes a fake network.
type Scenario struct {
	Roles         []Role
	ExternalCount int // the number of unmanaged validators, which sign every block
	Halted        bool
	// ScalingUp is true while a scale-up runs.
	ScalingUp bool
	// StakesRecorded is true if the ValidatorNetwork's status has the current staking states. Otherwise the status is
	// outdated: it still lists a jailed, tombstoned or displaced validator as bonded. The roles that result from a
	// Rollcall operation (Retired, HandedOver and Unstaked) are always recorded.
	StakesRecorded bool
}

// RandomScenario returns a scenario that depends only on the seed.
func RandomScenario(seed uint64) Scenario {
	random := rand.New(rand.NewPCG(seed, 0))
	scenario := Scenario{
		ExternalCount:  random.IntN(2) * random.IntN(8),
		Halted:         random.IntN(6) == 0,
		ScalingUp:      random.IntN(4) == 0,
		StakesRecorded: random.IntN(2) == 0,
	}
	unusualRoles := []Role{VotesLate, VotesLate, Unready, Stopped, Jailed, Tombstoned, Displaced, Unstaked, Retired, HandedOver}
	signing, stopped := scenario.ExternalCount, 0
	for ordinal := range 2 + random.IntN(8) {
		role := Signing
		if ordinal > 0 && random.IntN(3) == 0 {
			role = unusualRoles[random.IntN(len(unusualRoles))]
		}
		scenario.Roles = append(scenario.Roles, role)
		if role == Stopped {
			stopped++
		} else if role.InSet() {
			signing++
		}
	}
	// A chain halts unless more than two thirds of its voting power signs. All validators have the same power.
	scenario.Halted = scenario.Halted || signing <= 2*stopped
	return scenario
}

const (
	height = 200 // the height of the fake chain
	power  = 100 // the voting power of each validator
)

// Build returns the scenario's network, and a census that was taken at now.
func (s Scenario) Build(now time.Time) (*v1alpha1.ValidatorNetwork, *census.Census) {
	vnet := s.network()
	observed := &census.Census{Height: height, BlockTime: now, TakenAt: now, ConsensusSet: chain.Set{Height: height}}
	if s.Halted {
		observed.Progress, observed.BlockTime = census.ChainHalted, now.Add(-4*time.Minute)
	}
	statefulSet := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(len(s.Roles)))}}
	observed.NodeStates = &workload.NodeStates{SharedStatefulSet: statefulSet, Layout: roster.LayoutOf(vnet), ByOrdinal: map[int]workload.NodeState{}}
	for ordinal, role := range s.Roles {
		v := census.Validator{Ordinal: ordinal, Identity: chain.Identity{Address: address(ordinal)},
			StakingRecord: chain.StakingRecord{Status: stakingStatusByRole[role]}}
		v.Pod = pod(observed.NodeStates.Layout.Name(ordinal), role != Stopped && role != Unready)
		if role.InSet() {
			v.StakingRecord.Status = chain.Bonded
		}
		observed.Validators = append(observed.Validators, v)
		observed.NodeStates.ByOrdinal[ordinal] = workload.NodeState{ExpectsPod: true, Pod: v.Pod}
	}
	for ordinal, role := range s.allRoles() {
		if role.InSet() {
			observed.ConsensusSet.Members = append(observed.ConsensusSet.Members, chain.SetMember{Address: address(ordinal), Power: power})
		}
	}
	observed.SetHistory(s.Commits(observed.BlockTime))
	observed.ComputeTotals()
	return vnet, observed
}

func (s Scenario) network() *v1alpha1.ValidatorNetwork {
	vnet := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "chain"}}
	vnet.Spec.Workload.StatefulSet, vnet.Spec.Chain.ChainID, vnet.Spec.Chain.Adapter = "validator", "demo-1", "cosmos"
	vnet.Spec.Safety.SignedBlocks, vnet.Spec.Safety.MinValidators = 5, 1
	for ordinal, role := range s.Roles {
		name := fmt.Sprintf("validator-%d", ordinal)
		e := v1alpha1.RosterEntry{
			Ordinal:      int32(ordinal),
			Address:      address(ordinal),
			State:        v1alpha1.BondBonded,
			Power:        power,
			JoinedHeight: 1,
			Signing:      true,
		}
		changedByOperation := role == Retired || role == HandedOver || role == Unstaked
		if !role.InSet() && (s.StakesRecorded || changedByOperation) {
			e.State, e.Power, e.LeftHeight, e.Signing = v1alpha1.BondState(stakingStatusByRole[role]), 0, 2, false
		}
		vnet.Status.Roster = append(vnet.Status.Roster, e)
		if role == Retired {
			vnet.Spec.Retired = append(vnet.Spec.Retired, name)
		} else {
			vnet.Status.Members = append(vnet.Status.Members, name)
		}
	}
	count := int32(len(vnet.Status.Members))
	vnet.Spec.Wanted, vnet.Status.Wanted, vnet.Status.Validators, vnet.Status.Height = count, count, count, 100
	vnet.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue,
		Reason: v1alpha1.ReasonAllSigning, Message: "as recorded"}}
	if s.ScalingUp {
		vnet.Status.LastOperation = &v1alpha1.Operation{Type: operation.ScaleUp, Validators: count, Phase: v1alpha1.OperationRunning}
	}
	return vnet
}

func (s Scenario) allRoles() []Role {
	return slices.Concat(s.Roles, slices.Repeat([]Role{Signing}, s.ExternalCount))
}

// Commits returns the recent commits of the scenario's chain, one per second before lastBlockTime.
func (s Scenario) Commits(lastBlockTime time.Time) (all []chain.Commit) {
	roles := s.allRoles()
	for age := census.HistoryWindow; age > 0; age-- {
		commit := chain.Commit{Height: int64(height - age), Time: lastBlockTime.Add(-time.Duration(age) * time.Second), Votes: map[string]chain.Vote{}}
		for ordinal, role := range roles {
			// A late validator misses two of every six commits. The last ten commits contain too few of these gaps to
			// show that they are normal for this validator. The code under test must therefore look at the longer
			// history.
			late := role == VotesLate && (age+ordinal)%6 < 2
			switch {
			case !role.InSet():
			case late, role == Stopped && age <= 2*census.MaxMissedCommits:
				commit.Votes[address(ordinal)] = chain.VoteAbsent
			default:
				commit.Votes[address(ordinal)] = chain.VoteForBlock
			}
		}
		all = append(all, commit)
	}
	return all
}

func address(ordinal int) string { return fmt.Sprintf("ADDRESS%d", ordinal) }

func pod(name string, ready bool) *corev1.Pod {
	condition := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse}
	if ready {
		condition.Status = corev1.ConditionTrue
	}
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.PodStatus{Conditions: []corev1.PodCondition{condition}}}
}
