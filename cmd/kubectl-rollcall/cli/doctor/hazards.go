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
	checkStrategy    = "update strategy"
	checkClaims      = "volume claims"
	checkEmergencies = "upgrade hazards"
	// automaticRollouts is the annotation with which a network's owner accepts a hazardous strategy.
	automaticRollouts = "rollcall.dev/automatic-rollouts"
)

// hazards checks what other tools could do to the validators' workloads.
func (x *examination) hazards(ctx context.Context) {
	if x.units == nil {
		return // the check of the pods has failed
	}
	sets, err := x.statefulSets(ctx)
	if err != nil {
		x.note(checkStrategy, Unknown, "cannot list StatefulSets: %v", err)
		x.note(checkClaims, Unknown, "cannot list StatefulSets: %v", err)
		return
	}
	before := len(x.checks)
	x.strategies(sets)
	if watched := slices.DeleteFunc(x.ordinals(), func(o int) bool { return !x.order.WatchOnly(o) }); len(watched) > 0 {
		x.note(checkStrategy, Differs, "another tool restarts %d of the validators; update them one at a time", len(watched))
	}
	// The restart checks report a Deployment.
	if len(x.checks) == before && len(sets) > 0 && !slices.ContainsFunc(x.ordinals(), func(o int) bool { return x.order.StatefulSet(o) == "" }) {
		x.note(checkStrategy, OK, "a change of a pod template restarts no validator")
	}
	x.claims(ctx, sets)
	x.emergencies(ctx, x.restarts(ctx))
	if fieldmanager.GitOps(x.n) != "" {
		x.results(ctx, slices.SortedFunc(maps.Values(sets), func(a, b *appsv1.StatefulSet) int { return cmp.Compare(a.Name, b.Name) }))
	}
	for _, stale := range x.d.Checks(x.units).StaleSettings(ctx) {
		x.add("node settings", Warning, x.plugin(remedy.Roll(stale.Nodes...)), "%s", stale)
	}
}

// results checks that the GitOps tool which applies the network shows the result of a commit.
func (x *examination) results(ctx context.Context, sets []*appsv1.StatefulSet) {
	r := hazard.Results(ctx, x.d.Clients, x.n, sets)
	if x.addHazards(r); len(r.Findings)+len(r.Unchecked) == 0 {
		x.note(string(hazard.HealthChecks), OK, "%s shows the result of each commit", fieldmanager.GitOps(x.n))
	}
}

// strategies reports the StatefulSets whose rollouts are not paused, with one command for several if adopt can pause them.
func (x *examination) strategies(sets map[string]*appsv1.StatefulSet) {
	unpaused := slices.DeleteFunc(slices.Sorted(maps.Keys(sets)), func(name string) bool {
		_, found := hazard.Strategy(sets[name])
		return !found
	})
	resultOf := func(names ...string) Result {
		if slices.ContainsFunc(x.ordinals(), func(o int) bool { return slices.Contains(names, x.order.StatefulSet(o)) }) {
			return Failed
		}
		return Warning
	}
	reverted := slices.ContainsFunc(unpaused, func(name string) bool { return !hazard.Pausable(sets[name]) })
	switch {
	case len(unpaused) == 0:
	case x.n.Annotations[automaticRollouts] == "true":
		x.note(checkStrategy, Differs, "%s, which the annotation %s accepts", hazard.Unpaused(unpaused), automaticRollouts)
	case len(unpaused) > 1 && !reverted && x.n.Spec.Clusters == nil && adopt.Extends(x.n.Spec.Chain):
		x.add(checkStrategy, resultOf(unpaused...), x.plugin(remedy.PauseRollouts()), "%s", hazard.Unpaused(unpaused))
	default:
		for _, name := range unpaused {
			f, _ := hazard.Strategy(sets[name])
			x.add(checkStrategy, resultOf(name), commandIn(x.order.ClusterOfSet(name), f.Fix), "%s", f.Message)
		}
	}
}

// restarts reports the restart checks, and returns whether they found a problem.
func (x *examination) restarts(ctx context.Context) (found bool) {
	results := map[restartcheck.Verdict]Result{restartcheck.Unknown: Unknown, restartcheck.Warning: Warning, restartcheck.Refused: Failed}
	for _, r := range x.d.Checks(x.units).Report(ctx, restartcheck.Possible(x.units, x.units.AskedNodes())) {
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

// statefulSets returns those of the desired validators and the followers, by name, from the clusters that can be read.
func (x *examination) statefulSets(ctx context.Context) (map[string]*appsv1.StatefulSet, error) {
	sets := map[string]*appsv1.StatefulSet{}
	followers := slices.DeleteFunc(x.order.Followers(), func(o int) bool { return x.units.Each[o].Unknown != nil })
	for cluster, ordinals := range x.order.ByCluster(followers.And(x.readable(checkStrategy))) {
		l, err := x.d.Clients.In(cluster).Kube.AppsV1().StatefulSets(x.n.Namespace).List(ctx, metav1.ListOptions{})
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

// emergencies checks what would hinder an upgrade or a recovery. hindered is true if a restart check has found a problem.
func (x *examination) emergencies(ctx context.Context, hindered bool) {
	r, err := hazard.OfNetwork(ctx, x.d.Clients, x.n, x.units)
	switch {
	case err != nil:
		x.note(checkEmergencies, Unknown, "%s", step.Advice(err))
	case len(r.Findings)+len(r.Unchecked) == 0 && !hindered:
		x.note(checkEmergencies, OK, "no visible setting hinders an upgrade or a recovery")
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

// claims checks the claims of all validators' pods. A retired validator needs its signing state to return.
func (x *examination) claims(ctx context.Context, sets map[string]*appsv1.StatefulSet) {
	pods := x.units.Pods()
	before, checked := len(x.checks), 0
	for _, o := range roster.WithoutFollowers(slices.Sorted(maps.Keys(pods))) {
		core := x.clientsOf(o).Kube.CoreV1()
		pod, err := core.Pods(x.n.Namespace).Get(ctx, pods[o].Name, metav1.GetOptions{}) // a unit's pod has no volumes
		if err != nil {
			x.note(checkClaims, Unknown, "cannot read pod %s: %v", pods[o].Name, err)
			return
		}
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			claim, err := core.PersistentVolumeClaims(x.n.Namespace).Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
			if err != nil {
				x.note(checkClaims, Unknown, "cannot read PersistentVolumeClaim %s: %v", v.PersistentVolumeClaim.ClaimName, err)
				return
			}
			checked++
			x.claim(ctx, o, claim, sets[x.order.StatefulSet(o)])
		}
	}
	switch {
	case len(x.checks) > before, len(pods) == 0:
	case checked == 0:
		x.note(checkClaims, Absent, "no validator has a PersistentVolumeClaim, so a new pod may lack the signing state")
	default:
		x.note(checkClaims, OK, "the data of %d claims outlives an uninstall of the validators", checked)
	}
}

func (x *examination) claim(ctx context.Context, ordinal int, claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) {
	f, found := hazard.Claim(claim, set)
	if !found || claim.Spec.VolumeName == "" { // an unbound claim has no data, and its pod is reported
		return
	}
	f.Fix = commandIn(x.order.Cluster(ordinal), f.Fix)
	volume, err := x.clientsOf(ordinal).Kube.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err):
		x.add(checkClaims, Unknown, f.Fix, "%s, unless its volume is retained; you do not have permission to read the volume", f.Message)
	case err != nil || volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain:
		x.addOnce(checkClaims, f)
	}
}

// addOnce adds a hazard unless an earlier finding has the same fix, as the claims of one StatefulSet do.
func (x *examination) addOnce(check string, f hazard.Finding) {
	if !slices.ContainsFunc(x.checks, func(c Check) bool { return c.fix == f.Fix }) {
		x.add(check, Failed, f.Fix, "%s", f.Message)
	}
}
