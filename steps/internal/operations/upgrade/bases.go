package upgrade

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Phase is the stage that an upgrade or a recovery has reached.
type Phase int

// The phases.
const (
	beforeHalt Phase = iota // the chain has not halted yet
	AtHalt                  // the chain has halted, and no pod was replaced yet
	afterStart              // the upgrade is recorded in status.upgrades
)

// Bases finds the pending pod templates that an upgrade or a recovery must not deploy, because they are untested. It
// maps the revision of each to its base: the last working revision, which gets the new image instead. The result is
// for rollout.Deployment.Bases. With a fault.Config, the result is valid, but lacks the unreadable templates.
func Bases(
	ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals, image string, phase Phase,
) (_ map[string]string, unreadable error) {
	facts, bases, seen := rollout.Of(s.Network, u), map[string]string{}, map[string]bool{}
	haltTime := sync.OnceValue(func() time.Time { return haltedAt(ctx, s, u).Truncate(time.Second) })
	for _, o := range ordinals {
		template, base := u.Each[o].Template, facts.Withheld(o, image)
		if base == "" || seen[template] {
			continue
		}
		if phase == afterStart && !facts.Rejected(o) { // an edit after the start is the user's fix
			continue
		}
		seen[template] = true
		if phase == AtHalt && panicsAlike(ctx, s, u, template, base) {
			continue
		}
		written, errWritten := workload.RevisionCreated(ctx, s.ClientsOf(o), template)
		deployed, errDeployed := workload.RevisionCreated(ctx, s.ClientsOf(o), base)
		gone, err := false, cmp.Or(errWritten, errDeployed)
		if apierrors.IsNotFound(errDeployed) && phase != beforeHalt { // Kubernetes has pruned the revision
			gone, err = true, errWritten
		} else if err == nil && phase != beforeHalt {
			gone, err = cannotStart(ctx, s, u, o, base)
		}
		switch {
		case fault.Is(err, fault.Config):
			unreadable = err
		case err != nil:
			return nil, err
		case gone:
			s.Warn(remedy.New("the pending pod template of %s is deployed, because the proven revision, or an object that it needs, is gone",
				u.Order.Workload(o)))
		// Two kinds of template are deployed: a fix that was written during the halt, and a return to an earlier
		// revision, such as the removal of a halt height. A rejected template is never deployed.
		case facts.Rejected(o), !written.Before(deployed) && (phase == beforeHalt || written.Before(haltTime())):
			bases[template] = base
		}
	}
	return bases, unreadable
}

// panicsAlike reports whether a node with an irreversible revision has exited with a panic that a node with the
// previous revision has logged too. The revision is then not the cause. The other node stays ready until it
// restarts, so only its log shows the panic.
func panicsAlike(ctx context.Context, s *step.Session, u *workload.Units, revision, previous string) bool {
	var cause string
	for _, o := range u.AskedNodes() {
		if exit := workload.LastExit(u.Each[o].Pod); exit != nil && u.Each[o].Revision == revision {
			cause = cmp.Or(cause, nodelog.PanicValue(exit.Message))
		}
	}
	return cause != "" && network.Irreversible(s.Network, revision) && slices.ContainsFunc(u.AskedNodes(), func(o int) bool {
		if u.Each[o].Revision != previous {
			return false
		}
		log, err := workload.LogTail(ctx, s.Clients, u.Each[o].Pod)
		return err == nil && nodelog.ConsensusFailed(log) && strings.Contains(log, cause)
	})
}

// DescribeReverted returns a warning for each pending template in bases, which is the result of Bases.
func DescribeReverted(u *workload.Units, bases map[string]string, image string) (all []remedy.Advice) {
	left := maps.Clone(bases)
	for _, o := range u.AskedNodes() {
		if template := u.Each[o].Template; left[template] != "" {
			delete(left, template)
			all = append(all, remedy.Text(rollout.Reverted(u, o, image)))
		}
	}
	return all
}

// haltedAt estimates when the chain halted. It is the time of the last block that a node reports, or the time when a
// third of the voting power had failed, whichever is later. The second matters if the nodes that still respond are
// lagging.
func haltedAt(ctx context.Context, s *step.Session, u *workload.Units) (at time.Time) {
	pods, now := u.Pods(), s.Now()
	if len(pods) == 0 {
		return now
	}
	all := roster.Ordinals(slices.Sorted(maps.Keys(pods)))
	nodes, _ := s.Nodes(ctx, all)
	unresponsive := all.Without(slices.Sorted(maps.Keys(nodes)))
	if len(nodes) > 0 {
		// A block's time is that of the votes for its predecessor.
		o := slices.MaxFunc(slices.Sorted(maps.Keys(nodes)), func(a, b int) int { return nodes[a].BlockTime.Compare(nodes[b].BlockTime) })
		at = nodes[o].BlockTime.Add(chain.Interval(ctx, s.Adapter, census.Endpoint(s.Network, o), nodes[o].Height))
		// A pod that was replaced during the halt no longer shows when its node failed.
		if !plan.HoldAThird(s.Network, unresponsive, all) || chainNeeds(ctx, s, nodes, o) {
			return at
		}
	}
	slices.SortFunc(unresponsive, func(a, b int) int { return unreadySince(pods[a], now).Compare(unreadySince(pods[b], now)) })
	var failed roster.Ordinals
	for _, o := range unresponsive {
		failed = failed.And(roster.Ordinals{o})
		if plan.HoldAThird(s.Network, failed, all) {
			return slices.MaxFunc([]time.Time{at, unreadySince(pods[o], now)}, time.Time.Compare)
		}
	}
	return at
}

// chainNeeds reports whether the chain has no quorum without these nodes. It reads the consensus set from the node
// source.
func chainNeeds(ctx context.Context, s *step.Session, nodes map[int]chain.Node, source int) bool {
	set, err := s.Adapter.Set(ctx, census.Endpoint(s.Network, source), nodes[source].Height)
	rest := quorum.Power{Total: set.Power(), Live: set.Power()}
	for _, e := range s.Network.Status.Roster {
		if n, responds := nodes[int(e.Ordinal)]; responds && !n.CatchingUp && plan.InSet(e) {
			m, _ := set.Find(e.Address)
			rest.Live -= m.Power
		}
	}
	return err == nil && !rest.OK()
}

// unreadySince returns when a pod became unready; now for a pod that still counts as ready.
func unreadySince(pod *corev1.Pod, now time.Time) time.Time {
	if c := workload.Readiness(pod); c.Status == corev1.ConditionFalse || c.Status == corev1.ConditionUnknown {
		return c.LastTransitionTime.Time
	}
	return now
}
