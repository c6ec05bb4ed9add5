// Package haltrestart has what an upgrade and a recovery share, because both restart all nodes of a halted chain together.
package haltrestart

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// RestartsToCheck describes the restarts of an upgrade or a recovery for package restartcheck. bases is the result of
// BaseRevisions. The scheduling check normally protects a working pod from being replaced by a pod that cannot be
// scheduled. It is skipped here, because a halted node does no work even if it keeps its pod.
func RestartsToCheck(
	session *step.Session, states *workload.NodeStates, ordinals roster.Ordinals, image string, bases map[string]string,
) (restarts []restartcheck.Restart) {
	desired := session.DesiredNodes()
	for _, ordinal := range ordinals {
		state := states.ByOrdinal[ordinal]
		nodeRestart := restartcheck.Restart{
			Ordinal: ordinal, Revision: cmp.Or(bases[state.TemplateRevision], state.TemplateRevision), Image: image,
			EditsWorkload: image != "" && state.TemplateImage != image,
			SkippedChecks: []diag.Check{diag.Scheduling, diag.Rollback, diag.ImageDigests},
		}
		if !desired.Has(ordinal) && !roster.IsFollower(ordinal) { // the keys of a removed validator may have been destroyed
			nodeRestart.SkippedChecks = append(nodeRestart.SkippedChecks, diag.References)
		}
		restarts = append(restarts, nodeRestart)
	}
	return restarts
}

// refersToMissingObject reports whether a StatefulSet revision refers to an object, such as a ConfigMap, that no longer
// exists. A halted node then gets the current pod template instead of that revision.
func refersToMissingObject(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int, revision string) (bool, error) {
	result, err := session.RestartChecker(states).Check(ctx, diag.References, restartcheck.Restart{Ordinal: ordinal, Revision: revision})
	return result.Severity == diag.Failed && !guardswitch.DisabledByTest("pruned-reference"), err
}
