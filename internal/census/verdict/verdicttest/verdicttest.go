// Package verdicttest builds fake networks and their observed state, for tests of the code that presents a
// verdict.Verdict.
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
	Displaced  Role = "displaced"
	Unstaked   Role = "unstaked"
	Retired    Role = "retired" // tombstoned, and removed on purpose
	HandedOver Role = "handed over"
)

var stakes = map[Role]chain.Status{
	Jailed: chain.Jailed, Tombstoned: chain.Tombstoned, Displaced: chain.Waiting, Unstaked: chain.Unstaked, Retired: chain.Tombstoned, HandedOver: chain.Moved,
}

// InSet reports whether a validator with the role is in the consensus set.
func (r Role) InSet() bool { return stakes[r] == "" }

// Scene describes a fake network.
type Scene struct {
	Roles    []Role
	External int // members that sign every block
	Halted   bool
	// ScalingUp is true while a scale-up runs.
	ScalingUp bool
	// Recorded is true if a reconciliation has recorded the stakes. Otherwise the status has every validator as bonded.
	Recorded bool
}

// Random returns a scene that depends only on the seed.
func Random(seed uint64) Scene {
	random := rand.New(rand.NewPCG(seed, 0))
	s := Scene{
		External:  random.IntN(2) * random.IntN(8),
		Halted:    random.IntN(6) == 0,
		ScalingUp: random.IntN(4) == 0,
		Recorded:  random.IntN(2) == 0,
	}
	others := []Role{Late, Late, Unready, Stopped, Jailed, Tombstoned, Displaced, Unstaked, Retired, HandedOver}
	signing, stopped := s.External, 0
	for o := range 2 + random.IntN(8) {
		role := Signs
		if o > 0 && random.IntN(3) == 0 {
			role = others[random.IntN(len(others))]
		}
		s.Roles = append(s.Roles, role)
		if role == Stopped {
			stopped++
		} else if role.InSet() {
			signing++
		}
	}
	s.Halted = s.Halted || signing <= 2*stopped
	return s
}

const (
	height = 200
	power  = 100
)

// Build returns the scene's network, and a census that was taken at a time.
func (s Scene) Build(now time.Time) (*v1alpha1.ValidatorNetwork, *census.Census) {
	n := s.network()
	c := &census.Census{Height: height, BlockTime: now, Taken: now, Set: chain.Set{Height: height}}
	if s.Halted {
		c.Progress, c.BlockTime = census.Stopped, now.Add(-4*time.Minute)
	}
	set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(len(s.Roles)))}}
	c.Units = &workload.Units{Set: set, Order: roster.OrderOf(n), Each: map[int]workload.Unit{}}
	for o, role := range s.Roles {
		v := census.Validator{Ordinal: o, Identity: chain.Identity{Address: address(o)}, Record: chain.Record{Status: stakes[role]}}
		v.Pod = pod(c.Units.Order.Name(o), role != Stopped && role != Unready)
		if role.InSet() {
			v.Record.Status = chain.Bonded
		}
		c.Validators = append(c.Validators, v)
		c.Units.Each[o] = workload.Unit{Asked: true, Pod: v.Pod}
	}
	for o, role := range s.allRoles() {
		if role.InSet() {
			c.Set.Members = append(c.Set.Members, chain.Member{Address: address(o), Power: power})
		}
	}
	c.SetHistory(s.Commits(c.BlockTime))
	c.Tally()
	return n, c
}

func (s Scene) network() *v1alpha1.ValidatorNetwork {
	n := &v1alpha1.ValidatorNetwork{ObjectMeta: metav1.ObjectMeta{Name: "demo", Namespace: "chain"}}
	n.Spec.Workload.StatefulSet, n.Spec.Chain.ChainID, n.Spec.Chain.Adapter = "validator", "demo-1", "cosmos"
	n.Spec.Safety.SignedBlocks, n.Spec.Safety.MinValidators = 5, 1
	for o, role := range s.Roles {
		name := fmt.Sprintf("validator-%d", o)
		e := v1alpha1.RosterEntry{
			Ordinal:      int32(o),
			Address:      address(o),
			State:        v1alpha1.BondBonded,
			Power:        power,
			JoinedHeight: 1,
			Signing:      true,
		}
		changedByRun := role == Retired || role == HandedOver || role == Unstaked
		if !role.InSet() && (s.Recorded || changedByRun) {
			e.State, e.Power, e.LeftHeight, e.Signing = v1alpha1.BondState(stakes[role]), 0, 2, false
		}
		n.Status.Roster = append(n.Status.Roster, e)
		if role == Retired {
			n.Spec.Retired = append(n.Spec.Retired, name)
		} else {
			n.Status.Members = append(n.Status.Members, name)
		}
	}
	count := int32(len(n.Status.Members))
	n.Spec.Wanted, n.Status.Wanted, n.Status.Validators, n.Status.Height = count, count, count, 100
	n.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonAllSigning, Message: "as recorded"}}
	if s.ScalingUp {
		n.Status.LastOperation = &v1alpha1.Operation{Type: operation.ScaleUp, Validators: count, Phase: v1alpha1.OperationRunning}
	}
	return n
}

func (s Scene) allRoles() []Role {
	return slices.Concat(s.Roles, slices.Repeat([]Role{Signs}, s.External))
}

// Commits returns the history of the scene's chain, whose last block has a time.
func (s Scene) Commits(last time.Time) (all []chain.Commit) {
	roles := s.allRoles()
	for age := census.HistoryWindow; age > 0; age-- {
		k := chain.Commit{Height: int64(height - age), Time: last.Add(-time.Duration(age) * time.Second), Votes: map[string]chain.Vote{}}
		for o, role := range roles {
			// The gaps are so far apart that the last ten commits alone do not show that they are usual.
			late := role == Late && (age+o)%6 < 2
			switch {
			case !role.InSet():
			case late, role == Stopped && age <= 2*census.MaxSilence:
				k.Votes[address(o)] = chain.Absent
			default:
				k.Votes[address(o)] = chain.ForBlock
			}
		}
		all = append(all, k)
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
