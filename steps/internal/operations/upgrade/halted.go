package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// whileHalted returns the outcome of a poll on a chain that is still halted after the pods were replaced. It ends
// the wait if a fault needs a user, because the repair needs the lock. A node that runs but does not respond counts
// as starting: it executes the upgrade's block, with all migrations, before it opens its RPC port.
func (w *waiter) whileHalted(ctx context.Context, f *Facts, subjects roster.Ordinals, reconnecting bool) step.Outcome {
	starting, crashing, troubles := w.classifyPods(ctx, f, subjects)
	waiting := cmp.Or(fault.Several(troubles), fmt.Sprintf("a block above height %d", w.record.Height))
	if !plan.HoldAThird(w.s.Network, crashing, subjects) && (len(starting) > 0 || reconnecting) {
		w.haltedSince = time.Time{}
		if len(troubles) == 0 && len(starting) > 0 {
			return step.Waiting(joinNotes(fault.Names(f.Units.Order.Names(starting))+" to start and to run the migrations",
				w.proof.Phase(starting[0])))
		}
		return step.Waiting(waiting)
	}
	if w.haltedSince.IsZero() {
		w.haltedSince, w.diagnosis = time.Now(), ""
	}
	if time.Since(w.haltedSince) <= w.gate.Patience.TroubleAfter {
		return step.Waiting(cmp.Or(w.diagnosis, waiting))
	}
	w.haltedSince = time.Now()
	d, err := w.s.Diagnose(ctx)
	if err != nil {
		return step.Waiting(waiting)
	}
	w.haltCause = *d
	if len(roster.WithoutFollowers(crashing)) == 0 && mayResume(d) {
		w.diagnosis = waiting + ": " + d.Message
		return step.Waiting(w.diagnosis)
	}
	w.doubleSignCheck = w.doubleSignCheck || d.Cause == census.CauseDoubleSignCheck
	return step.Failed(fault.New(fault.TimedOut, "the chain did not resume: %s", fault.Several(append([]string{d.Message}, troubles...))))
}

// mayResume reports whether a halt may end without any action in this network, because other operators' validators
// may still be upgrading.
func mayResume(d *census.Diagnosis) bool {
	return d.MayPass || slices.Contains([]census.Cause{census.CauseUnknown, census.CauseTooLittlePower, census.CauseStarting}, d.Cause)
}

// cutOffHint returns advice on the failed peers that disconnect validators from a chain that has resumed. It is
// empty if no such peer is known.
func (d *deployment) cutOffHint(ctx context.Context) remedy.Advice {
	found, err := d.s.DiagnoseCutOff(ctx)
	if err != nil || found == nil {
		return remedy.None
	}
	return remedy.New("%s; %s", found.Message, found.Next())
}

// classifyPods returns the nodes that are starting, the nodes that crash or have no key, and the error messages of
// their pods.
func (w *waiter) classifyPods(
	ctx context.Context, f *Facts, subjects roster.Ordinals,
) (starting, crashing roster.Ordinals, troubles []string) {
	for _, o := range subjects {
		pod := f.Units.Each[o].Pod
		if pod == nil || pod.DeletionTimestamp != nil {
			starting = append(starting, o)
			continue
		}
		_, responds := f.Nodes[o]
		trouble := w.proof.Trouble(o)
		switch {
		case trouble != "" && workload.LastExit(pod) != nil:
			crashing = append(crashing, o)
			w.doubleSignCheck = w.doubleSignCheck || nodelog.DoubleSignPanic(trouble)
		case !responds && trouble == "" && w.waitsForNoSigner(ctx, o, pod):
			crashing, trouble = append(crashing, o), "the Secret of "+w.s.Order.Name(o)+" has no private key, so its node waits for a remote signer"
		case !responds:
			starting = append(starting, o)
		}
		if trouble != "" {
			troubles = append(troubles, trouble)
		}
	}
	return starting, crashing, troubles
}

// waitsForNoSigner reports whether a pod has started with only a public key, although its validator has no
// remote signer. Its node opens no RPC port, like a node that migrates. Each pod is checked once.
func (w *waiter) waitsForNoSigner(ctx context.Context, ordinal int, pod *corev1.Pod) bool {
	if pod == nil || workload.Ready(pod) {
		return false
	}
	e, started := network.Entry(w.s.Network, ordinal), workload.Started(pod)
	if e == nil || e.RemoteSigner || !w.pending(ordinal) {
		return false
	}
	if started.IsZero() || w.s.Now().Sub(started) < w.gate.Patience.TroubleAfter {
		return false
	}
	keyless, checked := w.keyless[pod.UID]
	if !checked {
		var err error
		keyless, err = gate.LacksPrivateKey(ctx, w.s, ordinal, pod)
		if !fault.Is(err, fault.Transient) {
			w.keyless[pod.UID] = keyless
		}
	}
	return keyless
}

// leftAtHeight reports whether an upgraded node has started and has peers, but stays at the height while the chain
// continues. A different app hash causes that, and may also make the node exit.
func (w *waiter) leftAtHeight(c *census.Census, f *Facts, ordinal int) bool {
	node, responds := f.Nodes[ordinal]
	if !responds {
		return census.ExitedDiverged(f.Units.Each[ordinal].Pod)
	}
	atHeight := node.Height >= w.record.Height && node.Height <= w.record.Height+1
	return node.Peers > 0 && atHeight && c.Height > node.Height+census.Window
}
