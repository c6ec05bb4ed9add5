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
func (p picture) readFailures(ctx context.Context, x *workload.Explainer) (failures []podFailure) {
	ctx, cancel := context.WithTimeout(ctx, live.Timeout)
	defer cancel()
	var suspects []*corev1.Pod
	var units *workload.Units
	if p.census != nil {
		suspects, units = live.Suspects(p.census), p.census.Units
	} else {
		var err error
		if units, err = workload.NewPartial(x.Clients, p.Network).List(ctx); err != nil {
			return nil // notLive has the error
		}
		for _, o := range slices.Sorted(maps.Keys(units.Each)) {
			if pod := units.Each[o].Pod; pod != nil && !workload.Ready(pod) {
				suspects = append(suspects, pod)
			}
		}
	}
	found := x.Explain(ctx, suspects, time.Now())
	for _, pod := range suspects {
		if f, ok := found[pod.Name]; ok {
			failures = append(failures, podFailure{f.Pod, f.Kind, f.Text})
		}
	}
	refused := workload.Refusals(ctx, x.Clients, units, units.AskedNodes())
	for _, o := range slices.Sorted(maps.Keys(refused)) {
		failures = append(failures, podFailure{refused[o].Pod, refused[o].Kind, refused[o].Text})
	}
	return failures
}

// jailing returns the clause on the jailing or the jail deadline of a validator in transition, if any.
func jailing(n *v1alpha1.ValidatorNetwork, ordinal int) remedy.Advice {
	e, deadline := network.Entry(n, ordinal), network.Transition(n, ordinal).JailHeight
	switch {
	case e == nil && deadline > n.Status.Height: // a follower
		return remedy.New("; %s is jailed at height %d unless it signs", strings.Join(network.Transition(n, ordinal).Dependents, " or "), deadline)
	case e == nil:
	case e.State == v1alpha1.BondTombstoned:
		return remedy.Text("; the validator is tombstoned")
	case e.State == v1alpha1.BondJailed:
		return remedy.New("; the validator is jailed; when its node is synced, run: %s", remedy.Unjail(roster.OrderOf(n).Name(int(e.Ordinal))))
	case deadline > n.Status.Height:
		return remedy.New("; jailed at height %d unless it signs", deadline)
	case deadline > 0 && !e.Signing:
		return remedy.New("; its jail deadline at height %d has passed", deadline)
	}
	return remedy.None
}
