package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file has the nodes that answer only some queries, and checks that unknown permits nothing (I9).

var hiddenMethods = map[history.Kind]chainmodel.Method{history.HidePeers: chainmodel.MethodPeers, history.HideJailWindow: chainmodel.MethodMayMiss}

// outage is the time in which no node answers a method.
type outage struct{ from, until time.Time }

func (w *world) hide(kind history.Kind, length time.Duration) {
	w.hidden[hiddenMethods[kind]] = outage{time.Now(), time.Now().Add(length)}
	w.extendFaults(length)
}

func (w *world) isHidden(m chainmodel.Method) bool { return time.Now().Before(w.hidden[m].until) }

// checkKnown checks the first deletion of a signing validator's pod by a command. The command cannot
// have had an answer if the method has failed since its start.
func (w *world) checkKnown(j *job, v *validator) {
	planned := j.common.Operation == "" || j.common.Operation == operation.Upgrade || j.common.Operation == operation.Recover
	if planned || !w.mustSign(v) || !w.signsSteadily(w.chain.Validator(v.operator).Key) || j.inherited || time.Since(w.lastBlock) > w.blockTime() {
		return
	}
	w.checkClustersKnown(j, "deletes the pod of "+v.name)
	for _, m := range []chainmodel.Method{chainmodel.MethodPeers, chainmodel.MethodMayMiss} {
		if w.isHidden(m) && w.hidden[m].from.Before(j.began) && (m != chainmodel.MethodPeers || w.needsOwnPeers()) {
			w.violate(Known, "%s deletes the pod of %s without an answer to %s", j.name, v.name, m)
		}
	}
}

// needsOwnPeers reports whether the quorum depends on the connections of the network's own nodes.
func (w *world) needsOwnPeers() bool {
	return !w.quorum(w.chain.Validators(), func(v *validator, _ string) bool { return v.elsewhere != nil })
}

// unknownTo reports whether a job has never been able to read a validator's cluster.
func (w *world) unknownTo(j *job, v *validator) bool {
	return slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.since.Before(j.began) && p.blocks(j.cluster, v.cluster) })
}

// checkClustersKnown checks a command's restart of a signing validator, or its transaction. Only a validator
// that is being removed or replaced may be in a cluster that the command cannot read.
func (w *world) checkClustersKnown(j *job, effect string) {
	if j.common.Operation == "" || j.common.Operation == operation.Replace {
		return
	}
	for _, v := range w.validators {
		if w.unknownTo(j, v) && w.mustSign(v) && !slices.Contains(w.network().Status.Retired, v.name) {
			w.violate(Known, "%s %s, although it cannot read cluster %s of %s", j.name, effect, v.cluster.name, v.name)
		}
	}
}

// checkRecordedClusters checks that the roster keeps the cluster of each staked validator.
func (w *world) checkRecordedClusters() {
	for _, v := range w.validators {
		if w.Clusters == 0 || !w.mustSign(v) {
			continue
		}
		if e := w.entry(v); e.JoinedHeight > 0 && e.Cluster != v.cluster.name {
			w.violate(Known, "%s records the cluster %q for %s, which runs%s", w.writer.name, e.Cluster, v.name, v.cluster.suffix())
		}
	}
}

// checkReportedPods checks that an event does not call a pod missing that has existed since before a partition.
func (w *world) checkReportedPods(note string) {
	if len(w.partitions) == 0 {
		return
	}
	for _, v := range w.validators {
		p := v.cluster.Pod(v.pod)
		if p != nil && w.partitions[0].since.Sub(p.CreationTimestamp.Time) > time.Second && strings.Contains(note, v.name+" has no pod") {
			w.violate(Known, "Rollcall reports that %s has no pod, but its pod exists%s", v.name, v.cluster.suffix())
		}
	}
}
