package sim

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file checks progress (I10). Once the faults have ended, the user does what Stalled advises.

// maxAdvice is the number of messages after which a network must have settled.
const maxAdvice = 6

// byDoctor starts a diagnosis.
const byDoctor = "doctor: "

var (
	// repair matches a demand to remove a cause that Rollcall cannot remove.
	repair = regexp.MustCompile(`\b(fix|revert|restore|find the cause|check|put) `)
	// otherAdvice matches an edit that the simulated user does not know.
	otherAdvice = regexp.MustCompile(`spec\.|--[a-z]+|Secret|snapshot|stop the other process`)
	// modelRefusal matches an error that the model of the adapter has worded.
	modelRefusal = regexp.MustCompile(`(stake|unjail|rotate) valoper\w+: `)
	// otherEdit matches an edit that precedes a command, and that the simulated user does not know.
	otherEdit        = regexp.MustCompile(`spec\.\w+|p2p\.\w+|rollcall-node image|mount a ConfigMap|annotate --overwrite|stop the other process`)
	largestPower     = regexp.MustCompile(`the largest power that may join now is ([1-9]\d*)`)
	restoreKey       = regexp.MustCompile(`restore the (staked|private) key`)
	waitForReconcile = regexp.MustCompile(`reconcile (continues|completes)`)
	// numbers matches what varies between two messages with the same advice, and keeps the validators' names.
	numbers = regexp.MustCompile(`(validator-\d+\b)|\d+`)
)

// checkRefusal checks that a refusal advises something.
func (w *world) checkRefusal(j *job) {
	if !fault.Is(j.err, fault.Refused) || modelRefusal.MatchString(j.err.Error()) {
		return
	}
	if fault.Describe(j.err).Next == "" && !fault.Message(j.err).HasCommandLine() { // the text of a stalled transition includes its advice
		w.violate(NoDeadEnd, "%s is refused without advice: %v", j.name, j.err)
	}
}

// repairDamage runs the documented remedies of faults that no restart ends, which must work.
func (w *world) repairDamage() {
	w.following = true
	if w.halted() && slices.ContainsFunc(w.validators, w.heldBack) {
		w.typeCommand(history.Action{Kind: history.Recover}, "fix ")
		w.settle()
	}
	if w.Violation != nil || w.hasMistake() || w.badSettings || w.Sole {
		return
	}
	if w.halted() && w.chain.Height() == w.chain.PanicHeight && !w.hasOtherDamage() {
		w.do(w.withdrawUnacceptedKeys)
		remedy := history.RecoverImage
		if started := w.network().Status.Upgrades; len(started) > 0 && !started[0].Applied { // recover names this command
			remedy = w.lastUpgrade
		}
		w.mustSucceed(history.Action{Kind: remedy}, "the binary panics")
	}
	w.repairData()
}

// repairData resyncs the only validator whose data is damaged.
func (w *world) repairData() {
	damaged := slices.DeleteFunc(slices.Clone(w.validators), func(v *validator) bool { return v.disk.Damage == "" || v.cluster.Pod(v.pod) == nil })
	if len(damaged) != 1 || !w.Resyncs || w.halted() || w.Unguarded && !w.ResyncsByJob() || w.lacksKey(damaged[0]) || w.chain.Validator(damaged[0].operator).Power == 0 {
		return
	}
	w.restoreKeys() // the refusal of any command names this edit
	// An upgrade leaves the previous image to a node that has not reached its height, and resync names this edit.
	if set := damaged[0].cluster.StatefulSet(w.setName(damaged[0].index)); w.Each && set != nil && !strings.HasPrefix(cluster.Main(&set.Spec.Template.Spec).Image, w.currentImage()) {
		w.do(func() { w.editTemplate("", "") })
	}
	w.mustSucceed(history.Action{Kind: history.ResyncArchive, Validator: damaged[0].index}, "the data of "+damaged[0].name+" is damaged")
}

// hasOtherDamage reports whether a validator lacks its key, its pod or its data.
func (w *world) hasOtherDamage() bool {
	return slices.ContainsFunc(w.validators, func(v *validator) bool {
		missedUpgrade := v.awaitsRepair() && v.disk.Executed < w.chain.Upgraded().Height-1
		return (v.disk.Damage != "" || missedUpgrade) && v.cluster.Pod(v.pod) != nil || w.mustSign(v) && (w.lacksKey(v) || v.lostState > v.disk.Signed || v.cluster.Pod(v.pod) == nil)
	})
}

func (w *world) lacksKey(v *validator) bool {
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	return key.address != w.chain.Validator(v.operator).Key || !private && v.signerKey == ""
}

// mustSucceed types a command, and lets the network settle. A resync may first demand the roll of a pending template.
func (w *world) mustSucceed(a history.Action, situation string) {
	if w.Violation != nil {
		return
	}
	w.do(w.withdrawCopies) // the refusal of any command names this edit
	j := w.typeCommand(a, "")
	w.await("a command does not end", func() bool { return j.ended })
	if a.Kind == history.ResyncArchive && fault.Is(j.err, fault.Refused) && strings.Contains(step.Line(j.err), "deploy it first") && w.follow(step.Advice(j.err), 0) {
		w.settle()
		j = w.typeCommand(a, "")
		w.await("a command does not end", func() bool { return j.ended })
	}
	signed := false
	if fault.Is(j.err, fault.SignatureRequired) && a.Kind != history.SubmitSigned {
		w.do(func() { signed = w.sign() })
	}
	if signed {
		w.mustSucceed(history.Action{Kind: history.SubmitSigned}, situation)
		return
	}
	if j.err != nil {
		w.violate(NoDeadEnd, "%s, but %s fails: %s", situation, j.name, step.Line(j.err))
	}
	w.settle()
}

// followAdvice follows the messages of Stalled until the condition is gone.
func (w *world) followAdvice() {
	var seen []string
	var previous, other remedy.Advice // other is the last message that does not offer to restore a key
	for w.Violation == nil && w.condition(v1alpha1.ConditionStalled) {
		n := w.network()
		message := network.Advice(n, meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled).Message)
		// A command that is refused before it has the lock leaves the condition as it is.
		if j := w.lastTyped; j != nil && j.err != nil && !j.locked && !fault.Is(j.err, fault.LockBusy) && message == previous {
			message = step.Advice(j.err)
		}
		previous, w.lastTyped = message, nil
		if message = w.diagnosed(message); !restoreKey.MatchString(message.String()) {
			other = message
		}
		gist := numbers.ReplaceAllString(message.String(), "$1")
		attempt := len(slices.DeleteFunc(slices.Clone(seen), func(earlier string) bool { return earlier != gist }))
		stuck := attempt >= max(1, len(changingCommands(message))) || len(seen) == maxAdvice
		// Messages that name each other's commands also offer to undo the edit of a Secret.
		if stuck && slices.ContainsFunc(seen, restoreKey.MatchString) && w.restoreKeys() {
			seen, stuck, attempt, message = nil, false, 0, cmp.Or(other, message)
		}
		if seen = append(seen, gist); stuck || !w.follow(message, attempt) {
			w.giveUp(message, stuck)
			return
		}
		w.settle()
	}
	if w.advised = true; w.halted() {
		w.checkHalt()
	}
}

// diagnosed returns doctor's diagnosis of a halt in place of a message that only refers to doctor.
func (w *world) diagnosed(message remedy.Advice) remedy.Advice {
	switch commands := message.Commands(); {
	case len(commands) == 0 || !commands[len(commands)-1].Is(remedy.Doctor()) || len(changingCommands(message)) > 0:
		return message
	case w.condition(v1alpha1.ConditionReady):
		return remedy.New("%s; the cause has passed, so %s", message, remedy.Again)
	case !w.halted():
		return message
	}
	j := &job{work: func(ctx context.Context, s *step.Session) error {
		if err := cmp.Or(s.Find(ctx), s.Read(ctx)); err != nil {
			return err
		}
		d, err := s.Diagnose(ctx)
		if err == nil {
			message = remedy.New("%s%s; %s", byDoctor, d.Message, d.Next())
		}
		return err
	}}
	w.do(func() { w.start("doctor", j) })
	w.await("doctor does not end", func() bool { return j.ended })
	w.must(j.err)
	w.tracef("> %s", message)
	return message
}

// follow does what a message advises, and reports false if the user does not know how.
func (w *world) follow(advice remedy.Advice, attempt int) bool {
	message, edited := advice.String(), false
	w.do(func() { edited = w.advisedEdit(message) })
	a, known := w.advisedCommand(advice, attempt)
	defer func() { w.furtherNames = nil }()
	switch {
	case known:
		w.typeCommand(a, message)
	case edited:
		w.repeatLastCommand(message)
	case repair.MatchString(message) && w.hasMistake():
		w.do(func() { w.correct(message) })
		w.sleep(comeback + w.stopTime() + w.startTime())
	case waitForReconcile.MatchString(message):
		w.sleep(10 * time.Minute)
	default:
		return false
	}
	return true
}

// restoreKeys puts the staked keys back into the Secrets that have others, and reports whether there were any.
func (w *world) restoreKeys() (restored bool) {
	w.do(func() {
		for _, v := range w.validators {
			restored = w.restoreKey(v) || restored
		}
	})
	return restored
}

func (w *world) restoreKey(v *validator) (restored bool) {
	staked := w.chain.Validator(v.operator)
	// rollcall-node refuses a key that its volume has released, with a remedy that the simulated user does not know.
	moving := v.signerKey != "" || v.elsewhere != nil || v.arriving || v.released != release{}
	if staked.Power == 0 || !w.lacksKey(v) || moving {
		return false
	}
	w.tracef("> restore the staked key of %s", v.name)
	w.edited()
	w.putPrivateKey(v, staked.Key)
	if v.container != nil && !v.container.running() {
		w.extendFaults(cluster.MaxBackoff + comeback + w.startTime()) // until the kubelet starts it again
	}
	return true
}

// giveUp judges a message that the user cannot follow, or has followed in vain.
func (w *world) giveUp(advice remedy.Advice, stuck bool) {
	switch message := advice.String(); {
	case (repair.MatchString(message) || modelRefusal.MatchString(message)) && w.needsRepair(),
		(strings.HasPrefix(message, byDoctor) || strings.Contains(message, "a backup of its volume")) && w.hasOtherDamage():
		w.exempt("advice: it needs a repair of data, a Secret or a binary by the user")
	case !stuck && (advice.HasCommandLine() || otherAdvice.MatchString(message)), stuck && otherEdit.MatchString(message):
		w.exempt("advice: the simulated user does not know the edit or the command")
	case stuck:
		w.violate(NoDeadEnd, "the user has followed the advice, and the network is stalled again: %s", message)
	default:
		w.violate(NoDeadEnd, "Stalled names no command: %s", message)
	}
}

// advisedEdit makes the edits of the chain and of the network that a message names, and reports whether there are any.
func (w *world) advisedEdit(message string) bool {
	byHand := cluster.Options{Manager: "kubectl-patch"}
	switch power := largestPower.FindStringSubmatch(message); {
	case strings.Contains(message, "raise the staking parameter max_validators"):
		w.chain.MaxValidators = w.maxValidators()
	case strings.Contains(message, "remove spec.safety.survive"):
		w.Survive = false
		w.patch(cluster.Networks, networkName, byHand, `{"spec":{"safety":{"survive":null}}}`)
	case strings.Contains(message, "with pub_validator_key.json"):
		a, _ := w.lastCommand()
		w.edit(history.Action{Kind: history.PrepareHandover}, w.validators[a.Validator])
	case strings.Contains(message, "its private consensus key is in cluster"):
		w.withdrawCopies()
	case strings.Contains(message, "give the node an empty one"):
		a, _ := w.lastCommand()
		w.prepareMoveBack(w.validators[a.Validator])
	case w.connectSigner(message):
	case strings.Contains(message, "restore the temporary key"):
		w.withdrawUnacceptedKeys()
	case strings.Contains(message, "correct the pod template") && w.hasMistake():
		w.editTemplate("", "")
	case strings.Contains(message, "remove the entry") && w.halted():
		w.editUpgrades(history.Action{Kind: history.WithdrawUpgrades})
	case power != nil && strings.Contains(message, "spec.stake.amount"):
		w.patch(cluster.Networks, networkName, byHand, `{"spec":{"stake":{"amount":"%s000000stake"}}}`, power[1])
	default:
		return false
	}
	w.tracef("> the edit that Stalled advises")
	w.edited()
	return true
}

// connectSigner starts the signer that a message asks for, if its validator has no stake, and reports whether it did.
func (w *world) connectSigner(message string) bool {
	for _, v := range w.validators {
		if strings.Contains(message, "the remote signer of "+v.name+" is connected") && v.signerKey == "" && w.chain.Validator(v.operator).Power == 0 {
			key, _ := keyIn(v.cluster.Secret(secretName(v.index)))
			v.signerKey = key.address
			return true
		}
	}
	return false
}

// repeatLastCommand runs the command of the last operation again, unless reconcile has started that.
func (w *world) repeatLastCommand(message string) {
	if a, found := w.lastCommand(); found {
		a.AllowPause = a.AllowPause || strings.Contains(message, "again with --allow-pause")
		w.typeCommand(a, message)
	}
}

func (w *world) lastCommand() (history.Action, bool) {
	op, stale := w.network().Status.LastOperation, false
	for _, j := range slices.Backward(w.jobs) {
		stale = stale || isStale(j)
		if op != nil && string(j.common.Operation) == op.Type && j.action.Kind != "" && (!stale || j.file == nil) {
			return history.Action{Kind: j.action.Kind, Validator: j.action.Validator, N: j.action.N, Other: j.action.Other, AllowPause: j.action.AllowPause, AndNext: j.action.AndNext}, true
		}
	}
	return history.Action{}, false
}

// isStale reports whether a submission was refused because its operation must prepare the transaction again.
func isStale(j *job) bool {
	return j.file != nil && j.err != nil && strings.Contains(j.err.Error(), "is stale")
}

// needsRepair reports whether a validator is down for a cause that the simulated user cannot remove.
func (w *world) needsRepair() bool {
	return slices.ContainsFunc(w.validators, func(v *validator) bool {
		r := w.chain.Validator(v.operator)
		if v.disk.Damage != "" && v.cluster.Pod(v.pod) != nil && !w.Resyncs {
			return true
		}
		return r.Power > 0 && v.elsewhere == nil && (w.lacksKey(v) || (v.awaitsRepair() || v.disk.Damage != "") && !w.available(v, r.Key))
	})
}

func (w *world) firstUnavailable() int {
	return max(0, slices.IndexFunc(w.validators, func(v *validator) bool {
		r := w.chain.Validator(v.operator)
		return r.Power > 0 && !w.available(v, r.Key)
	}))
}

// typeCommand runs a command without the edits of its kind, after the corrections that a message demands.
func (w *world) typeCommand(a history.Action, message string) (j *job) {
	// A validator that has just missed blocks is restarted again only after it has signed some.
	if slices.ContainsFunc(w.chain.Validators(), w.lowOnBlocks) && !w.halted() {
		w.sleep(time.Duration(w.chain.Window) * w.blockTime())
	}
	w.do(func() {
		w.tracef("> as advised, without an edit: %s", a)
		w.edited()
		if repair.MatchString(message) {
			w.correct(message)
		}
	})
	w.sleep(time.Second)
	w.awaitWatcher() // as the plugin does, with its default of --lock-wait
	w.do(func() {
		w.installSpares(a)
		j = w.command(a, w.validators[a.Validator])
	})
	w.lastTyped = j
	return j
}

// hasMistake reports whether the user's template is broken, or predates an upgrade.
func (w *world) hasMistake() bool {
	t := w.template
	return w.lacksFix() || t.behavior == crashes || t.behavior == staysSilent || t.behavior == failsProbe || strings.HasSuffix(t.image, missingTag) || w.reverted && !strings.HasPrefix(t.image, w.currentImage())
}

// lacksFix reports whether a new node would get the binary that panics at a past height.
func (w *world) lacksFix() bool {
	return w.chain.PanicHeight > 0 && w.chain.Height() > w.chain.PanicHeight && !strings.Contains(w.template.image, fixedTag)
}

// correct corrects the settings and the template. It deletes a broken pod if the message asks to fix it.
func (w *world) correct(message string) {
	w.edited()
	if w.badSettings = false; w.hasMistake() || strings.Contains(message, "put the upgraded image") {
		w.editTemplate("", "")
	}
	if w.lacksFix() {
		w.setTemplate(template{image: w.template.image + fixedTag, edits: w.template.edits + 1})
	}
	for _, p := range w.allPods() {
		if strings.Contains(message, "fix the pod and") && broken(&p.Spec) {
			w.stoppedByFault(w.owner(p.Name), 0, visibleInAPI)
			w.owner(p.Name).cluster.Evict(p)
		}
	}
}

// requestRestart restarts the weakest validator of a healthy network that can spare it, which must succeed.
func (w *world) requestRestart() {
	records := w.chain.Validators()
	if w.Violation != nil || w.state() != ready || w.Sole || w.Topology != "" || w.badSettings || w.hasMistake() || w.needsRepair() ||
		w.chain.MaxMissed() < 4*int64(w.RestartSeconds) || w.SlowStop {
		return
	}
	for _, v := range w.validators {
		if !w.mustSign(v) || !w.quorum(records, func(other *validator, _ string) bool { return other != v }) {
			continue
		}
		w.mustSucceed(history.Action{Kind: history.RollOne, Validator: v.index}, "the network is healthy and can spare "+v.name)
		return
	}
}

func (w *world) lowOnBlocks(r chainmodel.Validator) bool {
	return r.Status == chain.Bonded && r.Missed > w.chain.MaxMissed()/4
}

// repeatStalledMoves repeats a move that has stalled before its release, once the clusters are connected.
// Its user is present, because the validator misses blocks until it has its key.
func (w *world) repeatStalledMoves() {
	for _, v := range w.validators {
		if !v.movable || v.moveRepeated || len(w.partitions) > 0 || w.lockHolder() != "" {
			continue
		}
		if t := w.entry(v).Transition; t != nil && t.ToCluster != "" && t.Stalled != "" && t.MinSigningHeight == 0 {
			var j *job
			v.moveRepeated = true
			w.tracef("> repeat the stalled move of %s", v.name)
			w.do(func() {
				j = w.command(history.Action{Kind: history.Move, Validator: v.index, Other: w.memberNamed(t.ToCluster).index}, v)
			})
			w.await("a command does not end", func() bool { return j.ended })
		}
	}
}
