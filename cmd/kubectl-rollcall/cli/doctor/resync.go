package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkResync reports the chain nodes for which a resync (a replacement of their chain data) would be refused, or would need an extra flag or
// permission.
func (e *examination) checkResync(ctx context.Context) {
	if e.workloads == nil {
		return
	}
	var predictions []diag.Finding // one prediction for each distinct piece of advice
	var namesNeedingJob []string
	namesByFix, checker := map[remedy.Advice][]string{}, e.session.RestartChecker(e.workloads)
	for _, ordinal := range e.workloads.ExpectedNodes() {
		prediction, needsJob := capability.PredictResync(ctx, checker, ordinal)
		if needsJob {
			namesNeedingJob = append(namesNeedingJob, e.layout.Name(ordinal))
		}
		if prediction.Message == "" {
			continue
		}
		if namesByFix[prediction.Advice] == nil {
			predictions = append(predictions, prediction)
		}
		namesByFix[prediction.Advice] = append(namesByFix[prediction.Advice], e.layout.Name(ordinal))
	}
	for _, prediction := range predictions {
		switch names := strings.Join(namesByFix[prediction.Advice], ", "); prediction.Severity {
		case diag.Failed:
			e.reportWithFix(diag.Resync, diag.Warning, prediction.Advice, "a resync of %s would fail: %s", names, prediction.Message)
		case diag.Warning:
			e.reportWithFix(diag.Resync, diag.Warning, prediction.Advice, "a resync of %s needs preparation: %s", names, prediction.Message)
		default:
			e.report(diag.Resync, diag.Unknown, "not checked for %s: %s", names, prediction.Message)
		}
	}
	if len(namesNeedingJob) > 0 {
		e.checkResyncJob(ctx, namesNeedingJob, len(predictions) > 0)
	}
}

// checkResyncJob checks the optional permission to create the Job that replaces the data of the named chain nodes. If hasOtherProblem is true,
// it reports no OK result.
func (e *examination) checkResyncJob(ctx context.Context, names []string, hasOtherProblem bool) {
	manifests, err := rbac.ReadManifest("components/resync-job")
	var denied []permission
	if err == nil {
		denied, err = e.deniedPermissions(ctx, e.serviceAccount, expandRules(manifests.Roles["rollcall-resync-job"]))
	}
	switch {
	case err != nil:
		e.report(diag.Resync, diag.Unknown, "cannot review the permissions of ServiceAccount %s: %v", e.serviceAccount, err)
	case len(denied) == 0 && hasOtherProblem:
	case len(denied) == 0:
		e.report(diag.Resync, diag.OK, "ServiceAccount %s may create the Job that replaces chain data", e.serviceAccount)
	default:
		fix := remedy.New("in a checkout of Rollcall's repository, run %s", e.kubectlCommand("apply -f manifests/components/resync-job/rbac.yaml"))
		if upgrade, _ := e.helmUpgradeCommand(ctx); upgrade != "" {
			fix = remedy.Text(upgrade + " --set resyncJob.enabled=true")
		}
		e.reportWithFix(diag.Resync, diag.Absent, remedy.New("when needed: %s", fix),
			"a resync of %s would fail: without rollcall-node it needs permission to %s", fault.JoinNames(names), describePermissions(denied))
	}
}
