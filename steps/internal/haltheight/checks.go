package haltheight

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file checks upgrades without a governance vote. For such an upgrade, Rollcall sets halt-height on every chain
// node by a rolling restart. The checks make sure that all nodes will really stop at that height.

// RejectedError wraps an error that rejects a halt height. Callers treat it differently from other failed checks: an
// x/upgrade plan halts the chain regardless, but a rejected halt height is never set, so its upgrade does not happen.
type RejectedError struct{ Cause error }

func (e RejectedError) Error() string { return e.Cause.Error() }

func (e RejectedError) Unwrap() error { return e.Cause }

// Check returns the change that makes the nodes' halt-height setting match spec.upgrades. It returns an error unless
// every node will stop at the next halt height. If the returned change removes the setting, the caller can apply it
// even if there is an error.
func Check(ctx context.Context, session *step.Session, snapshot *census.Census) (plan.HaltHeightChange, error) {
	session.ReadIgnoredHaltHeights(ctx, snapshot)
	change := plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators)
	session.ReadMeshForFollowerRestart(ctx, snapshot, change.PodsToRestart)
	err := cmp.Or(change.CheckNotTooLate(session.Network, snapshot), checkRestartCanFixHaltHeight(session.Network, snapshot, change))
	if err == nil && change.Height > 0 && !session.MayPauseChain() {
		err = plan.RequireNoPause(snapshot, change.PodsToRestart, commandAllowingPause(session.Network, change.Height))
	}
	// The restarts must not cut the validators off from each other. So before the first node gets the setting, check
	// that the quorum does not depend on a single node to relay its messages. Skip that check once some nodes have the
	// setting. At that point the rolling restart must not be refused, because its own restarts are the only way to
	// repair the connections before the height.
	hasPod := func(o int) bool { return snapshot.NodeStates.ByOrdinal[o].Pod != nil }
	mustSet := err == nil && change.Height > 0 && len(change.PodsToRestart) > 0
	if mustSet && !slices.ContainsFunc(plan.NodesToUpdate(session.Network, snapshot, session.DesiredValidators).Without(change.PodsToRestart), hasPod) {
		session.ReadMesh(ctx, snapshot)
		// Wrap every error, so that a failed query for peers does not abort the reconciliation.
		if err := plan.CheckNoSoleRelay(snapshot, change.PodsToRestart); err != nil {
			return change, RejectedError{Cause: err}
		}
	}
	// checkNodesCanHalt reads large logs, and the height may be weeks away. It therefore runs only if a setting must
	// change, or the height is imminent.
	if err == nil && change.Height > 0 &&
		(!change.Empty() || plan.TimeUntilHeight(change.Height, snapshot.Height, snapshot.BlockInterval) <= plan.ImminentWithin) {
		change.Variables, err = checkNodesCanHalt(ctx, session, snapshot, change)
	}
	if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
		err = RejectedError{Cause: err}
	}
	return change, err
}

// commandAllowingPause returns the upgrade command that sets a halt height of spec.upgrades with --allow-pause.
func commandAllowingPause(vnet *v1alpha1.ValidatorNetwork, height int64) remedy.Command {
	values := operation.Values{operation.ParamHaltHeight: strconv.FormatInt(height, 10), operation.ParamAllowPause: "true"}
	for _, entry := range vnet.Spec.Upgrades {
		if entry.HaltHeight == height {
			values[operation.ParamImage] = entry.Image
		}
	}
	return remedy.Run(operation.Upgrade, values)
}

// checkNodesCanHalt returns an error if any node cannot be given the halt height. Otherwise it returns, by node
// ordinal, the name of the environment variable that sets the halt height.
func checkNodesCanHalt(ctx context.Context, session *step.Session, snapshot *census.Census, change plan.HaltHeightChange) (map[int]string, error) {
	for _, ordinal := range plan.NodesForHaltHeight(session.Network, snapshot, session.DesiredValidators, change.Height) {
		if err := checkNodeCanHalt(ctx, session, snapshot, ordinal, change); err != nil {
			return nil, err
		}
	}
	// A non-validator node may still have voting power, and could split the chain by passing the height.
	for _, follower := range snapshot.Followers() {
		if err := plan.RequireValidFollower(session.Network, snapshot, follower); err != nil && change.PodsToRestart.Has(follower.Ordinal) {
			return nil, err
		}
	}
	if err := checkNodesReportHaltHeight(ctx, session, snapshot.NodeStates, change.PodsToRestart); err != nil {
		return nil, err
	}
	return chooseVariables(ctx, session, snapshot.NodeStates, change.TemplatesToEdit)
}

// checkNodeCanHalt returns an error if one node cannot be given the halt height. rollcall-node is the optional wrapper
// that starts the chain's binary, and logs the settings that it has applied.
func checkNodeCanHalt(ctx context.Context, session *step.Session, snapshot *census.Census, ordinal int, change plan.HaltHeightChange) error {
	state, validator, displayName := snapshot.NodeStates.ByOrdinal[ordinal], snapshot.Get(ordinal), snapshot.DisplayName(ordinal)
	if state.Pod == nil {
		return nil
	}
	var log string
	if nodepod.UsesWrapper(workload.NodeContainer(state.Pod)) {
		// The start of the log may be gone after a log rotation. That is tolerated, because CheckEnoughPowerHalted
		// later checks that the node has halted.
		log, _ = workload.LogHead(ctx, session.Clients, state.Pod)
	}
	isSet := workload.HaltHeight(workload.NodeContainer(state.Pod)) == change.Height && snapshot.IgnoredHaltHeights[ordinal] == ""
	wrapperReport := nodeapi.ParseReports(log).Prepared
	outdated := nodepod.CheckWrapper(session.Layout.Name(ordinal), wrapperReport)
	switch {
	case snapshot.IsHalted() && !isSet:
		return fault.New(fault.Refused, "%s does not have halt height %d, and no restart can set it while the chain is halted",
			displayName, change.Height).
			WithAdvice("%s: %s; then run: %s", remedy.RemoveUpgrade.WithText("remove the entry from spec.upgrades"), edit.Network(session.Network),
				remedy.Recover())
	case snapshot.Height >= change.Height && !isSet:
		return plan.HaltHeightChange{AbandonedHeight: change.Height}.CheckNotTooLate(session.Network, snapshot)
	case outdated != nil:
		return outdated
	case wrapperReport != nil && isSet && wrapperReport.HaltHeight != change.Height:
		return fault.New(fault.Refused, "the rollcall-node of %s has not applied the halt height", displayName).
			WithAdvice("%s, then run: %s", remedy.UpdateRollcallNode.WithText("update the rollcall-node image in the pod template"), remedy.RollOutdated())
	case validator != nil && validator.Node != nil && predatesSDK050(validator.Node.Version):
		return fault.New(fault.Refused, "%s runs CometBFT %s: before Cosmos SDK 0.50, a restarted node continues above its halt height",
			displayName, validator.Node.Version).
			WithAdvice("schedule the upgrade by a governance proposal")
	case !change.PodsToRestart.Has(ordinal):
		return nil
	}
	return checkTemplate(ctx, session, snapshot, ordinal)
}

// predatesSDK050 reports whether a CometBFT version belongs to a Cosmos SDK before 0.50.
func predatesSDK050(cometVersion string) bool {
	return strings.HasPrefix(cometVersion, "0.34.") || strings.HasPrefix(cometVersion, "0.37.")
}

// checkTemplate returns an error if Rollcall cannot edit a node's pod template. It also rejects a template with another
// undeployed change, because the restart that sets the halt height would deploy that change too.
func checkTemplate(ctx context.Context, session *step.Session, snapshot *census.Census, ordinal int) error {
	state, displayName := snapshot.NodeStates.ByOrdinal[ordinal], snapshot.DisplayName(ordinal)
	if err := snapshot.NodeStates.Layout.RequirePodTemplate(ordinal); err != nil {
		return err
	}
	if state.RestartBlocker != nil {
		return state.RestartBlocker
	}
	if state.Controller != "" {
		return workload.OperatorOwnedError(snapshot.NodeStates.Layout.StatefulSetName(ordinal), state.Controller)
	}
	hasPendingChange, err := workload.HasPendingChange(ctx, session.Clients, state)
	if err != nil || !hasPendingChange {
		return err
	}
	advice := remedy.New("%s, or deploy it first: %s", remedy.FixTemplate.WithText("revert the change"), remedy.RollOutdated())
	if state.TemplateImage != workload.NodeContainer(state.Pod).Image {
		advice = remedy.New("%s; the upgrade's image belongs only in spec.upgrades until the height", advice)
	}
	return fault.New(fault.Refused,
		"the pod template of %s has a pending change, which the restart that sets the halt height would deploy",
		displayName).
		WithAdvice("%s", advice)
}
