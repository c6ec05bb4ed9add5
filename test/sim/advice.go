package sim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
)

// This file checks progress (I10). Once the faults have ended, the user follows the typed remedies of
// Stalled, and never reads its text.

// maxAdvice is the number of remedies after which a network must have settled.
const maxAdvice = 24

// message is advice that the user has received.
type message struct {
	remedy.Advice
	// failed is the command that the advice is about; nil if the user cannot repeat it.
	failed *request
}

// attempts are the remedies that the user has tried since the last change.
type attempts map[string]attempt

type attempt int

const (
	notTried attempt = iota
	carriedOut
	// hadNoEffect is a command that has failed before it restarted a node.
	hadNoEffect
)

// first records an attempt, and reports whether it is new.
func (a attempts) first(what ...any) bool {
	key := fmt.Sprint(what...)
	if a[key] != notTried {
		return false
	}
	a[key] = carriedOut
	return true
}

// checkRefusal checks that a refusal advises something.
func (w *world) checkRefusal(j *job) {
	// The text of a stalled transition includes its advice.
	if fault.HasCode(j.err, fault.Refused) && fault.Describe(j.err).Next == "" && len(fault.Message(j.err).Commands()) == 0 {
		w.violate(NoDeadEnd, "%s is refused without advice: %v", j.name, j.err)
	}
}

// followAdvice follows the messages of Stalled until the condition is gone. Once the remedies of a
// message are used up, the user returns to the alternatives of the earlier ones.
func (w *world) followAdvice() {
	var received []message // the newest first
	tried, height := attempts{}, w.chain.Height()
	w.lastTyped = nil
	for round := 0; w.Violation == nil && w.condition(v1alpha1.ConditionStalled); round++ {
		if w.halted() && w.chain.Height() != height { // another halt
			tried, height = attempts{}, w.chain.Height()
		}
		stalled := w.stalledMessage()
		received = slices.Insert(received, 0, stalled)
		// Stalled lacks the error of a command that has had no lock, or after which reconcile has failed again.
		if j := w.lastTyped; j != nil && j.err != nil {
			received = slices.Insert(received, 0, message{step.ErrorAdvice(j.err), j.request})
		}
		tried.reconsider(w.lastTyped)
		w.lastTyped = nil
		switch {
		case len(stalled.Commands()) == 0:
			w.violate(NoDeadEnd, "Stalled names no remedy: %s", stalled)
		case round == maxAdvice || !w.followAny(received, tried, round):
			w.violate(NoDeadEnd, "the user has followed the advice, and the network is stalled again: %s", stalled)
		default:
			w.settle()
		}
	}
	w.advised = true
	if w.Violation == nil && w.halted() {
		w.checkHalt()
	}
}

// reconsider forgets the attempts that a command has made worth repeating. j may be nil.
func (a attempts) reconsider(j *job) {
	if j == nil {
		return
	}
	if len(j.restarted)+len(j.bonded) > 0 {
		a.forgetFailures()
	} else if j.err != nil {
		a[j.request.String()] = hadNoEffect
	}
	if j.err == nil || fault.HasCode(j.err, fault.SignatureRequired) {
		delete(a, request{Action: history.Action{Kind: history.SubmitSigned}}.String())
	}
}

func (a attempts) forgetFailures() {
	maps.DeleteFunc(a, func(_ string, result attempt) bool { return result == hadNoEffect })
}

func (w *world) stalledMessage() message {
	n := w.network()
	return message{network.AdviceFromMessage(n, meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled).Message), w.lastRequest()}
}

// followAny tries one further remedy, and reports false if none is left. The user makes a concession
// only when no repair or command is left, or many have not helped.
func (w *world) followAny(received []message, tried attempts, round int) bool {
	if w.halted() { // status prints the diagnosis beside the condition
		diagnosis, place := message{w.diagnose(), received[0].failed}, 1
		if diagnosis.names(remedy.Upgrade()) && !w.upgradeAccepted() { // no other repair lasts without the binary
			place = 0
		}
		received = slices.Insert(slices.Clone(received), place, diagnosis)
	}
	ways := []func(message, attempts) bool{w.follow, w.investigate, w.concede}
	if round == maxAdvice/2 {
		slices.Reverse(ways)
	}
	for _, try := range ways {
		if slices.ContainsFunc(received, func(m message) bool { return try(m, tried) }) {
			return true
		}
	}
	return false
}

func (m message) names(c remedy.Command) bool {
	return slices.ContainsFunc(m.Commands(), c.HasSameTypeAndName)
}

func (m message) asksFor(t remedy.Task) bool {
	return slices.ContainsFunc(m.Commands(), func(c remedy.Command) bool { return c.Task() == t })
}

// follow makes the repairs of a message, and types one of its commands.
func (w *world) follow(m message, tried attempts) bool {
	// The user has edited a Secret on purpose, and first tries to finish that change.
	finishes := slices.ContainsFunc(w.requests(m), func(r request) bool { return r.changesKey() && tried[r.String()] == notTried })
	repaired := w.carryOut(m, func(c remedy.Command) bool {
		return !(finishes && c.Task() == remedy.RestoreKey) && w.repair(c.Task(), m) || w.keepVolume(c)
	})
	return w.continueWith(m, tried, repaired)
}

// continueWith types the next command of a message. After a change, every command is worth another attempt.
func (w *world) continueWith(m message, tried attempts, changed bool) bool {
	all := w.requests(m)
	if changed {
		if clear(tried); m.failed != nil && w.applies(*m.failed) {
			all = append(all, *m.failed)
		}
	}
	for _, r := range all {
		if tried.first(r) {
			w.typeCommand(r)
			return true
		}
	}
	return changed
}

// investigate follows a message that leaves the cause to the user, who reads the nodes' logs and the
// troubleshooting guide, and then repeats the command.
func (w *world) investigate(m message, tried attempts) bool {
	inspections := []remedy.Command{remedy.Doctor(), remedy.Status(), remedy.History(), remedy.RunAgainToResume, remedy.Kubectl("logs")}
	withdrawn := m.failed != nil && !w.applies(*m.failed) // only the drift keeps its refusal in the status
	if !m.asksFor(remedy.FixNode) && !withdrawn && !slices.ContainsFunc(inspections, m.names) {
		return false
	}
	guide := message{Advice: w.troubleshoot()}
	if w.halted() { // nothing continues by itself after a repair
		guide.failed = m.failed
	}
	if (w.hasMistake() || w.hasBrokenFlags()) && w.follow(guide, tried) {
		return true
	}
	deletion := message{Advice: remedy.FixNode.WithText("delete the pods that have an outdated Secret or template").Advice()}
	if w.carryOut(deletion, func(remedy.Command) bool { return w.forEach(w.replaceOutdatedPod) }) {
		return w.continueWith(m, tried, true)
	}
	return w.follow(guide, tried) || w.follow(message{remedy.RunAgain.Advice(), m.failed}, tried) || withdrawn && w.removeDrift(tried)
}

// removeDrift deploys a pending template, and confirms the count, as the condition Drifted asks.
func (w *world) removeDrift(tried attempts) bool {
	pending := slices.ContainsFunc(w.allSets(), func(set *appsv1.StatefulSet) bool { return set.Status.UpdatedReplicas < set.Status.Replicas })
	return !w.halted() && (pending && w.follow(message{Advice: remedy.Roll().Advice()}, tried) || w.follow(message{Advice: remedy.Scale(w.ownStaked()).Advice()}, tried))
}

// concede gives up a rule of the spec or the chain, the requested count or a pending edit, repairs a volume by hand, or waits.
func (w *world) concede(m message, tried attempts) bool {
	if w.carryOut(m, w.relax) {
		return w.continueWith(m, tried, true)
	}
	if m.asksFor(remedy.ChooseCount) && w.follow(message{remedy.Scale(w.ownStaked()).Advice(), nil}, tried) {
		return true
	}
	restores := func(c remedy.Command) bool {
		return (c.Task() == remedy.RestoreData || c.Task() == remedy.FixNode && w.halted()) && w.forEach(w.restoreData)
	}
	if w.carryOut(m, restores) {
		return w.continueWith(m, tried, true)
	}
	if w.carryOut(m, func(c remedy.Command) bool { return c.Task() == remedy.FixTemplate && w.revertPendingEdits() }) {
		return w.continueWith(m, tried, true)
	}
	if m.asksFor(remedy.Wait) && tried.first(remedy.Wait) {
		w.tracef("> wait, as advised")
		w.sleep(10 * time.Minute)
		tried.forgetFailures()
		return true
	}
	// The user may have carried out a task before reading the message.
	done := slices.ContainsFunc(m.Commands(), func(c remedy.Command) bool { return c.Task() != "" })
	return done && w.follow(message{remedy.RunAgain.Advice(), m.failed}, tried)
}

// carryOut offers each remedy of a message to do, and reports whether that has changed anything.
func (w *world) carryOut(m message, do func(remedy.Command) bool) (changed bool) {
	w.do(func() {
		for _, c := range m.Commands() {
			if do(c) {
				w.tracef("> as advised: %s", c)
				w.count(adviceTable, c.Name, succeeded)
				w.edited()
				changed = true
			}
		}
	})
	switch {
	case !changed:
	case w.halted() && m.names(remedy.Recover()): // the user restarts the nodes next, and does not wait for the kubelet
		w.sleep(time.Second)
	default:
		w.sleep(max(time.Second, time.Until(w.faultsUntil)))
	}
	return changed
}

// diagnose returns doctor's advice for a halt. The advice for a missing key begins with a task that has no typed
// remedy, which the user carries out at once.
func (w *world) diagnose() (advice remedy.Advice) {
	var keyIsMissing bool
	j := &job{work: func(ctx context.Context, s *step.Session) error {
		if err := cmp.Or(s.FindNetwork(ctx), s.ReadNetwork(ctx)); err != nil {
			return err
		}
		d, err := s.DiagnoseHalt(ctx)
		if err == nil {
			advice = remedy.New("%s; %s", d.Message, d.FullAdvice())
			keyIsMissing = d.Reason == census.CauseKeyMismatch
		}
		return err
	}}
	w.do(func() { w.start("doctor", j) })
	w.await("doctor does not end", func() bool { return j.ended })
	w.must(j.err)
	w.tracef("> doctor: %s", advice)
	if keyIsMissing {
		w.do(func() { w.forEach(w.copySigningState) })
	}
	return advice
}
