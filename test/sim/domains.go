package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/history"
)

// This file models zones, and checks spec.safety.survive.

// nodeOf returns the Kubernetes node of a validator's volume.
func (w *world) nodeOf(v *validator) string {
	if w.Immutable || w.Large {
		return "node-" + strconv.Itoa(v.index/2)
	}
	return "node-" + strconv.Itoa(v.index)
}

// Zone implements cluster.Runtime.
func (w *world) Zone(node string) string {
	if w.Zones == 0 {
		return ""
	}
	index, err := strconv.Atoi(strings.TrimPrefix(node, "node-"))
	w.must(err)
	return fmt.Sprint("zone-", index%w.Zones)
}

// domainOf returns a validator's failure domain of the kind that spec.safety.survive names.
func (w *world) domainOf(v *validator) string {
	if w.Clusters > 0 {
		return v.cluster.name
	}
	if w.Zones == 0 {
		return w.nodeOf(v)
	}
	return w.Zone(w.nodeOf(v))
}

func (w *world) surviveKind() string {
	if w.Clusters > 0 {
		return "cluster"
	}
	if w.Zones == 0 {
		return "node"
	}
	return "zone"
}

// loseZone powers off the Kubernetes nodes that share a validator's zone.
func (w *world) loseZone(v *validator, length time.Duration) {
	w.noTarget = true
	for _, p := range w.allPods() {
		if p.Spec.NodeName != "" && w.domainOf(w.owner(p.Name)) == w.domainOf(v) {
			w.noTarget = false
			w.loseNode(w.owner(p.Name).cluster, p.Spec.NodeName, length)
		}
	}
}

// survives reports whether the bonded validators would keep a quorum without any one domain.
func (w *world) survives() bool {
	total, held := int64(0), map[string]int64{"": 0}
	for _, r := range w.chain.Validators() {
		if r.Status != chain.Bonded {
			continue
		}
		total += r.Power
		if w.operatedBy(r.Operator).elsewhere == nil {
			held[w.domainOf(w.operatedBy(r.Operator))] += r.Power
		}
	}
	return 3*slices.Max(slices.Collect(maps.Values(held))) < total
}

// checkSurvival checks a change of the members that has exited 0, on a network that met its rule
// before. Repairs are allowed to break the rule, so only a history without an outage is judged.
func (w *world) checkSurvival(j *job, a history.Action) {
	changesMembers := slices.Contains([]history.Kind{history.Scale, history.Remove, history.RemoveConfirmed, history.Replace, history.Reinstate}, a.Kind)
	repaired := slices.ContainsFunc(w.validators, func(v *validator) bool { return !v.lastFault.IsZero() || v.missed > 0 || v.handover })
	if w.Survive && j.survived && changesMembers && !w.survives() && !w.excused(repaired, "result: a change after an outage may break spec.safety.survive") {
		w.violate(NoHalt, "%s exits 0, and the loss of one %s would halt the chain", j.name, w.surviveKind())
	}
}
