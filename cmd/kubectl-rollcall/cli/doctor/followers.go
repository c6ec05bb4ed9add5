package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const followersCheck = "followers"

// checkFollowers reports on the followers in spec.workload.followers. A follower is a chain node that is not a validator, such as a sentry, an
// RPC node or a seed. A failed follower is only a warning, because it has no voting power.
func (e *examination) checkFollowers(observed *census.Census) {
	checksBefore := len(e.checks)
	for _, follower := range observed.Followers() {
		finding, result := observed.Finding(e.network, follower), Warning
		switch {
		case finding.State == census.Healthy:
			continue
		case finding.Reason == census.ReasonHasStake:
			result = Failed
		case finding.Reason == census.ReasonClusterUnknown:
			result = Unknown
		}
		e.reportWithFix(followersCheck, result, e.adviceForFinding(finding), "%s: %s", finding.Node, finding.Message)
	}
	if count := len(observed.Followers()); count > 0 && len(e.checks) == checksBefore {
		e.report(followersCheck, OK, "the chain is followed by %s", plan.CountNoun(count, "follower"))
	}
}

// checkUpgradeCoverage reports the chain nodes whose image Rollcall would not change in an upgrade.
func (e *examination) checkUpgradeCoverage(ctx context.Context) {
	const check = "other nodes"
	if e.workloads == nil {
		return
	}
	for _, ordinal := range e.layout.Followers() {
		if e.workloads.ByOrdinal[ordinal].Pod != nil && (!e.layout.HasPodTemplate(ordinal) || plan.UsesOtherRepository(e.workloads, ordinal, "")) {
			e.reportWithFix(check, Warning, remedy.New("for the change that it needs, run: %s", e.pluginCommand(remedy.AdoptDryRun())),
				"an upgrade leaves %s behind",
				e.layout.DisplayName(ordinal))
		}
	}
	// The error is ignored, because checkWorkloads reports a cluster that cannot be read.
	if pods, _ := workload.UnmanagedPods(ctx, e.session.Clients, e.workloads); len(pods) > 0 {
		e.reportWithFix(check, Warning, remedy.New("if they are nodes of this chain: %s", e.pluginCommand(remedy.Adopt())),
			"an upgrade leaves these pods with the validators' image behind: %s", strings.Join(pods, ", "))
	}
}

// areAllFollowers reports whether all of the named chain nodes are followers.
func (e *examination) areAllFollowers(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		o, _ := e.layout.Ordinal(name)
		return !roster.IsFollower(o)
	})
}
