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
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file explains why a chain is still halted after an upgrade has replaced the pods. It distinguishes nodes that
// are only slow, for example because of a migration, from nodes that need a user.

// pollWhileHalted returns the outcome of one poll on a chain that is still halted. It ends the wait if a user must
// intervene, because the repair needs the network's lock, which this run holds. A node that runs but does not respond
// counts as starting: it executes the upgrade's block, with all migrations, before it opens its RPC port.
func (w *actionWaiter) pollWhileHalted(
	ctx context.Context, observed *Observation, upgradedNodes roster.Ordinals, reconnecting bool,
) step.PollResult {
	starting, crashing, podErrors := w.classifyPods(ctx, observed, upgradedNodes)
	waiting := cmp.Or(fault.JoinClauses(podErrors), fmt.Sprintf("a block above height %d", w.record.Height))
	if !plan.HaveThirdOfPower(w.session.Network, crashing, upgradedNodes) && (len(starting) > 0 || reconnecting) {
		w.haltedSince = time.Time{}
		if len(podErrors) == 0 && len(starting) > 0 {
			return step.Waiting(joinNotes(fault.JoinNames(observed.NodeStates.Layout.Names(starting))+" to start and to run the migrations",
				w.verifier.StartPhase(starting[0])))
		}
		return step.Waiting(waiting)
	}
	if w.haltedSince.IsZero() {
		w.haltedSince, w.diagnosis = time.Now(), ""
	}
	if time.Since(w.haltedSince) <= w.runner.Timeouts.TroubleAfter {
		return step.Waiting(cmp.Or(w.diagnosis, waiting))
	}
	w.haltedSince = time.Now()
	diagnosis, err := w.session.DiagnoseHalt(ctx)
	if err != nil {
		return step.Waiting(waiting)
	}
	w.haltCause = *diagnosis
	if len(roster.WithoutFollowers(crashing)) == 0 && mayResumeWithoutAction(diagnosis) {
		w.diagnosis = waiting + ": " + diagnosis.Message
		return step.Waiting(w.diagnosis)
	}
	w.failedDoubleSignCheck = w.failedDoubleSignCheck || diagnosis.Reason == census.CauseDoubleSignCheck
	return step.Failed(fault.New(fault.TimedOut, "the chain did not resume: %s", fault.JoinClauses(append([]string{diagnosis.Message}, podErrors...))))
}

// mayResumeWithoutAction reports whether a halt might end without any action in this network, because validators that
// other companies run may still be upgrading.
func mayResumeWithoutAction(diagnosis *census.Diagnosis) bool {
	return diagnosis.MightResolveItself || slices.Contains([]diag.Reason{census.CauseUnknown, census.CauseTooLittlePower, census.CauseStarting},
		diagnosis.Reason)
}

// failedPeersAdvice returns advice if validators cannot reach a chain that has resumed, because their peers have
// failed. It is empty if no such peer is known.
func (run *upgradeRun) failedPeersAdvice(ctx context.Context) remedy.Advice {
	found, err := run.session.DiagnoseDisconnection(ctx)
	if err != nil || found == nil {
		return remedy.None
	}
	return remedy.New("%s; %s", found.Message, found.FullAdvice())
}

// classifyPods returns the nodes that are starting, the nodes that crash or have no key, and the error messages of
// their pods.
func (w *actionWaiter) classifyPods(
	ctx context.Context, observed *Observation, upgradedNodes roster.Ordinals,
) (starting, crashing roster.Ordinals, podErrors []string) {
	for _, ordinal := range upgradedNodes {
		pod := observed.NodeStates.ByOrdinal[ordinal].Pod
		if pod == nil || pod.DeletionTimestamp != nil {
			starting = append(starting, ordinal)
			continue
		}
		_, responds := observed.Nodes[ordinal]
		podError := w.verifier.PodProblem(ordinal)
		switch {
		case podError != "" && workload.LastExit(pod) != nil:
			crashing = append(crashing, ordinal)
			w.failedDoubleSignCheck = w.failedDoubleSignCheck || nodelog.HasDoubleSignPanic(podError)
		case !responds && podError == "" && w.waitsForNonexistentSigner(ctx, ordinal, pod):
			crashing, podError = append(crashing, ordinal),
				w.session.Layout.Name(ordinal)+" has started without its private key, so its node waits for a remote signer"
		case !responds:
			starting = append(starting, ordinal)
		}
		if podError != "" {
			podErrors = append(podErrors, podError)
		}
	}
	return starting, crashing, podErrors
}

// waitsForNonexistentSigner reports whether a pod has started with only a public key, although its validator has no
// remote signer. Such a node never opens its RPC port, and so looks like a node that runs a migration. Each start of
// its container is checked once.
func (w *actionWaiter) waitsForNonexistentSigner(ctx context.Context, ordinal int, pod *corev1.Pod) bool {
	if pod == nil || workload.IsReady(pod) {
		return false
	}
	member, started := network.RosterEntryOf(w.session.Network, ordinal), workload.StartedAt(pod)
	if member == nil || member.RemoteSigner || !w.hasUpgradeTransition(ordinal) {
		return false
	}
	if started.IsZero() || w.session.Now().Sub(started) < w.runner.Timeouts.TroubleAfter {
		delete(w.keylessPods, pod.UID) // a restarted container has read the Secret again
		return false
	}
	keyless, checked := w.keylessPods[pod.UID]
	if !checked {
		var err error
		keyless, err = gate.LacksPrivateKey(ctx, w.session, ordinal, pod)
		// A node loads its key only when it starts, so it keeps waiting after a user has restored the Secret.
		keyless = keyless || gate.ReadKeyState(ctx, w.session, pod) == gate.KeyNotLoaded
		if !fault.HasCode(err, fault.Transient) {
			w.keylessPods[pod.UID] = keyless
		}
	}
	return keyless
}

// isStuckAtHeight reports whether an upgraded node has started and has peers, but stays at the height while the chain
// continues. A different app hash causes that, and may also make the node exit.
func (w *actionWaiter) isStuckAtHeight(snapshot *census.Census, observed *Observation, ordinal int) bool {
	node, responds := observed.Nodes[ordinal]
	if !responds {
		return census.ExitedWithWrongAppHash(observed.NodeStates.ByOrdinal[ordinal].Pod)
	}
	atHeight := node.Height >= w.record.Height && node.Height <= w.record.Height+1
	return node.Peers > 0 && atHeight && snapshot.Height > node.Height+census.CommitWindow
}
