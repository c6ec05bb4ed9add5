package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// This file turns a remedy into a command of the simulated user.

var verbs = map[string]history.Kind{
	"roll": history.Roll, "scale": history.Scale, "remove": history.Remove, "replace": history.Replace, "reinstate": history.Reinstate,
	"upgrade": history.Upgrade, "rotate": history.Rotate, "handover": history.Handover, "unjail": history.Unjail, "resync": history.Resync,
	"recover": history.Recover, "tx show": history.SubmitSigned, "tx submit": history.SubmitSigned,
}

// request is a command that the user types without the edits of its kind.
type request struct {
	history.Action
	// further are the names before that of the action's validator.
	further step.Names
	// These are the parameters that no action has.
	from, runAs                               string
	keepOld, abandons, oldIsStopped, outdated bool
}

func (r request) String() string {
	return fmt.Sprintf("%s %v from=%q run-as=%q keep-old=%t abandon-delegations=%t old-is-stopped=%t outdated=%t",
		r.Action, r.further, r.from, r.runAs, r.keepOld, r.abandons, r.oldIsStopped, r.outdated)
}

func (r request) changesKey() bool { return r.Kind == history.Rotate || r.Kind == history.Handover }

func (r request) resyncs() bool { return r.Kind == history.Resync || archiveOf(r.Action) != "" }

// requests returns the commands of a message that fit what the user sees, in the order in which the user tries them.
func (w *world) requests(m message) (all []request) {
	var repeats []request
	for _, c := range slices.Backward(m.Commands()) {
		switch {
		case verbs[c.Name] != "" && !c.External:
			all = append(all, w.requestOf(c))
		case m.failed == nil:
		case c.Type == remedy.TypeRepeat:
			repeats = slices.Insert(repeats, 0, *m.failed)
		case c.Task() == remedy.SetParameter:
			r := *m.failed
			w.setParameter(&r, c.Subject(), "")
			repeats = append(repeats, r)
		}
	}
	slices.SortStableFunc(all, func(a, b request) int { return w.rank(a) - w.rank(b) })
	return slices.DeleteFunc(append(all, repeats...), func(r request) bool { return !w.applies(r) })
}

// rank puts the repair of damaged data first, and the replacement of other data last.
func (w *world) rank(r request) int {
	switch {
	case r.resyncs() && w.needsData(w.validators[r.Validator]):
		return -1
	case r.resyncs():
		return 2
	case r.Kind == history.Unjail:
		return 1
	}
	return 0
}

// applies reports false for a change of a key that the user has not prepared, or has withdrawn, for the resync of a
// sound node, and for the recovery of a running chain.
func (w *world) applies(r request) bool {
	v := w.validators[r.Validator]
	switch {
	case r.changesKey() || r.Kind == history.HandoverOut:
		t := w.entry(v).Transition
		return w.lacksKey(v) || t != nil && (t.Kind == v1alpha1.TransitionHandover || t.Kind == v1alpha1.TransitionRotate)
	case r.resyncs():
		return w.wouldResync(v)
	case r.Kind == history.Recover || r.Kind == history.RecoverImage:
		return w.halted()
	case r.Kind == history.TakeKey && w.lacksKey(v) && w.haltBlocksRelease(v):
		return false
	case r.Kind == history.TakeKey || r.Kind == history.Unjail:
		return v.elsewhere == nil
	case r.Kind == history.Replace: // the model's further keys belong to the external validators
		return !w.Sole
	}
	return true
}

// wouldResync reports whether the user takes a node's data for the cause of its problem.
func (w *world) wouldResync(v *validator) bool {
	if v.elsewhere != nil && !v.arriving {
		return false
	}
	return w.needsData(v) || !w.startedWithoutKey(v) && (!w.follows(v) || w.entry(v).Transition != nil)
}

// requestOf fills in the placeholders of a command.
func (w *world) requestOf(c remedy.Command) (r request) {
	r.Kind = verbs[c.Name]
	if r.Kind == history.SubmitSigned {
		return r
	}
	if r.Kind == history.Upgrade { // the user knows its image and its height
		r.Kind, r.AllowPause = w.lastUpgrade, c.Values[operation.ParamAllowPause] != ""
		return r
	}
	names := strings.Fields(c.Args + " " + strings.ReplaceAll(c.Values[operation.ParamNames], ",", " "))
	if len(names) > 0 {
		last := names[len(names)-1]
		r.further, r.Validator = names[:len(names)-1], w.firstUnavailable()
		if last != "NAME" {
			r.Validator = w.named(last).index
		}
		if r.Kind == history.Roll {
			r.Kind = history.RollOne
		}
	}
	for _, parameter := range slices.Backward(slices.Sorted(maps.Keys(c.Values))) { // floor refines side
		w.setParameter(&r, parameter, c.Values[parameter])
	}
	if r.from != "" && r.keepOld && w.named(r.from).disk.Diverged { // the user decides which side is right
		r.Validator, r.from = w.named(r.from).index, w.validators[r.Validator].name
	}
	return r
}

func (w *world) setParameter(r *request, parameter, value string) {
	switch parameter {
	case operation.ParamNames:
	case operation.ParamAllowPause:
		r.AllowPause = true
	case operation.ParamValidators:
		count, _ := strconv.Atoi(value) // 0 for the placeholder
		r.N = cmp.Or(count, w.ownStaked()+1)
	case operation.ParamNoRollback:
		if r.Kind == history.RollOne || r.Kind == history.RollOneKept {
			r.Kind = history.RollOneKept
		} else {
			r.Kind = history.RollMigrating
		}
	case operation.ParamSide:
		r.Kind = map[string]history.Kind{"in": history.HandoverIn, "out": history.HandoverOut}[value]
	case operation.ParamMinSigningHeight:
		r.Kind = history.TakeKey
	case operation.ParamSnapshot:
		r.Kind, r.from = history.ResyncArchive, ""
	case operation.ParamFrom:
		r.from = value
	case "oldIsStopped":
		r.oldIsStopped = true
	case operation.ParamOutdated:
		r.outdated = true
	case "runAs":
		r.runAs = "1000"
	case operation.ParamKeepOld:
		r.keepOld = true
	case operation.ParamAbandonDelegations:
		r.abandons = true
	case operation.ParamImage:
		r.Kind = history.RecoverImage
	case operation.ParamTo:
		r.Kind, r.Other = history.Move, w.memberNamed(value).index
	default:
		w.must(fmt.Errorf("the simulated user cannot pass the parameter %s", parameter))
	}
}

// ownStaked returns the number of this network's validators that have a stake.
func (w *world) ownStaked() int {
	return count(slices.DeleteFunc(slices.Clone(w.chain.Validators()), func(r chainmodel.Validator) bool { return w.operatedBy(r.Operator).elsewhere != nil }))
}

// lastRequest returns the command of the last operation: the user's own, or else the one that status prints.
func (w *world) lastRequest() *request {
	n, rejected := w.network(), false
	op := n.Status.LastOperation
	if op == nil {
		return nil
	}
	for _, j := range slices.Backward(w.jobs) {
		rejected = rejected || j.file != nil && fault.HasCode(j.err, fault.Refused) // its operation must prepare the transaction again
		if a := j.action; string(j.common.Operation) == op.Type && a.Kind != "" && (!rejected || j.file == nil) {
			return cmp.Or(j.request, &request{Action: history.Action{Kind: a.Kind, Validator: a.Validator, N: a.N, Other: a.Other, AllowPause: a.AllowPause, AndNext: a.AndNext}})
		}
	}
	if c := plan.RetryCommand(op, roster.LayoutOf(n)); verbs[c.Name] != "" {
		return new(w.requestOf(c))
	}
	return nil
}

// typeCommand starts a command. It returns nil for a submission without a transaction.
func (w *world) typeCommand(r request) (j *job) {
	if w.shouldAwaitSignatures() {
		w.sleep(time.Duration(w.chain.Window) * w.blockTime())
	}
	w.sleep(time.Second)
	w.awaitWatcher() // as the plugin does, with its default of --lock-wait
	w.do(func() {
		w.tracef("> as advised, without an edit: %s", r)
		if w.edited(); !w.prepareSubmission(r.Kind) && w.signed == nil {
			return
		}
		w.installSpares(r.Action)
		w.furtherNames = r.further
		j = w.command(r.Action, w.validators[r.Validator])
		j.request, w.furtherNames = &r, nil
		if r.resyncs() {
			j.variables["From"], j.variables["RunAs"], j.variables["KeepOld"] = r.from, r.runAs, r.keepOld
		}
		j.variables["OldIsStopped"] = r.oldIsStopped
		if r.outdated {
			w.limitToOutdated(j)
		}
		if r.abandons {
			j.variables["AbandonDelegations"], w.confirmed = true, true
		}
	})
	w.lastTyped = j
	return j
}

func (w *world) firstUnavailable() int {
	return max(0, slices.IndexFunc(w.validators, func(v *validator) bool {
		r := w.chain.Validator(v.operator)
		return r.Power > 0 && !w.available(v, r.Key)
	}))
}

// shouldAwaitSignatures reports whether the user lets the validators that have just missed blocks sign some, before a
// command restarts them again. If such a validator is still down, the wait would only get it jailed.
func (w *world) shouldAwaitSignatures() bool {
	low := slices.DeleteFunc(slices.Clone(w.chain.Validators()), func(r chainmodel.Validator) bool {
		return r.Status != chain.Bonded || r.Missed <= w.chain.MaxMissed()/4
	})
	isDown := func(r chainmodel.Validator) bool { return !w.available(w.operatedBy(r.Operator), r.Key) }
	return len(low) > 0 && !slices.ContainsFunc(low, isDown) && !w.halted()
}
