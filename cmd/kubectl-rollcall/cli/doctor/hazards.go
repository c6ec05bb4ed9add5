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
	// automaticRollouts is the annotation with which a network's owner accepts a hazardous strategy.
	automaticRollouts = "rollcall.dev/automatic-rollouts"
)

// checkHazards checks for settings with which Kubernetes or another tool could restart validators or delete their
// data.
func (x *examination) checkHazards(ctx context.Context) {
	if x.units == nil {
		return // the check of the pods has failed
	}
	sets, err := x.statefulSets(ctx)
	if err != nil {
		x.note(strategyCheck, Unknown, "cannot list StatefulSets: %v", err)
		x.note(claimsCheck, Unknown, "cannot list StatefulSets: %v", err)
		return
	}
	before := len(x.checks)
	x.checkStrategies(sets)
	if watched := slices.DeleteFunc(x.desiredOrdinals(), func(o int) bool { return !x.order.WatchOnly(o) }); len(watched) > 0 {
		x.note(strategyCheck, Differs, "another tool restarts %d of the validators; update them one at a time", len(watched))
	}
	// A validator without a StatefulSet runs in a Deployment, which checkRestarts reports.
	lacksStatefulSet := func(o int) bool { return x.order.StatefulSet(o) == "" }
	if len(x.checks) == before && len(sets) > 0 && !slices.ContainsFunc(x.desiredOrdinals(), lacksStatefulSet) {
		x.note(strategyCheck, OK, "a change of a pod template restarts no validator")
	}
	x.checkClaims(ctx, sets)
	x.checkUpgradeHazards(ctx, x.checkRestarts(ctx))
	if fieldmanager.GitOps(x.network) != "" {
		x.checkGitOpsHealth(ctx, slices.SortedFunc(maps.Values(sets), func(a, b *appsv1.StatefulSet) int {
			return cmp.Compare(a.Name, b.Name)
		}))
	}
	for _, stale := range x.session.Checks(x.units).StaleSettings(ctx) {
		x.add("node settings", Warning, x.plugin(remedy.Roll(stale.Nodes...)), "%s", stale)
	}
}

// checkGitOpsHealth checks that Flux or Argo CD, whichever applies the network, reports whether each Git commit was
// rolled out.
func (x *examination) checkGitOpsHealth(ctx context.Context, sets []*appsv1.StatefulSet) {
	r := hazard.Results(ctx, x.session.Clients, x.network, sets)
	x.addHazards(r)
	if len(r.Findings)+len(r.Unchecked) == 0 {
		x.note(string(hazard.HealthChecks), OK, "%s shows the result of each commit", fieldmanager.GitOps(x.network))
	}
}

// checkStrategies reports the StatefulSets whose rollouts are not paused. If adopt can pause them all, it advises
// one command.
func (x *examination) checkStrategies(sets map[string]*appsv1.StatefulSet) {
	unpaused := slices.DeleteFunc(slices.Sorted(maps.Keys(sets)), func(name string) bool {
		_, found := hazard.Strategy(sets[name])
		return !found
	})
	resultOf := func(names ...string) Result {
		if slices.ContainsFunc(x.desiredOrdinals(), func(o int) bool { return slices.Contains(names, x.order.StatefulSet(o)) }) {
			return Failed
		}
		return Warning
	}
	reverted := slices.ContainsFunc(unpaused, func(name string) bool { return !hazard.Pausable(sets[name]) })
	adoptCanPause := !reverted && x.network.Spec.Clusters == nil && adopt.Extends(x.network.Spec.Chain)
	switch {
	case len(unpaused) == 0:
	case x.network.Annotations[automaticRollouts] == "true":
		x.note(strategyCheck, Differs, "%s, which the annotation %s accepts", hazard.Unpaused(unpaused), automaticRollouts)
	case len(unpaused) > 1 && adoptCanPause:
		x.add(strategyCheck, resultOf(unpaused...), x.plugin(remedy.PauseRollouts()), "%s", hazard.Unpaused(unpaused))
	default:
		for _, name := range unpaused {
			f, _ := hazard.Strategy(sets[name])
			x.add(strategyCheck, resultOf(name), commandIn(x.order.ClusterOfSet(name), f.Fix), "%s", f.Message)
		}
	}
}

// checkRestarts runs the checks that precede a node's restart, and reports whether they found a problem.
func (x *examination) checkRestarts(ctx context.Context) (found bool) {
	results := map[restartcheck.Verdict]Result{restartcheck.Unknown: Unknown, restartcheck.Warning: Warning, restartcheck.Refused: Failed}
	for _, r := range x.session.Checks(x.units).Report(ctx, restartcheck.Possible(x.units, x.units.AskedNodes())) {
		if r.Verdict == restartcheck.OK {
			x.note(string(r.Check), OK, "%s", r.Message)
			continue
		}
		// A cordon is routine, and a lost node fails the check of the pods.
		if r.Check == restartcheck.Scheduling || x.onlyFollowers(r.Nodes) {
			r.Verdict = min(r.Verdict, restartcheck.Warning)
		}
		x.add(string(r.Check), results[r.Verdict], r.Fix, "%s", r.Text())
		found = found || r.Verdict >= restartcheck.Warning
	}
	return found
}

// statefulSets returns the StatefulSets of the desired validators and the followers (such as sentries), by name. It
// skips the clusters that cannot be read.
func (x *examination) statefulSets(ctx context.Context) (map[string]*appsv1.StatefulSet, error) {
	sets := map[string]*appsv1.StatefulSet{}
	followers := slices.DeleteFunc(x.order.Followers(), func(o int) bool { return x.units.Each[o].Unknown != nil })
	for cluster, ordinals := range x.order.ByCluster(followers.And(x.readableValidators(strategyCheck))) {
		l, err := x.session.Clients.In(cluster).Kube.AppsV1().StatefulSets(x.network.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, kube.FailedIn(cluster, err)
		}
		for i, set := range l.Items {
			if slices.ContainsFunc(ordinals, func(o int) bool { return x.order.StatefulSet(o) == set.Name }) {
				sets[set.Name] = &l.Items[i]
			}
		}
	}
	return sets, nil
}

// checkUpgradeHazards checks for settings that would hinder an upgrade or a recovery. hindered is true if
// checkRestarts has found a problem.
func (x *examination) checkUpgradeHazards(ctx context.Context, hindered bool) {
	r, err := hazard.OfNetwork(ctx, x.session.Clients, x.network, x.units)
	switch {
	case err != nil:
		x.note(upgradeHazardsCheck, Unknown, "%s", step.Advice(err))
	case len(r.Findings)+len(r.Unchecked) == 0 && !hindered:
		x.note(upgradeHazardsCheck, OK, "no visible setting hinders an upgrade or a recovery")
	}
	x.addHazards(r)
}

func (x *examination) addHazards(r hazard.Report) {
	for _, f := range r.Findings {
		result := Warning
		if f.Kind == hazard.DoubleSignCheck || f.StopsMembers {
			result = Failed
		}
		x.add(string(f.Kind), result, f.Fix, "%s", f.Message)
	}
	for _, f := range r.Unchecked {
		x.note(string(f.Kind), Unknown, "%s", f.Message)
	}
}

// checkClaims checks the PersistentVolumeClaims of all validators' pods. That includes retired validators, which
// need their signing state if they rejoin.
func (x *examination) checkClaims(ctx context.Context, sets map[string]*appsv1.StatefulSet) {
	pods := x.units.Pods()
	before, checked := len(x.checks), 0
	for _, o := range roster.WithoutFollowers(slices.Sorted(maps.Keys(pods))) {
		core := x.clientsOf(o).Kube.CoreV1()
		pod, err := core.Pods(x.network.Namespace).Get(ctx, pods[o].Name, metav1.GetOptions{}) // the listed pods omit their volumes
		if err != nil {
			x.note(claimsCheck, Unknown, "cannot read pod %s: %v", pods[o].Name, err)
			return
		}
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			claim, err := core.PersistentVolumeClaims(x.network.Namespace).Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
			if err != nil {
				x.note(claimsCheck, Unknown, "cannot read PersistentVolumeClaim %s: %v", v.PersistentVolumeClaim.ClaimName, err)
				return
			}
			checked++
			x.checkClaim(ctx, o, claim, sets[x.order.StatefulSet(o)])
		}
	}
	switch {
	case len(x.checks) > before, len(pods) == 0:
	case checked == 0:
		x.note(claimsCheck, Absent, "no validator has a PersistentVolumeClaim, so a new pod may lack the signing state")
	default:
		x.note(claimsCheck, OK, "the data of %d claims outlives an uninstall of the validators", checked)
	}
}

func (x *examination) checkClaim(ctx context.Context, ordinal int, claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) {
	f, found := hazard.Claim(claim, set)
	if !found || claim.Spec.VolumeName == "" { // an unbound claim has no data, and its pod is reported
		return
	}
	f.Fix = commandIn(x.order.Cluster(ordinal), f.Fix)
	volume, err := x.clientsOf(ordinal).Kube.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err):
		x.add(claimsCheck, Unknown, f.Fix, "%s, unless its volume is retained; you do not have permission to read the volume", f.Message)
	case err != nil || volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		x.addOnce(claimsCheck, f)
	}
}

// addOnce adds a hazard unless an earlier finding has the same fix, as the claims of one StatefulSet do.
func (x *examination) addOnce(check string, f hazard.Finding) {
	if !slices.ContainsFunc(x.checks, func(c Check) bool { return c.fix == f.Fix }) {
		x.add(check, Failed, f.Fix, "%s", f.Message)
	}
}
