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
	Signs      Role = "signs"
	Late       Role = "late"    // signs, but the commits lack a third of its votes
	Unready    Role = "unready" // signs from a pod that is not ready
	Stopped    Role = "stopped"
	Jailed     Role = "jailed"
	Tombstoned Role = "tombstoned"
	Displaced  Role = "displaced" // staked, but outside the active set
	Unstaked   Role = "unstaked"
	Retired    Role = "retired"     // tombstoned, and removed on purpose
	HandedOver Role = "handed over" // its key has moved to another network
)

var stakes = map[Role]chain.Status{
	Jailed: chain.Jailed, Tombstoned: chain.Tombstoned, Displaced: chain.Waiting,
	Unstaked: chain.Unstaked, Retired: chain.Tombstoned, HandedOver: chain.Moved,
}

// InSet reports whether a validator with the role is in the consensus set.
func (r Role) InSet() bool { return stakes[r] == "" }

// Scenario describes a fake network.
type Scene struct {
	Roles    []Role
	External int // the number of unmanaged validators, which sign every block
	Halted   bool
	// ScalingUp is true while a scale-up runs.
	ScalingUp bool
	// StakesRecorded is true if the ValidatorNetwork's status has the current staking states. Otherwise it still
	// lists the validators as bonded, except those that an operation has changed.
	Recorded bool
}

// RandomScenario returns a scenario that depends only on the seed.
func Random(seed uint64) Scene {
	random := rand.New(rand.NewPCG(seed, 0))
	scenario := Scene{
		External:  random.IntN(2) * random.IntN(8),
		Halted:    random.IntN(6) == 0,
		ScalingUp: random.IntN(4) == 0,
		Recorded:  random.IntN(2) == 0,
	}
	unusualRoles := []Role{Late, Late, Unready, Stopped, Jailed, Tombstoned, Displaced, Unstaked, Retired, HandedOver}
	signing, stopped := scenario.External, 0
	for ordinal := range 2 + random.IntN(8) {
		role := Signs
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
	scenario.Halted = scenario.Halted || signing <= 2*stopped
	return scenario
}

const (
	height = 200
	power  = 100
)

// Build returns the scenario's network, and a census that was taken at now.
func (s Scene) Build(now time.Time) (*v1alpha1.ValidatorNetwork, *census.Census) {
	vnet := s.network()
	observed := &census.Census{Height: height, BlockTime: now, Taken: now, Set: chain.Set{Height: height}}
	if s.Halted {
		observed.Progress, observed.BlockTime = census.Stopped, now.Add(-4*time.Minute)
	}
	statefulSet := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(len(s.Roles)))}}
	observed.Units = &workload.Units{Set: statefulSet, Order: roster.OrderOf(vnet), Each: map[int]workload.Unit{}}
	for ordinal, role := range s.Roles {
		v := census.Validator{Ordinal: ordinal, Identity: chain.Identity{Address: address(ordinal)},
			Record: chain.Record{Status: stakes[role]}}
		v.Pod = pod(observed.Units.Order.Name(ordinal), role != Stopped && role != Unready)
		if role.InSet() {
			v.Record.Status = chain.Bonded
		}
		observed.Validators = append(observed.Validators, v)
		observed.Units.Each[ordinal] = workload.Unit{Asked: true, Pod: v.Pod}
	}
	for ordinal, role := range s.allRoles() {
		if role.InSet() {
			observed.Set.Members = append(observed.Set.Members, chain.Member{Address: address(ordinal), Power: power})
		}
	}
	observed.SetHistory(s.Commits(observed.BlockTime))
	observed.Tally()
	return vnet, observed
}

func (s Scene) network() *v1alpha1.ValidatorNetwork {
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
		if !role.InSet() && (s.Recorded || changedByOperation) {
			e.State, e.Power, e.LeftHeight, e.Signing = v1alpha1.BondState(stakes[role]), 0, 2, false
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

func (s Scene) allRoles() []Role {
	return slices.Concat(s.Roles, slices.Repeat([]Role{Signs}, s.External))
}

// Commits returns the recent commits of the scenario's chain, one per second before lastBlockTime.
func (s Scene) Commits(lastBlockTime time.Time) (all []chain.Commit) {
	roles := s.allRoles()
	for age := census.HistoryWindow; age > 0; age-- {
		commit := chain.Commit{Height: int64(height - age), Time: lastBlockTime.Add(-time.Duration(age) * time.Second), Votes: map[string]chain.Vote{}}
		for ordinal, role := range roles {
			// A late validator misses two of every six commits. The last ten commits alone then have too few gaps to
			// show that the misses are normal, so the longer history is needed.
			late := role == Late && (age+ordinal)%6 < 2
			switch {
			case !role.InSet():
			case late, role == Stopped && age <= 2*census.MaxSilence:
				commit.Votes[address(ordinal)] = chain.Absent
			default:
				commit.Votes[address(ordinal)] = chain.ForBlock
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
