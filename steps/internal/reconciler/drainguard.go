package reconciler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
)

// This file implements the drain guard, which keeps Kubernetes node drains from halting the chain. It closes the
// validators' PodDisruptionBudgets, so that they allow no eviction, whenever the chain cannot spare a validator or a node would not return. It
// opens them again afterwards.

// GuardedClusters returns the network's Kubernetes clusters whose PodDisruptionBudgets the drain guard manages. It
// returns none if the validators run in the cluster of this process. n may be nil.
func GuardedClusters(n *v1alpha1.ValidatorNetwork) (clusters []pdb.Cluster) {
	if n == nil || n.Spec.Clusters == nil {
		return nil
	}
	layout := roster.LayoutOf(n)
	if !layout.IsMultiCluster() {
		return nil
	}
	nodesByCluster := layout.GroupByCluster(slices.DeleteFunc(slices.Clone(layout.NamedNodes()), layout.ToleratesUnreachableCluster))
	for _, name := range slices.Sorted(slices.Values(n.Spec.Clusters.Names)) {
		hasSharedStatefulSet := !layout.HasNamedValidators() && layout.Cluster(0) == name
		clusters = append(clusters, pdb.Cluster{Name: name, HasNoValidators: !hasSharedStatefulSet && len(nodesByCluster[name]) == 0})
	}
	return clusters
}

// updateDrainGuard updates the network's PodDisruptionBudgets, so that node drains are blocked while the eviction of a validator is
// unsafe. runInProgress is true if a run is changing the network, or is about to.
func (o *Outcome) updateDrainGuard(ctx context.Context, s *step.Session, runInProgress bool) {
	if s.Network == nil {
		return
	}
	drainGuard := pdb.Guard{Clients: s.Clients, Network: s.Network, Clusters: GuardedClusters(s.Network), Log: s.Log, Now: s.Now}
	switch {
	case runInProgress || o.Ending == RunInProgress:
		o.Waits, o.Unguarded = drainGuard.Close(ctx, "a run is in progress")
	case o.snapshot == nil:
		o.Waits, o.Unguarded = drainGuard.Close(ctx, "no node reports which validators sign")
	default:
		s.ReadMesh(ctx, o.snapshot)
		states := o.snapshot.NodeStates
		drainGuard.HasAllPods = !slices.ContainsFunc(states.ExpectedNodes(), func(node int) bool {
			return !workload.IsReady(states.ByOrdinal[node].Pod) && !states.Layout.IsRetired(node)
		})
		o.Waits, o.Unguarded = drainGuard.Open(ctx, func(ctx context.Context, isOpening bool) pdb.SafetyCheck {
			// o.snapshot may be seconds old, so the pods are listed again.
			latest, err := s.Workload.List(ctx)
			if err != nil {
				return func(...pdb.Budget) diag.Finding {
					return diag.Finding{Message: "the validators' pods cannot be listed"}
				}
			}
			s.RestartChecker(latest).Cache.Forget()
			pods := evictions{s, latest, o.memo, !isOpening, plan.ConnectingFollowers(o.snapshot), map[int]error{}}
			return func(open ...pdb.Budget) diag.Finding {
				blocker := plan.DrainBlocker(s.Network, o.snapshot, latest, open...)
				for i := 0; i < len(open) && blocker.Message == ""; i++ {
					blocker = pods.firstRefusal(ctx, plan.CoveredNodes(open[i], o.snapshot, latest))
				}
				return blocker
			}
		})
	}
}

// evictions asks package precondition whether the nodes would return after an eviction.
type evictions struct {
	session    *step.Session
	states     *workload.NodeStates
	memo       *Memo
	mayReuse   bool
	connecting roster.Ordinals // the followers that validators need
	results    map[int]error   // by ordinal
}

// concurrentEvictionChecks is how many nodes are checked at once.
const concurrentEvictionChecks = 16

// firstRefusal returns why one of the nodes must keep its pod; the zero value if none must.
func (e evictions) firstRefusal(ctx context.Context, nodes []census.Validator) diag.Finding {
	for chunk := range slices.Chunk(nodes, concurrentEvictionChecks) {
		errs := concurrent.Map(chunk, len(chunk), func(node census.Validator) error {
			if err, isKnown := e.results[node.Ordinal]; isKnown {
				return err
			}
			return e.check(ctx, node)
		})
		for i, node := range chunk {
			e.results[node.Ordinal] = errs[i]
		}
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			return describeRefusal(e.states.Layout.DisplayName(chunk[i].Ordinal), errs[i])
		}
	}
	return diag.Finding{}
}

func (e evictions) check(ctx context.Context, node census.Validator) error {
	s, state := e.session, e.states.ByOrdinal[node.Ordinal]
	subject := precondition.Subject{
		Session: s, Ordinal: node.Ordinal, Purpose: precondition.SpareEviction, Action: precondition.Replace, NodeStates: e.states, Revision: state.NextPodRevision,
	}
	if node.SetEntry != nil || node.StakingRecord.Status.IsEligible() && !node.HasMovedKey() || e.connecting.Has(node.Ordinal) {
		subject.Purpose = precondition.Eviction
	}
	// No event reports the change of a Secret, so a result is not reused while a key is known to be at risk.
	isKeyAtRisk := node.KeyMismatch != "" || network.KeyReturned(s.Network) != "" || plan.IsAwaitingKey(s.Network, node.Ordinal)
	key := fmt.Sprintln(state.Pod.UID, subject.Purpose, state.NextPodRevision, state.HasUnobservedChange, state.RestartBlocker != nil,
		restartcheck.IsDataLossAccepted(s.Network, e.states.Layout.Name(node.Ordinal)), s.Network.Status.Token)
	return e.memo.run(key, s.Now(), e.mayReuse && !isKeyAtRisk, func() ([]workload.Reference, error) {
		err := precondition.CheckAll(ctx, subject)
		needs, _ := s.RestartChecker(e.states).NeedsOf(ctx, node.Ordinal, state.NextPodRevision) // the checks have reported its error
		return slices.Concat(needs.Objects, needs.PeerServices), err
	})
}

// describeRefusal turns the error of a node's checks into the reason for a closed budget.
func describeRefusal(name string, err error) diag.Finding {
	if refusal, isCheck := errors.AsType[*restartcheck.RefusalError](err); isCheck {
		finding := refusal.Finding
		finding.Message, finding.Subjects = name+" must keep its pod: "+finding.Message, nil
		return finding.WithAdvice(finding.Advice.MapCommands(withoutRepetition))
	}
	if !fault.HasCode(err, fault.Refused) {
		return diag.Finding{Message: "whether " + name + " would return after an eviction cannot be checked"}
	}
	report := fault.Describe(err)
	return diag.Finding{Check: diag.StakedKeys, Message: strings.TrimSuffix(report.Summary+": "+report.Cause, ": "), Advice: report.Advice().MapCommands(withoutRepetition)}
}

// withoutRepetition rewords the advice of a run for a drain, which retries by itself.
func withoutRepetition(command remedy.Command) remedy.Advice {
	if command.Type == remedy.TypeRepeat {
		return remedy.Text("the drain continues")
	}
	return command.Advice()
}
