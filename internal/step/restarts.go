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

// refuseRestarts refuses an operation that would restart a pod or change a key that Rollcall does not control. A
// resumed run is exempt, because its remaining work has already passed this check.
func (s *Session) refuseRestarts() (err error) {
	op := operation.Of(s.Common.Operation)
	if !op.Restarts || s.Common.Resume {
		return nil
	}
	var subjects roster.Ordinals
	for _, name := range s.Common.Names {
		o, _ := s.Order.Ordinal(name) // Choose has checked the names
		subjects = append(subjects, o)
	}
	if len(subjects) == 0 {
		subjects = s.WantedNodes()
		// A rolling restart may affect only the StatefulSets with a new template, so its plan makes this check.
		if op.SelectsPods && slices.ContainsFunc(subjects, func(o int) bool { return !s.Order.WatchOnly(o) }) {
			return nil
		}
	}
	for _, o := range subjects {
		err = cmp.Or(err, s.Order.RefuseRestart(o))
		if op.Name != operation.Roll {
			err = cmp.Or(err, s.Order.RefuseEdit(o))
		}
		if op.ChangesKey {
			err = cmp.Or(err, s.Order.RefuseKeyChange(o))
		}
	}
	return err
}

// MayPause reports whether a user has accepted that this run's restarts pause the chain. An automatic repair is
// unattended, so it never has that consent, regardless of its environment.
func (s *Session) MayPause() bool { return s.Common.AllowPause && !s.Common.Repair }

// Checks returns the restart checks for the workloads.
func (s *Session) Checks(u *workload.Units) restartcheck.Checker {
	return restartcheck.Checker{
		Clients: s.Clients, Network: s.Network, Units: u, Now: s.Now(), Cache: cmp.Or(s.checked, &restartcheck.Cache{}),
	}
}

// HasRunAccount reports whether this process has the permissions of a run. A dry run outside a Job or
// a Workflow, such as the plugin's, has those of its user, who may only be allowed to read.
func (s *Session) HasRunAccount() bool {
	return !s.Common.DryRun || s.Common.RunKind == "Job" || s.Common.RunKind == "Workflow"
}

// DriftReason begins the reason of every repair that reconcile starts.
const DriftReason = "drift: "

// ByReconcile reports whether reconcile has chosen this run's parameters. A user can also submit the template repair.
func (s *Session) ByReconcile() bool {
	return s.Common.Repair && strings.HasPrefix(s.Common.Reason, DriftReason)
}

// InWatcher reports whether this is a repair that runs in the watcher's process. All such repairs share the UID of the
// watcher's pod, so an equal UID does not indicate a retry.
func (s *Session) InWatcher() bool { return s.Common.Repair && s.Common.RunKind == "Pod" }
