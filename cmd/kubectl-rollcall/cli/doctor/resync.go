package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const resyncCheck = "resync"

// checkResync reports the chain nodes for which a resync (a replacement of their chain data) would be refused, or would need an extra flag or
// permission.
func (e *examination) checkResync(ctx context.Context) {
	if e.units == nil {
		return
	}
	var verdicts []capability.Verdict // the first verdict for each distinct advice
	var namesNeedingJob []string
	namesByFix, checker := map[remedy.Advice][]string{}, e.session.Checks(e.units)
	for _, ordinal := range e.units.AskedNodes() {
		verdict, needsJob := capability.Resync(ctx, checker, ordinal)
		if needsJob {
			namesNeedingJob = append(namesNeedingJob, e.order.Name(ordinal))
		}
		if verdict.Reason == "" {
			continue
		}
		if namesByFix[verdict.Fix] == nil {
			verdicts = append(verdicts, verdict)
		}
		namesByFix[verdict.Fix] = append(namesByFix[verdict.Fix], e.order.Name(ordinal))
	}
	for _, verdict := range verdicts {
		switch names := strings.Join(namesByFix[verdict.Fix], ", "); verdict.Answer {
		case capability.No:
			e.add(resyncCheck, Warning, verdict.Fix, "a resync of %s would fail: %s", names, verdict.Reason)
		case capability.Yes:
			e.add(resyncCheck, Warning, verdict.Fix, "a resync of %s needs preparation: %s", names, verdict.Reason)
		case capability.Unknown:
			e.note(resyncCheck, Unknown, "not checked for %s: %s", names, verdict.Reason)
		}
	}
	if len(namesNeedingJob) > 0 {
		e.checkResyncJob(ctx, namesNeedingJob, len(verdicts) > 0)
	}
}

// checkResyncJob checks the optional permission to create the Job that replaces the data of the named chain nodes. If hasOtherProblem is true,
// it reports no OK result.
func (e *examination) checkResyncJob(ctx context.Context, names []string, hasOtherProblem bool) {
	manifests, err := rbac.Read("components/resync-job")
	var denied []permission
	if err == nil {
		denied, err = e.denied(ctx, e.account, expand(manifests.Roles["rollcall-resync-job"]))
	}
	switch {
	case err != nil:
		e.note(resyncCheck, Unknown, "cannot review the permissions of ServiceAccount %s: %v", e.account, err)
	case len(denied) == 0 && hasOtherProblem:
	case len(denied) == 0:
		e.note(resyncCheck, OK, "ServiceAccount %s may create the Job that replaces chain data", e.account)
	default:
		fix := remedy.New("in a checkout of Rollcall's repository, run %s", e.kubectl("apply -f manifests/components/resync-job/rbac.yaml"))
		if upgrade, _ := e.helmUpgrade(ctx); upgrade != "" {
			fix = remedy.Text(upgrade + " --set resyncJob.enabled=true")
		}
		e.add(resyncCheck, Absent, remedy.New("when needed: %s", fix),
			"a resync of %s would fail: without rollcall-node it needs permission to %s", fault.Names(names), describe(denied))
	}
}
