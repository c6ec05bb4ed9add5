package drift_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// scene is a network and its facts.
type scene struct {
	n *v1alpha1.ValidatorNetwork
	c *census.Census
	o drift.Options
}

const power = 100

// settled is a network of n validators that an operation left as it should be.
func settled(n int) *scene {
	replicas := int32(n)
	s := &scene{
		n: &v1alpha1.ValidatorNetwork{
			TypeMeta: metav1.TypeMeta{Kind: "ValidatorNetwork"}, ObjectMeta: metav1.ObjectMeta{Name: "demo", Generation: 1},
			Spec: v1alpha1.ValidatorNetworkSpec{
				Validators: replicas, Workload: v1alpha1.WorkloadSpec{StatefulSet: "validator"},
				Safety: v1alpha1.SafetySpec{MinValidators: 4, MaxValidators: 16}, Drift: v1alpha1.DriftSpec{Policy: v1alpha1.DriftAdopt},
			},
		},
		c: &census.Census{
			Height: 100, BlockTime: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC),
		},
		o: drift.Options{MaxChanges: 4},
	}
	s.c.NodeStates = workload.NodeStatesOf(roster.LayoutOf(s.n), &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{
		Replicas: &replicas, PodManagementPolicy: appsv1.ParallelPodManagement,
		UpdateStrategy: appsv1.StatefulSetUpdateStrategy{RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1000))}},
	}})
	for h := range int64(census.CommitWindow) {
		s.c.Commits = append(s.c.Commits, chain.Commit{Height: 90 + h, Votes: map[string]chain.Vote{}})
	}
	for o := range n {
		s.pod(o).bonded(o)
	}
	s.ended("scale-up", n, v1alpha1.OperationSucceeded)
	s.c.NodeStates.Layout = roster.LayoutOf(s.n)
	return s
}

func (s *scene) ended(op string, n int, p v1alpha1.OperationPhase) *scene {
	if last := s.n.Status.LastOperation; last != nil {
		s.n.Status.History = append([]v1alpha1.Operation{*last}, s.n.Status.History...)
	}
	s.n.Status.LastOperation = &v1alpha1.Operation{
		Type: op, Validators: int32(n), Phase: p, Step: "stake", User: "ada", Run: v1alpha1.RunReference{Kind: "Workflow", Name: op + "-x"},
	}
	return s
}

// scaledBy lets the last operation have scaled the StatefulSet, with a token.
func (s *scene) scaledBy(token int64) *scene {
	s.n.Status.LastOperation.Token = token
	s.c.NodeStates.SharedStatefulSet.Annotations = map[string]string{"rollcall.dev/token": fmt.Sprint(token)}
	return s
}

func address(o int) string { return fmt.Sprintf("ADDR%d", o) }

// pod is a running full node.
func (s *scene) pod(o int) *scene {
	s.c.Validators = append(s.c.Validators, census.Validator{
		Ordinal: o, Identity: chain.Identity{Address: address(o)}, StakingRecord: chain.StakingRecord{Status: chain.Unstaked},
		Pod: &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}},
	})
	return s
}

func (s *scene) bonded(o int) *scene {
	v := s.c.Get(o)
	v.StakingRecord.Status, v.SetEntry = chain.Bonded, &chain.SetMember{Address: address(o), Power: power}
	*network.EnsureRosterEntry(s.n, o) = v1alpha1.RosterEntry{Ordinal: int32(o), Address: address(o), JoinedHeight: 1, State: "Bonded"}
	return s.member(address(o))
}

func (s *scene) member(a string) *scene {
	s.c.ConsensusSet.Members = append(s.c.ConsensusSet.Members, chain.SetMember{Address: a, Power: power})
	for _, k := range s.c.Commits {
		k.Votes[a] = chain.VoteForBlock
	}
	s.c.Power.Total += power
	s.c.Power.Live += power
	return s
}

// out takes a validator out of the consensus set.
func (s *scene) out(o int, status chain.Status) *scene {
	v := s.c.Get(o)
	v.SetEntry, v.StakingRecord.Status = nil, status
	for _, k := range s.c.Commits {
		delete(k.Votes, address(o))
	}
	return s
}

func (s *scene) replicas(n int) *scene {
	*s.c.NodeStates.SharedStatefulSet.Spec.Replicas = int32(n)
	s.c.NodeStates = workload.NodeStatesOf(roster.LayoutOf(s.n), s.c.NodeStates.SharedStatefulSet)
	for i := range s.c.Validators {
		if s.c.Validators[i].Ordinal >= n {
			s.c.Validators[i].Pod = nil
		}
	}
	return s
}

// retired lets a run have taken out a validator for good.
func (s *scene) retired(o int) *scene {
	left := int32(len(s.c.Validators) - 1)
	s.n.Spec.Retired, s.n.Spec.Wanted, s.n.Spec.Validators, s.n.Status.Wanted = []string{fmt.Sprintf("validator-%d", o)}, left, left, left
	s.ended("remove", int(left), v1alpha1.OperationSucceeded)
	s.c.NodeStates = workload.NodeStatesOf(roster.LayoutOf(s.n), s.c.NodeStates.SharedStatefulSet)
	return s
}

// old lets a validator's pod lack the template of a parked StatefulSet.
func (s *scene) old(o int) *scene {
	s.c.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, IsOutdated: true, IsRolloutPaused: true, TemplateRevision: "new"}
	return s
}

// waits is old for the first n validators.
func (s *scene) waits(n int) *scene {
	for o := range n {
		s.old(o)
	}
	return s
}

func (s *scene) rolls() *scene {
	s.n.Spec.Drift.Roll = true
	return s
}

// failed lets the last run be a roll to the present templates that failed.
func (s *scene) failed(reason string) *scene {
	s.ended("roll", len(s.c.Validators), v1alpha1.OperationFailed)
	r := plan.NewRollingRestart(s.n, s.c, roster.Ordinals{0, 1, 2, 3, 4}, nil, nil)
	s.n.Status.LastOperation.Plan = fmt.Sprintf(`{"rolling":{"ordinals":[0,1,2,3,4],"fresh":true,"template":%q}}`, r.TemplatesHash)
	s.n.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionStalled, Status: metav1.ConditionTrue, Reason: reason}}
	return s
}

const stoppedOnPurpose = `StatefulSet validator gets no further pod, because a user has overridden its guard with the reason "moved"; ` +
	"make sure that no stopped validator's key runs elsewhere, then run kubectl annotate statefulset validator rollcall.dev/break-glass-"

func (s *scene) overridden() *scene {
	set := s.c.NodeStates.SharedStatefulSet
	set.Name, set.Annotations = "validator", map[string]string{v1alpha1.BreakGlassAnnotation: "moved"}
	return s
}

// applied lets Flux set the replicas.
func (s *scene) applied(n int) *scene {
	s.c.NodeStates.SharedStatefulSet.ManagedFields = []metav1.ManagedFieldsEntry{{
		Manager: "kustomize-controller", Operation: metav1.ManagedFieldsOperationApply, FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:replicas":{}}}`),
	}}
	return s.replicas(n)
}

func TestWhatIsFoundAndWhatIsDone(t *testing.T) {
	t.Parallel()
	stuck := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-4"}, Status: corev1.PodStatus{
		Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "no node fits"}},
	}}
	for name, tc := range map[string]struct {
		change func(*scene)
		found  string // kind and subject of each difference
		repair string // operation, number and changes
		held   string
	}{
		"as wanted":               {change: func(*scene) {}},
		"a hand scales up":        {change: func(s *scene) { s.replicas(6).pod(5) }, found: "ReplicasChanged StatefulSet validator; NotStaked validator-5", repair: "scale-up to 6 (1)"},
		"a hand scales down":      {change: func(s *scene) { s.replicas(4) }, found: "ReplicasChanged StatefulSet validator; StakedButGone validator-4", repair: "scale-down to 4 (1)"},
		"below the minimum":       {change: func(s *scene) { s.replicas(2) }, found: "OutOfBounds StatefulSet validator", repair: "scale-up to 5 (3)"},
		"stopped on purpose":      {change: func(s *scene) { s.o.MaxChanges = 99; s.replicas(0) }, found: "OutOfBounds StatefulSet validator", held: "StatefulSet validator has no replica; to start it again, run kubectl rollcall scale 5"},
		"the guard is overridden": {change: func(s *scene) { s.replicas(4).overridden() }, found: "ReplicasChanged StatefulSet validator", held: stoppedOnPurpose},
		"overridden, no quorum":   {change: func(s *scene) { s.replicas(2).overridden() }, found: "ReplicasChanged StatefulSet validator", held: stoppedOnPurpose},
		"overridden earlier":      {change: func(s *scene) { s.overridden() }},
		"above the limit":         {change: func(s *scene) { s.o.MaxChanges = 99; s.replicas(17) }, found: "OutOfBounds StatefulSet validator", repair: "scale-down to 5 (12)"},
		"more than the budget":    {change: func(s *scene) { s.replicas(10) }, found: "ReplicasChanged StatefulSet validator", held: "5 validators would change, which exceeds the budget of 4: run scale-up to 10 manually"},
		"a quorum to restore":     {change: func(s *scene) { s.o.MaxChanges = 1; s.replicas(2) }, found: "OutOfBounds StatefulSet validator", repair: "scale-up to 5 (3)"},
		"a budget of 0":           {change: func(s *scene) { s.o.MaxChanges = 0; s.replicas(2) }, found: "OutOfBounds StatefulSet validator", held: "3 validators would change, which exceeds the budget of 0: run scale-up to 5 manually"},
		"the recorded number":     {change: func(s *scene) { s.n.Spec.Drift.Policy = "restore"; s.replicas(4) }, found: "ReplicasChanged StatefulSet validator", repair: "scale-up to 5 (1)"},
		"a hand after the run":    {change: func(s *scene) { s.ended("scale-up", 6, v1alpha1.OperationFailed).scaledBy(9); s.n.Spec.Validators = 6 }, found: "ReplicasChanged StatefulSet validator", repair: "scale-down to 5 (1)"},
		"an old manifest, fewer":  {change: func(s *scene) { s.n.Status.Wanted = 5; s.applied(4) }, found: "ReplicasChanged StatefulSet validator", repair: "scale-up to 5 (1)"},
		"an old manifest, more":   {change: func(s *scene) { s.n.Status.Wanted = 5; s.applied(6).pod(5) }, found: "ReplicasChanged StatefulSet validator", repair: "scale-down to 5 (1)"},
		"a manifest without it": {change: func(s *scene) {
			s.n.Status.Wanted = 5
			s.applied(4).c.NodeStates.SharedStatefulSet.ManagedFields[0].FieldsV1.SetRawString(`{}`)
		}, found: "ReplicasChanged StatefulSet validator", repair: "scale-up to 5 (1)"},
		"a hand where the number is kept": {change: func(s *scene) {
			s.n.Status.Wanted = 5
			s.applied(6).pod(5).c.NodeStates.SharedStatefulSet.ManagedFields[0].FieldsV1.SetRawString(`{}`)
			s.c.NodeStates.SharedStatefulSet.Annotations = map[string]string{workload.KeepReplicasAnnotation: "3"}
		}, found: "ReplicasChanged StatefulSet validator; NotStaked validator-5", repair: "scale-up to 6 (1)"},
		"the first manifest": {change: func(s *scene) { s.n.Status.LastOperation = nil; s.applied(6).pod(5).bonded(5) }, found: "ReplicasChanged StatefulSet validator", repair: "scale-up to 6 (1)"},
		"the rest has no quorum once a staked validator has entered the set": {change: func(s *scene) {
			s.pod(5).c.Get(5).StakingRecord = chain.StakingRecord{Status: chain.Bonded, Power: power}
			s.replicas(4)
		}, found: "OutOfBounds StatefulSet validator; StakedButGone validator-5", repair: "scale-up to 5 (1)"},
		"the rest has no quorum": {change: func(s *scene) { s.n.Spec.Safety.MinValidators = 3; s.replicas(3) }, found: "OutOfBounds StatefulSet validator", repair: "scale-up to 5 (2)"},
		"policy report":          {change: func(s *scene) { s.n.Spec.Drift.Policy = "report"; s.replicas(4) }, found: "ReplicasChanged StatefulSet validator; StakedButGone validator-4", held: "the drift policy is report"},
		"a wish":                 {change: func(s *scene) { s.n.Spec.Validators = 7 }, found: "WishChanged ValidatorNetwork demo", repair: "scale-up to 7 (2)"},
		"a wish goes before":     {change: func(s *scene) { s.n.Spec.Validators = 6; s.replicas(7) }, found: "WishChanged ValidatorNetwork demo", repair: "scale-down to 6 (1)"},
		"a wish at the start":    {change: func(s *scene) { s.n.Status.LastOperation = nil; s.n.Generation = 2; s.n.Spec.Validators = 6 }, found: "WishChanged ValidatorNetwork demo", repair: "scale-up to 6 (1)"},
		"a hand at the start":    {change: func(s *scene) { s.n.Status.LastOperation = nil; s.replicas(6) }, found: "ReplicasChanged StatefulSet validator", repair: "scale-up to 6 (1)"},
		"unstaked by somebody":   {change: func(s *scene) { s.out(4, chain.Unstaking) }, found: "NotStaked validator-4", repair: "scale-up to 5 (1)"},
		"on its way in":          {change: func(s *scene) { s.out(4, chain.Bonded) }},
		"jailed":                 {change: func(s *scene) { s.out(4, chain.Jailed) }, found: "Jailed validator-4"},
		"jailed, to be unjailed": {change: func(s *scene) { s.n.Spec.Safety.Unjail = true; s.out(4, chain.Jailed) }, found: "Jailed validator-4", repair: "scale-up to 5 (1)"},
		"jailed for a while yet": {change: func(s *scene) {
			s.n.Spec.Safety.Unjail = true
			s.out(4, chain.Jailed).c.Get(4).StakingRecord.JailedUntil = s.c.BlockTime.Add(time.Minute)
		}, found: "Jailed validator-4"},
		"one jailed blocks another's stake": {change: func(s *scene) { s.out(4, chain.Jailed).out(3, chain.Unstaked) }, found: "NotStaked validator-3; Jailed validator-4", held: "validator-4 is jailed"},
		"tombstoned":                        {change: func(s *scene) { s.out(4, chain.Tombstoned) }, found: "Tombstoned validator-4"},
		"outside of the active set":         {change: func(s *scene) { s.out(4, chain.Waiting) }, found: "OutsideActiveSet validator-4"},
		"a stranger":                        {change: func(s *scene) { s.member("X").c.UnmanagedValidators = []chain.SetMember{{Address: "X", Power: power}} }, found: "ForeignValidator X"},
		"a pod is gone":                     {change: func(s *scene) { s.c.Get(4).Pod = nil }, found: "PodMissing validator-4"},
		"a pod is stuck":                    {change: func(s *scene) { s.c.Get(4).Pod = stuck }, found: "PodStuck validator-4"},
		"a new pod is stuck":                {change: func(s *scene) { s.replicas(6).pod(5).c.Get(5).Pod = stuck }, found: "ReplicasChanged StatefulSet validator; PodStuck validator-5; NotStaked validator-5", held: "validator-5 failed to start"},
		"silent": {change: func(s *scene) {
			for _, k := range s.c.Commits {
				k.Votes[address(4)] = chain.VoteAbsent
			}
		}, found: "Silent validator-4"},
		"the state is lost": {change: func(s *scene) { s.n.Status, s.o.Token = v1alpha1.ValidatorNetworkStatus{}, 1; s.replicas(5) }, found: "StateLost ValidatorNetwork demo", repair: "scale-up to 5 (0)"},
		"a run died": {change: func(s *scene) {
			s.ended("scale-down", 5, v1alpha1.OperationRunning).o.DeadRunCause = "Workflow x is gone"
		}, found: "RunDied Workflow scale-down-x", repair: "scale-up to 5 (0)"},
		"a roll died":     {change: func(s *scene) { s.ended("roll", 5, v1alpha1.OperationRunning).o.DeadRunCause = "Workflow x is gone" }, found: "RunDied Workflow roll-x", repair: "resumption of an unfinished roll to 5 (0)"},
		"an upgrade died": {change: func(s *scene) { s.ended("upgrade", 5, v1alpha1.OperationRunning) }, found: "RunDied Workflow upgrade-x", repair: "resumption of an unfinished upgrade to 5 (0)"},
		"a roll died, and its exit handler told": {change: func(s *scene) {
			s.ended("roll", 5, v1alpha1.OperationRunning).n.Status.LastOperation.Run.UID = "x"
			require.True(t, network.MarkRunDied(s.n, "x", s.c.BlockTime))
		}, found: "RunDied Workflow roll-x", repair: "resumption of an unfinished roll to 5 (0)"},
		"a roll that died goes before the number": {change: func(s *scene) { s.ended("roll", 5, v1alpha1.OperationRunning).n.Spec.Validators = 6 },
			found: "WishChanged ValidatorNetwork demo; RunDied Workflow roll-x", repair: "resumption of an unfinished roll to 5 (0)"},
		"a roll that died before a template": {change: func(s *scene) { s.waits(2).rolls().ended("roll", 5, v1alpha1.OperationRunning) },
			found: "RunDied Workflow roll-x; TemplateWaits StatefulSet validator", repair: "resumption of an unfinished roll to 5 (0)"},
		"a roll that died is only told": {change: func(s *scene) { s.ended("roll", 5, v1alpha1.OperationRunning).n.Spec.Drift.Policy = "report" },
			found: "RunDied Workflow roll-x", held: "the drift policy is report"},
		"a roll that failed is left": {change: func(s *scene) {
			s.ended("roll", 5, v1alpha1.OperationFailed).n.Status.LastOperation.Message = "refused"
		}},
		"a failed run resumes":                  {change: func(s *scene) { s.ended("scale-up", 6, v1alpha1.OperationFailed); s.n.Spec.Validators = 6 }, found: "WishChanged ValidatorNetwork demo", repair: "scale-up to 6 (1)"},
		"a failed run that changed nothing":     {change: func(s *scene) { s.ended("scale-up", 6, v1alpha1.OperationFailed) }},
		"one that is retired runs on":           {change: func(s *scene) { s.retired(2).out(2, chain.Unstaked) }},
		"one that is retired is staked still":   {change: func(s *scene) { s.retired(2) }, found: "StakedButGone validator-2", repair: "scale-down to 4 (1)"},
		"a hand scales up beside a retired one": {change: func(s *scene) { s.retired(2).out(2, chain.Unstaked).replicas(6).pod(5) }, found: "ReplicasChanged StatefulSet validator; NotStaked validator-5", repair: "scale-up to 5 (1)"},
		"a template waits":                      {change: func(s *scene) { s.waits(2) }, found: "TemplateWaits StatefulSet validator"},
		"a template to be rolled":               {change: func(s *scene) { s.waits(2).rolls() }, found: "TemplateWaits StatefulSet validator", repair: "roll to 5 (2)"},
		"more of them than the budget":          {change: func(s *scene) { s.waits(5).rolls() }, found: "TemplateWaits StatefulSet validator", repair: "roll to 5 (5)"},
		"a template that Kubernetes brings": {change: func(s *scene) {
			s.n.Annotations = map[string]string{v1alpha1.AutomaticRolloutsAnnotation: "true"}
			s.waits(2).rolls().c.NodeStates.ByOrdinal[0] = workload.NodeState{ExpectsPod: true}
			s.c.NodeStates.ByOrdinal[1] = workload.NodeState{ExpectsPod: true, IsOutdated: true}
		}},
		"a rollout that is not paused": {
			change: func(s *scene) { s.c.NodeStates.ByOrdinal[0] = workload.NodeState{ExpectsPod: true} },
			found:  "RolloutUnpaused StatefulSet validator", repair: "correction of the update strategy to 5 (0)",
		},
		"a template of one that is retired": {change: func(s *scene) { s.retired(2).out(2, chain.Unstaked).old(2) }, found: "TemplateWaits StatefulSet validator"},
		"a template before an upgrade": {change: func(s *scene) { s.waits(5).rolls().o.Upgrades.PlannedName = `upgrade "v2" at height 500` },
			found: "TemplateWaits StatefulSet validator", held: `deferred until after upgrade "v2" at height 500`},
		"a template that is only told": {change: func(s *scene) { s.waits(5).rolls().n.Spec.Drift.Policy = "report" },
			found: "TemplateWaits StatefulSet validator", held: "reported only: spec.drift.roll has no effect under the policy report; set spec.drift.templates to roll"},
		"a template that has failed": {change: func(s *scene) { s.waits(5).rolls().failed("TimedOut") },
			found: "TemplateWaits StatefulSet validator", held: "not repaired: a roll of this template failed; fix the template, or run kubectl rollcall roll --outdated"},
		"a template after a roll that was refused": {change: func(s *scene) { s.waits(5).rolls().failed("Refused") }, found: "TemplateWaits StatefulSet validator", repair: "roll to 5 (5)"},
		"a template that was mended since": {change: func(s *scene) {
			s.waits(5).rolls().failed("TimedOut")
			u := s.c.NodeStates.ByOrdinal[0]
			u.TemplateRevision = "mended"
			s.c.NodeStates.ByOrdinal[0] = u
		}, found: "TemplateWaits StatefulSet validator", repair: "roll to 5 (5)"},
		"a template may mend a pod that is stuck": {change: func(s *scene) { s.waits(5).rolls().out(4, chain.Unstaked).c.Get(4).Pod = stuck },
			found: "PodStuck validator-4; NotStaked validator-4; TemplateWaits StatefulSet validator", repair: "roll to 5 (5)"},
		"the number goes before a template": {change: func(s *scene) { s.waits(5).rolls().n.Spec.Validators = 6 },
			found: "WishChanged ValidatorNetwork demo; TemplateWaits StatefulSet validator", repair: "scale-up to 6 (1)"},
		"left with its stake": {change: func(s *scene) {
			s.n.Spec.Validators = 4
			s.ended("scale-down", 4, v1alpha1.OperationSucceeded).replicas(4)
		}, found: "StakedButGone validator-4", repair: "scale-down to 4 (1)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := settled(5)
			tc.change(s)
			r := drift.Find(s.n, s.c, s.o)
			var found []string
			for _, d := range r.Differences {
				found = append(found, string(d.Reason)+" "+d.Subject())
				require.NotEmpty(t, d.Message)
				require.NotEmpty(t, d.Repair.String())
				require.Contains(t, drift.Kinds, d.Reason)
			}
			require.Equal(t, tc.found, strings.Join(found, "; "))
			repair := ""
			if r.Repair != nil {
				repair = fmt.Sprintf("%s to %d (%d)", r.Repair.Operation, r.Repair.DesiredCount, r.Repair.Changes)
				if r.Repair.IsResumption {
					repair = fmt.Sprintf("%s to %d (%d)", r.Repair, r.Repair.DesiredCount, r.Repair.Changes)
				}
			}
			require.Equal(t, tc.repair, repair, "held: %s", r.BlockedReason.String())
			require.Equal(t, tc.held, r.BlockedReason.String())
			var table strings.Builder
			require.NoError(t, r.Write(&table))
			require.Len(t, strings.Split(strings.TrimSpace(table.String()), "\n"), 1+len(r.Differences))
		})
	}
}

// Whatever the policy, a report of no difference asks for nothing.
func TestNoDifferenceNoRepair(t *testing.T) {
	t.Parallel()
	for _, p := range []v1alpha1.DriftPolicy{v1alpha1.DriftAdopt, v1alpha1.DriftRestore, v1alpha1.DriftReport} {
		s := settled(5)
		s.n.Spec.Drift.Policy = p
		r := drift.Find(s.n, s.c, s.o)
		require.Nil(t, r.Repair)
		require.Equal(t, "no drift: 5 validators are in the desired state at height 100", r.Summary())
		require.Equal(t, "AsWanted", r.Reason())
	}
}

// At the height of an upgrade nobody may be able to tell more than the record does.
func TestAnUpgradeThatDiedIsFinishedWithoutAskingTheChain(t *testing.T) {
	t.Parallel()
	s := settled(5)
	_, ok := drift.FindWithoutChain(s.n, s.o)
	require.False(t, ok, "nobody died")
	s.ended("roll", 5, v1alpha1.OperationRunning)
	_, ok = drift.FindWithoutChain(s.n, s.o)
	require.False(t, ok, "a roll has to wait for the chain")
	s.ended("upgrade", 5, v1alpha1.OperationRunning)
	r, ok := drift.FindWithoutChain(s.n, s.o)
	require.True(t, ok)
	require.Equal(t, &drift.Repair{Operation: "upgrade", DesiredCount: 5, IsResumption: true}, r.Repair)
	require.Len(t, r.Differences, 1)
	s.n.Spec.Drift.Policy = v1alpha1.DriftReport
	_, ok = drift.FindWithoutChain(s.n, s.o)
	require.False(t, ok)
}

func TestValidatorsOfOthersAreToldOnce(t *testing.T) {
	t.Parallel()
	s := settled(5)
	s.c.UnmanagedValidators = []chain.SetMember{{Address: "X", Power: power}}
	look := func() (drifted, news bool) {
		r := drift.Find(s.n, s.c, s.o)
		require.Nil(t, r.Repair)
		drifted = len(r.Differences) > 0
		return drifted, network.SetDrifted(s.n, drifted, r.Reason(), r.Message())
	}
	drifted, news := look()
	require.True(t, drifted && news, "the first look tells")
	drifted, news = look()
	require.True(t, !drifted && news, "the second ends that")
	for range 3 {
		s.c.Power.Total += power
		s.c.UnmanagedValidators = append(s.c.UnmanagedValidators, chain.SetMember{Address: "Y", Power: power})
		drifted, news = look()
		require.False(t, drifted || news, "and then there is nothing to say")
	}
}

func TestTheMaximumItselfIsAdopted(t *testing.T) {
	t.Parallel()
	s := settled(5)
	s.n.Spec.Safety.MaxValidators = 6
	s.replicas(6).pod(5)
	require.Equal(t, 6, drift.Find(s.n, s.c, s.o).TargetCount)
}

func TestARepairWaitsForAnOfflineSignatureOnceThePodsRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		offline  bool
		replicas int
		waits    bool
	}{
		"the pod runs":      {offline: true, replicas: 5, waits: true},
		"the pod is to run": {offline: true, replicas: 4},
		"online keys":       {replicas: 5},
	} {
		s := settled(5).out(4, chain.Unstaked).replicas(c.replicas)
		s.n.Spec.Keys.Offline, s.n.Spec.Drift.Policy = c.offline, v1alpha1.DriftRestore
		*network.EnsureRosterEntry(s.n, 4) = v1alpha1.RosterEntry{Ordinal: 4, Address: address(4), Prepared: &v1alpha1.PreparedTx{}}
		r := drift.Find(s.n, s.c, s.o)
		require.Equal(t, c.waits, strings.Contains(r.BlockedReason.String(), "kubectl rollcall tx show validator-4"), name)
		require.Equal(t, c.waits, r.Repair == nil, name)
	}
}

func TestANewNetworkHasLostNoState(t *testing.T) {
	t.Parallel()
	for _, policy := range []v1alpha1.DriftPolicy{v1alpha1.DriftReport, v1alpha1.DriftAdopt, v1alpha1.DriftRestore} {
		s := settled(5)
		s.n.Spec.Drift.Policy, s.n.Status, s.o.Token = policy, v1alpha1.ValidatorNetworkStatus{}, 0
		require.Empty(t, drift.Find(s.n, s.c, s.o).Differences, policy)
		require.True(t, network.CensusChangesStatus(s.n, s.c), "the reconciliation still records the roster")
		s.o.Token = 3
		require.Equal(t, string(drift.StateLost), drift.Find(s.n, s.c, s.o).Reason(), "the lock shows earlier runs")
	}
}

func TestAValidatorOfANewChainGetsTimeToStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		height    int64
		hasSigned bool
		want      string
	}{
		"in the first blocks": {height: 5, want: "AsWanted"},
		"after it has signed": {height: 5, hasSigned: true, want: "Silent"},
		"much later":          {height: 100, want: "Silent"},
	} {
		s := settled(5)
		s.c.Height = c.height
		for _, commit := range s.c.Commits {
			commit.Votes[address(4)] = chain.VoteAbsent
		}
		if c.hasSigned {
			s.n.Status.ProvenRevisions = map[string]string{"validator-4": "first"}
		}
		s.n.Status.LastOperation = nil
		require.Equal(t, c.want, drift.Find(s.n, s.c, s.o).Reason(), name)
	}
}

func TestReplicasAreAdoptedBeforeTheFirstRun(t *testing.T) {
	t.Parallel()
	s := settled(5).replicas(6).pod(5)
	s.n.Status.LastOperation, s.n.Spec.Wanted, s.n.Status.Wanted = nil, 5, 5
	s.n.Generation, s.n.Status.ObservedGeneration = 3, 2 // another field was edited too
	require.Equal(t, 6, drift.Find(s.n, s.c, s.o).TargetCount)
}
