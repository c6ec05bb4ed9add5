package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	strategyCheck       = "update strategy"
	claimsCheck         = "volume claims"
	upgradeHazardsCheck = "upgrade hazards"
)

// checkHazards checks for hazards: settings with which Kubernetes or another tool could restart validators, delete their data, or hinder an
// upgrade.
func (e *examination) checkHazards(ctx context.Context) {
	if e.workloads == nil {
		return // checkWorkloads has failed
	}
	sets, err := e.statefulSets(ctx)
	if err != nil {
		e.report(strategyCheck, Unknown, "cannot list StatefulSets: %v", err)
		e.report(claimsCheck, Unknown, "cannot list StatefulSets: %v", err)
		return
	}
	checksBefore := len(e.checks)
	e.checkStrategies(sets)
	if externallyRestarted := slices.DeleteFunc(e.desiredOrdinals(), func(o int) bool { return !e.layout.IsWatchOnly(o) }); len(externallyRestarted) > 0 {
		e.report(strategyCheck, Differs, "another tool restarts %d of the validators; update them one at a time", len(externallyRestarted))
	}
	// A validator without a StatefulSet runs in a Deployment, which checkRestarts reports.
	lacksStatefulSet := func(o int) bool { return e.layout.StatefulSetName(o) == "" }
	if len(e.checks) == checksBefore && len(sets) > 0 && !slices.ContainsFunc(e.desiredOrdinals(), lacksStatefulSet) {
		e.report(strategyCheck, OK, "a change of a pod template restarts no validator")
	}
	e.checkClaims(ctx, sets)
	e.checkUpgradeHazards(ctx, e.checkRestarts(ctx))
	if fieldmanager.GitOpsTool(e.network) != "" {
		e.checkGitOpsHealth(ctx, slices.SortedFunc(maps.Values(sets), func(a, b *appsv1.StatefulSet) int {
			return cmp.Compare(a.Name, b.Name)
		}))
	}
	for _, stale := range e.staleSettings {
		e.reportWithFix("node settings", Warning, stale.Advice().MapCommands(e.qualifyCommand), "%s", stale)
	}
	e.checkConfigMapRollback(ctx)
}

// checkConfigMapRollback reports a Role that does not let a rollback restore the nodes' ConfigMaps.
func (e *examination) checkConfigMapRollback(ctx context.Context) {
	needed := rbac.ConfigMapRules(e.workloads.Pods())
	if len(needed) == 0 {
		return
	}
	role, err := e.session.Clients.Kube.RbacV1().Roles(e.network.Namespace).Get(ctx, rbac.RoleName(e.network.Name), metav1.GetOptions{})
	if err != nil {
		return // checkPermissions reports a missing Role
	}
	if covers, _ := validation.Covers(role.Rules, needed); !covers {
		e.reportWithFix("rollback", Warning, e.pluginCommand(remedy.ApplyRBAC()),
			"a rollback could not restore the nodes' ConfigMaps, because Role %s does not name them", role.Name)
	}
}

// checkGitOpsHealth checks that Flux or Argo CD, whichever applies the network, reports whether each Git commit was
// rolled out.
func (e *examination) checkGitOpsHealth(ctx context.Context, sets []*appsv1.StatefulSet) {
	results := hazard.FindHealthCheckGaps(ctx, e.session.Clients, e.network, sets)
	e.reportHazards(results)
	if len(results.Findings)+len(results.Unchecked) == 0 {
		e.report(string(hazard.GitOpsHealthChecks), OK, "%s shows the result of each commit", fieldmanager.GitOpsTool(e.network))
	}
}

// checkStrategies reports the StatefulSets whose rollouts are not paused by a partition, so that a new pod template would restart their
// pods at once. If there are several, and "kubectl rollcall adopt" can pause them all, the advice is that one command.
func (e *examination) checkStrategies(sets map[string]*appsv1.StatefulSet) {
	unpaused := slices.DeleteFunc(slices.Sorted(maps.Keys(sets)), func(name string) bool {
		_, isHazard := hazard.FindUnpausedRollout(sets[name])
		return !isHazard
	})
	// An unpaused rollout fails the check if it could restart a validator. For other chain nodes, it is only a warning.
	resultOf := func(names ...string) Result {
		if slices.ContainsFunc(e.desiredOrdinals(), func(o int) bool { return slices.Contains(names, e.layout.StatefulSetName(o)) }) {
			return Failed
		}
		return Warning
	}
	anyNotPausable := slices.ContainsFunc(unpaused, func(name string) bool { return !hazard.CanPauseRollout(sets[name]) })
	adoptCanPause := !anyNotPausable && e.network.Spec.Clusters == nil && adopt.CanExtend(e.network.Spec.Chain)
	switch {
	case len(unpaused) == 0:
	case !e.network.PausesRollouts():
		e.report(strategyCheck, Differs, "%s, which the annotation %s accepts", hazard.DescribeUnpausedRollout(unpaused), v1alpha1.AutomaticRolloutsAnnotation)
	case len(unpaused) > 1 && adoptCanPause:
		e.reportWithFix(strategyCheck, resultOf(unpaused...), e.pluginCommand(remedy.PauseRollouts()), "%s", hazard.DescribeUnpausedRollout(unpaused))
	default:
		for _, name := range unpaused {
			finding, _ := hazard.FindUnpausedRollout(sets[name])
			e.reportWithFix(strategyCheck, resultOf(name), inCluster(e.layout.ClusterOfStatefulSet(name), finding.Advice), "%s", finding.Message)
		}
	}
}

// checkRestarts runs the checks that Rollcall makes before it restarts a chain node, and reports whether they found a problem.
func (e *examination) checkRestarts(ctx context.Context) (foundProblem bool) {
	results := map[restartcheck.Verdict]Result{restartcheck.Unknown: Unknown, restartcheck.Warning: Warning, restartcheck.Refused: Failed}
	for _, outcome := range e.session.RestartChecker(e.workloads).Report(ctx, restartcheck.PossibleRestarts(e.workloads, e.workloads.ExpectedNodes())) {
		if outcome.Verdict == restartcheck.OK {
			e.report(string(outcome.Check), OK, "%s", outcome.Message)
			continue
		}
		// Report at most a warning in two cases. A problem of followers does not endanger any voting power. A scheduling
		// problem is either a routine cordon, or a lost Kubernetes node, which checkWorkloads already reports as a failure.
		if outcome.Check == restartcheck.SchedulingCheck || e.areAllFollowers(outcome.Nodes) {
			outcome.Verdict = min(outcome.Verdict, restartcheck.Warning)
		}
		e.reportWithFix(string(outcome.Check), results[outcome.Verdict], outcome.Advice, "%s", outcome.Text())
		foundProblem = foundProblem || outcome.Verdict >= restartcheck.Warning
	}
	return foundProblem
}

// statefulSets returns the StatefulSets of the desired validators and the followers (such as sentries), by name. It
// skips the clusters that cannot be read.
func (e *examination) statefulSets(ctx context.Context) (map[string]*appsv1.StatefulSet, error) {
	sets := map[string]*appsv1.StatefulSet{}
	followers := slices.DeleteFunc(e.layout.Followers(), func(o int) bool { return e.workloads.ByOrdinal[o].ClusterErr != nil })
	for cluster, ordinals := range e.layout.GroupByCluster(followers.Union(e.readableValidators(strategyCheck))) {
		l, err := e.session.Clients.ForCluster(cluster).Kube.AppsV1().StatefulSets(e.network.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, kube.WrapWithCluster(cluster, err)
		}
		for i, set := range l.Items {
			if slices.ContainsFunc(ordinals, func(o int) bool { return e.layout.StatefulSetName(o) == set.Name }) {
				sets[set.Name] = &l.Items[i]
			}
		}
	}
	return sets, nil
}

// checkUpgradeHazards checks for settings that would hinder an upgrade or a recovery. hasRestartProblem is true if checkRestarts has found a
// problem; no OK result is reported then.
func (e *examination) checkUpgradeHazards(ctx context.Context, hasRestartProblem bool) {
	hazards, err := hazard.FindInNetwork(ctx, e.session.Clients, e.network, e.workloads)
	switch {
	case err != nil:
		e.report(upgradeHazardsCheck, Unknown, "%s", step.ErrorAdvice(err))
	case len(hazards.Findings)+len(hazards.Unchecked) == 0 && !hasRestartProblem:
		e.report(upgradeHazardsCheck, OK, "no visible setting hinders an upgrade or a recovery")
	}
	e.reportHazards(hazards)
}

func (e *examination) reportHazards(hazards hazard.Report) {
	for _, finding := range hazards.Findings {
		result := Warning
		if finding.Kind == hazard.DoubleSignCheck || finding.CanStopValidators {
			result = Failed
		}
		e.reportWithFix(string(finding.Kind), result, finding.Advice, "%s", finding.Message)
	}
	for _, finding := range hazards.Unchecked {
		e.report(string(finding.Kind), Unknown, "%s", finding.Message)
	}
}

// checkClaims checks that the data in the validators' PersistentVolumeClaims would survive an uninstall. It includes the pods of retired
// validators, which need their priv_validator_state.json if they rejoin.
func (e *examination) checkClaims(ctx context.Context, sets map[string]*appsv1.StatefulSet) {
	pods := e.workloads.Pods()
	checksBefore, claimCount := len(e.checks), 0
	for _, ordinal := range roster.WithoutFollowers(slices.Sorted(maps.Keys(pods))) {
		core := e.clientsOf(ordinal).Kube.CoreV1()
		pod, err := core.Pods(e.network.Namespace).Get(ctx, pods[ordinal].Name, metav1.GetOptions{}) // the listed pods omit their claims
		if err != nil {
			e.report(claimsCheck, Unknown, "cannot read pod %s: %v", pods[ordinal].Name, err)
			return
		}
		for _, volume := range pod.Spec.Volumes {
			if volume.PersistentVolumeClaim == nil {
				continue
			}
			claim, err := core.PersistentVolumeClaims(e.network.Namespace).Get(ctx, volume.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
			if err != nil {
				e.report(claimsCheck, Unknown, "cannot read PersistentVolumeClaim %s: %v", volume.PersistentVolumeClaim.ClaimName, err)
				return
			}
			claimCount++
			e.checkClaim(ctx, ordinal, claim, sets[e.layout.StatefulSetName(ordinal)])
		}
	}
	switch {
	case len(e.checks) > checksBefore, len(pods) == 0:
	case claimCount == 0:
		e.report(claimsCheck, Absent, "no validator has a PersistentVolumeClaim, so a new pod may lack the signing state")
	default:
		e.report(claimsCheck, OK, "the data of %d claims outlives an uninstall of the validators", claimCount)
	}
}

func (e *examination) checkClaim(ctx context.Context, ordinal int, claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) {
	finding, found := hazard.FindVolumeDeletionRisk(claim, set)
	if !found || claim.Spec.VolumeName == "" { // an unbound claim has no data, and checkWorkloads reports its pending pod
		return
	}
	finding.Advice = inCluster(e.layout.Cluster(ordinal), finding.Advice)
	volume, err := e.clientsOf(ordinal).Kube.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err):
		e.reportWithFix(claimsCheck, Unknown, finding.Advice,
			"%s, unless its volume is retained; you do not have permission to read the volume", finding.Message)
	case err != nil || volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		e.reportHazardOnce(claimsCheck, finding)
	}
}

// reportHazardOnce reports a hazard unless an earlier check has the same advice. For example, all claims of one StatefulSet share their
// advice.
func (e *examination) reportHazardOnce(check string, f hazard.Finding) {
	if !slices.ContainsFunc(e.checks, func(c Check) bool { return c.fix == f.Advice }) {
		e.reportWithFix(check, Failed, f.Advice, "%s", f.Message)
	}
}
