package sim

import (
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
