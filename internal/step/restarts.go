package step

import (
	"cmp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file decides whether a run is allowed to restart pods. A repair is a run that corrects a difference between the
// desired and the observed state (drift), usually started by reconcile without a user.

// checkRestartsAllowed returns an error if the operation would restart a pod or change a key that Rollcall does not
// control. A resumed run is exempt, because its remaining work has already passed this check.
func (s *Session) checkRestartsAllowed() (err error) {
	op := operation.Get(s.Common.Operation)
	if !op.Restarts || s.Common.Resume {
		return nil
	}
	var nodes roster.Ordinals
	for _, name := range s.Common.Names {
		ordinal, _ := s.Layout.Ordinal(name) // SelectValidators has checked the names
		nodes = append(nodes, ordinal)
	}
	if len(nodes) == 0 {
		nodes = s.DesiredNodes()
		// A rolling restart without names restarts only the pods whose pod template has changed. Those pods are not
		// known yet, so the check is left to the planning step. But if all nodes are watch-only (Rollcall monitors
		// them, and never restarts them), no pod can qualify, and the loop below refuses the run at once.
		if op.SelectsPods && slices.ContainsFunc(nodes, func(ordinal int) bool { return !s.Layout.IsWatchOnly(ordinal) }) {
			return nil
		}
	}
	for _, ordinal := range nodes {
		err = cmp.Or(err, s.Layout.RequireRestartable(ordinal))
		if op.Name != operation.Roll {
			err = cmp.Or(err, s.Layout.RequirePodTemplate(ordinal))
		}
		if op.ChangesKey {
			err = cmp.Or(err, s.Layout.RequireChangeableKey(ordinal))
		}
	}
	return err
}

// MayPauseChain reports whether a user has accepted that this run's restarts pause the chain. An automatic repair is
// unattended, so it never has that consent, regardless of its environment.
func (s *Session) MayPauseChain() bool { return s.Common.AllowPause && !s.Common.Repair }

// RestartChecker returns the checker that tests whether the pods of these workloads can be restarted.
func (s *Session) RestartChecker(workloads *workload.NodeStates) restartcheck.Checker {
	return restartcheck.Checker{
		Clients: s.Clients, Network: s.Network, NodeStates: workloads, Now: s.Now(), Cache: cmp.Or(s.restartCheckCache, &restartcheck.Cache{}),
	}
}

// HasRunPermissions reports whether this process has the permissions of a run's service account. A dry run outside a
// Job or a Workflow, as in the kubectl plugin, has the permissions of its user, who might have only read access.
func (s *Session) HasRunPermissions() bool {
	return !s.Common.DryRun || s.Common.RunKind == "Job" || s.Common.RunKind == "Workflow"
}

// DriftReasonPrefix begins the reason of every repair that reconcile starts.
const DriftReasonPrefix = "drift: "

// IsStartedByReconcile reports whether reconcile has chosen this run's parameters. That is not so for every repair,
// because a user can also submit the WorkflowTemplate "repair".
func (s *Session) IsStartedByReconcile() bool {
	return s.Common.Repair && strings.HasPrefix(s.Common.Reason, DriftReasonPrefix)
}

// IsRepairInWatcher reports whether this is a repair that runs in the process of the watcher, the Deployment that
// reconciles continuously. Usually, a run with the same UID as the previous run is a retry of that run. That does not
// hold for these repairs, because they all use the UID of the watcher's pod.
func (s *Session) IsRepairInWatcher() bool { return s.Common.Repair && s.Common.RunKind == "Pod" }
