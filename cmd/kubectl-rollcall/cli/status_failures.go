package cli

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// podFailure is why a node's pod was not created, or why its container has exited or cannot work.
type podFailure struct {
	Pod     string               `json:"pod"`
	Reason  workload.FailureKind `json:"reason"`
	Message string               `json:"message"`
}

// readFailures explains the first few pods whose nodes do not work.
func (p statusView) readFailures(ctx context.Context, explainer *workload.Explainer) (failures []podFailure) {
	ctx, cancel := context.WithTimeout(ctx, live.Timeout)
	defer cancel()
	var suspects []*corev1.Pod
	var units *workload.Units
	if p.census != nil {
		suspects, units = live.Suspects(p.census), p.census.Units
	} else {
		var err error
		if units, err = workload.NewPartial(explainer.Clients, p.Network).List(ctx); err != nil {
			return nil // notLive has the error
		}
		for _, o := range slices.Sorted(maps.Keys(units.Each)) {
			if pod := units.Each[o].Pod; pod != nil && !workload.Ready(pod) {
				suspects = append(suspects, pod)
			}
		}
	}
	found := explainer.Explain(ctx, suspects, time.Now())
	for _, pod := range suspects {
		if f, ok := found[pod.Name]; ok {
			failures = append(failures, podFailure{f.Pod, f.Kind, f.Text})
		}
	}
	refused := workload.Refusals(ctx, explainer.Clients, units, units.AskedNodes())
	for _, o := range slices.Sorted(maps.Keys(refused)) {
		failures = append(failures, podFailure{refused[o].Pod, refused[o].Kind, refused[o].Text})
	}
	return failures
}

// jailClause returns the text on the jailing or the jail deadline of a node that has a transition (an unfinished
// change, such as a restart). The text is empty if neither applies.
func jailClause(n *v1alpha1.ValidatorNetwork, ordinal int) remedy.Advice {
	entry, deadline := network.Entry(n, ordinal), network.Transition(n, ordinal).JailHeight
	switch {
	case entry == nil && deadline > n.Status.Height: // a node without a stake, such as a sentry, on which validators depend
		return remedy.New("; %s is jailed at height %d unless it signs",
			strings.Join(network.Transition(n, ordinal).Dependents, " or "), deadline)
	case entry == nil:
	case entry.State == v1alpha1.BondTombstoned:
		return remedy.Text("; the validator is tombstoned")
	case entry.State == v1alpha1.BondJailed:
		return remedy.New("; the validator is jailed; when its node is synced, run: %s",
			remedy.Unjail(roster.OrderOf(n).Name(int(entry.Ordinal))))
	case deadline > n.Status.Height:
		return remedy.New("; jailed at height %d unless it signs", deadline)
	case deadline > 0 && !entry.Signing:
		return remedy.New("; its jail deadline at height %d has passed", deadline)
	}
	return remedy.None
}
