package doctor

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// checkFollowers reports on the followers in spec.workload.followers. A failed follower is only a warning, because it has no voting power.
func (e *examination) checkFollowers(observed *census.Census) {
	checksBefore := len(e.checks)
	for _, follower := range observed.Followers() {
		finding, result := observed.Finding(e.network, follower), diag.Warning
		switch {
		case finding.Severity == diag.OK:
			continue
		case finding.Reason == census.ReasonHasStake:
			result = diag.Failed
		case finding.Reason == census.ReasonClusterUnknown:
			result = diag.Unknown
		}
		e.reportWithFix(diag.Followers, result, e.adviceForFinding(finding), "%s: %s", finding.Subject(), finding.Message)
	}
	if count := len(observed.Followers()); count > 0 && len(e.checks) == checksBefore {
		e.report(diag.Followers, diag.OK, "the chain is followed by %s", plan.CountNoun(count, "follower"))
	}
}

// checkUpgradeCoverage reports the chain nodes whose image Rollcall would not change in an upgrade.
func (e *examination) checkUpgradeCoverage(ctx context.Context) {
	const check = diag.OtherNodes
	if e.workloads == nil {
		return
	}
	for _, ordinal := range e.layout.Followers() {
		if e.workloads.ByOrdinal[ordinal].Pod != nil && (!e.layout.HasPodTemplate(ordinal) || plan.UsesOtherRepository(e.workloads, ordinal, "")) {
			e.reportWithFix(check, diag.Warning, remedy.New("for the change that it needs, run: %s", e.pluginCommand(remedy.AdoptDryRun())),
				"an upgrade leaves %s behind",
				e.layout.DisplayName(ordinal))
		}
	}
	// The error is ignored, because checkWorkloads reports a cluster that cannot be read.
	if pods, _ := workload.UnmanagedPods(ctx, e.session.Clients, e.workloads); len(pods) > 0 {
		e.reportWithFix(check, diag.Warning, remedy.New("if they are nodes of this chain: %s", e.pluginCommand(remedy.Adopt())),
			"an upgrade leaves these pods with the validators' image behind: %s", strings.Join(pods, ", "))
	}
}
