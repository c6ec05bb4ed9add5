package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// podFailure explains why the pod of a chain node was not created, or why its container has exited or cannot work.
type podFailure struct {
	Pod     string      `json:"pod"`
	Reason  diag.Reason `json:"reason"`
	Message string      `json:"message"`
	Next    string      `json:"next,omitempty"`

	node string // the name of the node, if Next is set
}

// readFailures explains the first few pods whose chain nodes do not work, and the pods that could not be created.
func (view statusView) readFailures(ctx context.Context, explainer *workload.Explainer) (failures []podFailure) {
	ctx, cancel := context.WithTimeout(ctx, live.Timeout)
	defer cancel()
	snapshot := checkup.Snapshot{Census: view.census, EditedSettings: view.StaleSettings, Explainer: explainer}
	snapshot.Clients, snapshot.Network, snapshot.Now = explainer.Clients, view.Network, time.Now()
	if view.census != nil {
		snapshot.NodeStates = view.census.NodeStates
	} else {
		var err error
		if snapshot.NodeStates, err = workload.NewAllowingUnreadable(explainer.Clients, view.Network).List(ctx); err != nil {
			return nil // the output already reports this error, as the reason why there is no live data
		}
	}
	ordinalByPod := map[string]int{}
	for ordinal, pod := range snapshot.NodeStates.Pods() {
		ordinalByPod[pod.Name] = ordinal
	}
	for _, f := range snapshot.Run(ctx, checkup.Failures...) {
		failure := podFailure{Pod: f.Subject(), Reason: f.Reason, Message: f.Message}
		switch ordinal, podExists := ordinalByPod[failure.Pod]; {
		case !podExists:
			failure.Next = view.caller.Render(f.FullAdvice())
		// The row of an unfinished change has its own advice, and so has the diagnosis of a halt.
		case network.TransitionOf(view.Network, ordinal) == nil && view.fullDiagnosis == nil:
			failure.node, failure.Next = snapshot.NodeStates.Layout.Name(ordinal), view.caller.Render(f.FullAdvice())
		}
		failures = append(failures, failure)
	}
	return failures
}

// blockedDrain is a reason why the drain of a Kubernetes node waits or fails.
type blockedDrain struct {
	Message string `json:"message"`
	Next    string `json:"next"`
}

// readBlockedDrains needs the census. It omits an edited ConfigMap, which has its own row.
func (view statusView) readBlockedDrains(ctx context.Context, checker restartcheck.Checker) (blocks []blockedDrain) {
	ctx, cancel := context.WithTimeout(ctx, live.Timeout)
	defer cancel()
	checker.Network = view.Network
	snapshot := checkup.Snapshot{Checker: checker, Census: view.census, InTransition: network.NodesInTransition(view.Network)}
	for _, f := range diag.AtLeast(diag.Warning, snapshot.Run(ctx, checkup.BlockedDrains)) {
		if f.Check != diag.UntriedChange || len(view.StaleSettings) == 0 {
			blocks = append(blocks, blockedDrain{view.caller.Render(f.Text()), view.caller.Render(f.FullAdvice())})
		}
	}
	return blocks
}

// writeCauseRows prints the failures that explain the other rows, each with its repair.
func (view statusView) writeCauseRows(w io.Writer, row func(label, text string)) {
	view.writeDiagnosisRows(w, row)
	for _, failed := range view.Failures {
		row("Failure", colourize(w, red, "pod "+failed.Pod+", "+failed.Message))
		if failed.Next != "" {
			row("Next", failed.Next)
		}
	}
	for _, stale := range view.StaleSettings {
		row("Settings", colourize(w, yellow, stale.String()))
		if !slices.ContainsFunc(stale.FailedNodes, view.hasRepairAdvice) {
			row("", view.caller.Render(stale.Advice()))
		}
	}
	for _, block := range view.BlockedDrains {
		row("Drains", colourize(w, yellow, block.Message))
		row("", block.Next)
	}
}

// hasRepairAdvice reports whether a node's failure is printed with advice.
func (view statusView) hasRepairAdvice(node string) bool {
	return slices.ContainsFunc(view.Failures, func(failure podFailure) bool { return failure.node == node })
}

// describeJailRisk returns text that states whether a validator is jailed, or at which height it will be jailed for missing blocks. The
// text is empty if neither applies. The chain node with the given ordinal must have a transition, which records that height.
func describeJailRisk(n *v1alpha1.ValidatorNetwork, ordinal int) remedy.Advice {
	entry, jailHeight := network.RosterEntryOf(n, ordinal), network.TransitionOf(n, ordinal).JailHeight
	switch {
	case entry == nil && jailHeight > n.Status.Height: // a non-validator node, such as a sentry, on which validators depend
		return remedy.New("; %s is jailed at height %d unless it signs",
			strings.Join(network.TransitionOf(n, ordinal).Dependents, " or "), jailHeight)
	case entry == nil:
	case entry.State == v1alpha1.BondTombstoned:
		return remedy.Text("; the validator is tombstoned")
	case entry.State == v1alpha1.BondJailed:
		return remedy.New("; the validator is jailed; when its node is synced, run: %s",
			remedy.Unjail(roster.LayoutOf(n).Name(int(entry.Ordinal))))
	case jailHeight > n.Status.Height:
		return remedy.New("; jailed at height %d unless it signs", jailHeight)
	case jailHeight > 0 && !entry.Signing:
		return remedy.New("; its jail deadline at height %d has passed", jailHeight)
	}
	return remedy.None
}
