package upgrade

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// UnaskedTemplates returns the running revision to which a recovery or an upgrade adds its image, for one
// validator of each StatefulSet whose pending template it leaves out. A template is part of the remedy if it
// was written during the halt, or returns to an earlier revision, as the removal of a halt height does.
func UnaskedTemplates(ctx context.Context, s *step.Session, u *workload.Units, ordinals roster.Ordinals, image string, halted bool) (map[int]string, error) {
	unasked, seen := map[int]string{}, map[string]bool{}
	var since time.Time
	for _, o := range ordinals {
		template, running := u.Each[o].Template, plan.RunningRevision(s.Network, u, o, image)
		if running == "" || seen[template] {
			continue
		}
		if seen[template] = true; halted && since.IsZero() {
			since = haltedAt(ctx, s, u)
		}
		if gone, err := cannotStart(ctx, s, u, o, running); err != nil {
			return nil, err
		} else if gone && halted {
			s.Log.Warn("the pending pod template of StatefulSet " + u.Order.StatefulSet(o) + " is deployed, because the running revision needs an object that is gone")
			continue
		}
		written, err := workload.RevisionCreated(ctx, s.ClientsOf(o), template)
		if err != nil {
			return nil, err
		}
		deployed, err := workload.RevisionCreated(ctx, s.ClientsOf(o), running)
		if err != nil {
			return nil, err
		}
		// A manifest from before an applied upgrade is an earlier revision, too, but that upgrade may have left it out.
		outdated := slices.ContainsFunc(s.Network.Status.Upgrades, func(r v1alpha1.UpgradeStatus) bool {
			return r.Applied && slices.Contains(r.PreviousRevisions, template)
		})
		if outdated || !written.Before(deployed) && (!halted || written.Before(since.Truncate(time.Second))) {
			unasked[o] = running
		}
	}
	return unasked, nil
}

// haltedAt estimates when the chain halted: at the last block that a node reports, or, if that is later,
// when a third of the power had failed. The nodes that still respond may then be the ones that lag.
func haltedAt(ctx context.Context, s *step.Session, u *workload.Units) (at time.Time) {
	pods, now := u.Pods(), s.Now()
	if len(pods) == 0 {
		return now
	}
	all := roster.Ordinals(slices.Sorted(maps.Keys(pods)))
	nodes, _ := s.Nodes(ctx, all)
	if len(nodes) > 0 {
		// A block's time is that of the votes for its predecessor.
		o := slices.MaxFunc(slices.Sorted(maps.Keys(nodes)), func(a, b int) int { return nodes[a].BlockTime.Compare(nodes[b].BlockTime) })
		at = nodes[o].BlockTime.Add(chain.Interval(ctx, s.Adapter, census.Endpoint(s.Network, o), nodes[o].Height))
	}
	silent := all.Without(slices.Sorted(maps.Keys(nodes)))
	slices.SortFunc(silent, func(a, b int) int { return unreadySince(pods[a], now).Compare(unreadySince(pods[b], now)) })
	var failed roster.Ordinals
	for _, o := range silent {
		if failed = failed.And(roster.Ordinals{o}); plan.HoldAThird(s.Network, failed, all) {
			return slices.MaxFunc([]time.Time{at, unreadySince(pods[o], now)}, time.Time.Compare)
		}
	}
	return at
}

// unreadySince returns when a pod became unready; now for a pod that still counts as ready.
func unreadySince(pod *corev1.Pod, now time.Time) time.Time {
	if c := workload.Readiness(pod); c.Status == corev1.ConditionFalse || c.Status == corev1.ConditionUnknown {
		return c.LastTransitionTime.Time
	}
	return now
}
