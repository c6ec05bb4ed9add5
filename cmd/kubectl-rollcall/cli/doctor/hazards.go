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

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	strategyCheck       = "update strategy"
	claimsCheck         = "volume claims"
	upgradeHazardsCheck = "upgrade hazards"
	// automaticRolloutsAnnotation is set on a ValidatorNetwork to accept that a change of a pod template restarts validators at once.
	automaticRollouts = "rollcall.dev/automatic-rollouts"
)

// checkHazards checks for hazards: settings with which Kubernetes or another tool could restart validators, delete their data, or hinder an
// upgrade.
func (e *examination) checkHazards(ctx context.Context) {
	if e.units == nil {
		return // checkWorkloads has failed
	}
	sets, err := e.statefulSets(ctx)
	if err != nil {
		e.note(strategyCheck, Unknown, "cannot list StatefulSets: %v", err)
		e.note(claimsCheck, Unknown, "cannot list StatefulSets: %v", err)
		return
	}
	checksBefore := len(e.checks)
	e.checkStrategies(sets)
	if externallyRestarted := slices.DeleteFunc(e.desiredOrdinals(), func(o int) bool { return !e.order.WatchOnly(o) }); len(externallyRestarted) > 0 {
		e.note(strategyCheck, Differs, "another tool restarts %d of the validators; update them one at a time", len(externallyRestarted))
	}
	// A validator without a StatefulSet runs in a Deployment, which checkRestarts reports.
	lacksStatefulSet := func(o int) bool { return e.order.StatefulSet(o) == "" }
	if len(e.checks) == checksBefore && len(sets) > 0 && !slices.ContainsFunc(e.desiredOrdinals(), lacksStatefulSet) {
		e.note(strategyCheck, OK, "a change of a pod template restarts no validator")
	}
	e.checkClaims(ctx, sets)
	e.checkUpgradeHazards(ctx, e.checkRestarts(ctx))
	if fieldmanager.GitOps(e.network) != "" {
		e.checkGitOpsHealth(ctx, slices.SortedFunc(maps.Values(sets), func(a, b *appsv1.StatefulSet) int {
			return cmp.Compare(a.Name, b.Name)
		}))
	}
	for _, stale := range e.session.Checks(e.units).StaleSettings(ctx) {
		e.add("node settings", Warning, e.plugin(remedy.Roll(stale.Nodes...)), "%s", stale)
	}
}

// checkGitOpsHealth checks that Flux or Argo CD, whichever applies the network, reports whether each Git commit was
// rolled out.
func (e *examination) checkGitOpsHealth(ctx context.Context, sets []*appsv1.StatefulSet) {
	results := hazard.Results(ctx, e.session.Clients, e.network, sets)
	e.addHazards(results)
	if len(results.Findings)+len(results.Unchecked) == 0 {
		e.note(string(hazard.HealthChecks), OK, "%s shows the result of each commit", fieldmanager.GitOps(e.network))
	}
}

// checkStrategies reports the StatefulSets whose rollouts are not paused by a partition, so that a new pod template would restart their pods
// at once. If the command adopt can pause all of them, it advises that single command.
func (e *examination) checkStrategies(sets map[string]*appsv1.StatefulSet) {
	unpaused := slices.DeleteFunc(slices.Sorted(maps.Keys(sets)), func(name string) bool {
		_, isHazard := hazard.Strategy(sets[name])
		return !isHazard
	})
	resultOf := func(names ...string) Result {
		if slices.ContainsFunc(e.desiredOrdinals(), func(o int) bool { return slices.Contains(names, e.order.StatefulSet(o)) }) {
			return Failed
		}
		return Warning
	}
	anyNotPausable := slices.ContainsFunc(unpaused, func(name string) bool { return !hazard.Pausable(sets[name]) })
	adoptCanPause := !anyNotPausable && e.network.Spec.Clusters == nil && adopt.Extends(e.network.Spec.Chain)
	switch {
	case len(unpaused) == 0:
	case e.network.Annotations[automaticRollouts] == "true":
		e.note(strategyCheck, Differs, "%s, which the annotation %s accepts", hazard.Unpaused(unpaused), automaticRollouts)
	case len(unpaused) > 1 && adoptCanPause:
		e.add(strategyCheck, resultOf(unpaused...), e.plugin(remedy.PauseRollouts()), "%s", hazard.Unpaused(unpaused))
	default:
		for _, name := range unpaused {
			finding, _ := hazard.Strategy(sets[name])
			e.add(strategyCheck, resultOf(name), commandIn(e.order.ClusterOfSet(name), finding.Fix), "%s", finding.Message)
		}
	}
}

// checkRestarts runs the checks that Rollcall makes before it restarts a chain node, and reports whether they found a problem.
func (e *examination) checkRestarts(ctx context.Context) (foundProblem bool) {
	results := map[restartcheck.Verdict]Result{restartcheck.Unknown: Unknown, restartcheck.Warning: Warning, restartcheck.Refused: Failed}
	for _, outcome := range e.session.Checks(e.units).Report(ctx, restartcheck.Possible(e.units, e.units.AskedNodes())) {
		if outcome.Verdict == restartcheck.OK {
			e.note(string(outcome.Check), OK, "%s", outcome.Message)
			continue
		}
		// Two kinds of problem are at most warnings. A follower (a non-validator node) has no voting power. A scheduling problem is either a
		// routine cordon, or a lost Kubernetes node, for which checkWorkloads fails already.
		if outcome.Check == restartcheck.Scheduling || e.onlyFollowers(outcome.Nodes) {
			outcome.Verdict = min(outcome.Verdict, restartcheck.Warning)
		}
		e.add(string(outcome.Check), results[outcome.Verdict], outcome.Fix, "%s", outcome.Text())
		foundProblem = foundProblem || outcome.Verdict >= restartcheck.Warning
	}
	return foundProblem
}

// statefulSets returns the StatefulSets of the desired validators and the followers (such as sentries), by name. It
// skips the clusters that cannot be read.
func (e *examination) statefulSets(ctx context.Context) (map[string]*appsv1.StatefulSet, error) {
	sets := map[string]*appsv1.StatefulSet{}
	followers := slices.DeleteFunc(e.order.Followers(), func(o int) bool { return e.units.Each[o].Unknown != nil })
	for cluster, ordinals := range e.order.ByCluster(followers.And(e.readableValidators(strategyCheck))) {
		l, err := e.session.Clients.In(cluster).Kube.AppsV1().StatefulSets(e.network.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, kube.FailedIn(cluster, err)
		}
		for i, set := range l.Items {
			if slices.ContainsFunc(ordinals, func(o int) bool { return e.order.StatefulSet(o) == set.Name }) {
				sets[set.Name] = &l.Items[i]
			}
		}
	}
	return sets, nil
}

// checkUpgradeHazards checks for settings that would hinder an upgrade or a recovery. hasRestartProblem is true if checkRestarts has found a
// problem; no OK result is reported then.
func (e *examination) checkUpgradeHazards(ctx context.Context, hasRestartProblem bool) {
	hazards, err := hazard.OfNetwork(ctx, e.session.Clients, e.network, e.units)
	switch {
	case err != nil:
		e.note(upgradeHazardsCheck, Unknown, "%s", step.Advice(err))
	case len(hazards.Findings)+len(hazards.Unchecked) == 0 && !hasRestartProblem:
		e.note(upgradeHazardsCheck, OK, "no visible setting hinders an upgrade or a recovery")
	}
	e.addHazards(hazards)
}

func (e *examination) addHazards(hazards hazard.Report) {
	for _, finding := range hazards.Findings {
		result := Warning
		if finding.Kind == hazard.DoubleSignCheck || finding.StopsMembers {
			result = Failed
		}
		e.add(string(finding.Kind), result, finding.Fix, "%s", finding.Message)
	}
	for _, finding := range hazards.Unchecked {
		e.note(string(finding.Kind), Unknown, "%s", finding.Message)
	}
}

// checkClaims checks that the data in the validators' PersistentVolumeClaims would survive an uninstall. It includes the pods of retired
// validators, which need their priv_validator_state.json if they rejoin.
func (e *examination) checkClaims(ctx context.Context, sets map[string]*appsv1.StatefulSet) {
	pods := e.units.Pods()
	checksBefore, claimCount := len(e.checks), 0
	for _, ordinal := range roster.WithoutFollowers(slices.Sorted(maps.Keys(pods))) {
		core := e.clientsOf(ordinal).Kube.CoreV1()
		pod, err := core.Pods(e.network.Namespace).Get(ctx, pods[ordinal].Name, metav1.GetOptions{}) // the listed pods omit their volumes
		if err != nil {
			e.note(claimsCheck, Unknown, "cannot read pod %s: %v", pods[ordinal].Name, err)
			return
		}
		for _, volume := range pod.Spec.Volumes {
			if volume.PersistentVolumeClaim == nil {
				continue
			}
			claim, err := core.PersistentVolumeClaims(e.network.Namespace).Get(ctx, volume.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
			if err != nil {
				e.note(claimsCheck, Unknown, "cannot read PersistentVolumeClaim %s: %v", volume.PersistentVolumeClaim.ClaimName, err)
				return
			}
			claimCount++
			e.checkClaim(ctx, ordinal, claim, sets[e.order.StatefulSet(ordinal)])
		}
	}
	switch {
	case len(e.checks) > checksBefore, len(pods) == 0:
	case claimCount == 0:
		e.note(claimsCheck, Absent, "no validator has a PersistentVolumeClaim, so a new pod may lack the signing state")
	default:
		e.note(claimsCheck, OK, "the data of %d claims outlives an uninstall of the validators", claimCount)
	}
}

func (e *examination) checkClaim(ctx context.Context, ordinal int, claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) {
	finding, found := hazard.Claim(claim, set)
	if !found || claim.Spec.VolumeName == "" { // an unbound claim has no data, and checkWorkloads reports its pending pod
		return
	}
	finding.Fix = commandIn(e.order.Cluster(ordinal), finding.Fix)
	volume, err := e.clientsOf(ordinal).Kube.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err):
		e.add(claimsCheck, Unknown, finding.Fix, "%s, unless its volume is retained; you do not have permission to read the volume", finding.Message)
	case err != nil || volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		e.addOnce(claimsCheck, finding)
	}
}

// reportHazardOnce reports a hazard unless an earlier check has the same advice. For example, all claims of one StatefulSet share their
// advice.
func (e *examination) addOnce(check string, f hazard.Finding) {
	if !slices.ContainsFunc(e.checks, func(c Check) bool { return c.fix == f.Fix }) {
		e.add(check, Failed, f.Fix, "%s", f.Message)
	}
}
