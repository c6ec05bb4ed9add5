// Package roll is the step that restarts validators, or brings them their workload's present
// template, one after another.
//
// It guarantees that the next one is restarted only when the last one signs again: blocks
// above the height at which its new pod was ready, told by another validator's node; that
// silent ones go first, and that nobody who signs goes while another one of this deployment
// is silent, or when blocks would stop meanwhile; and that all sign at its end. A node may
// lose its peers when they get new addresses: then it is restarted once more. A validator
// that doesn't sign with a new template gets the old one back, and the others stay as they
// are. Kubernetes restarts none of them by itself afterwards. Killed anywhere, it goes on
// where it was. It never touches a volume, nor what a key has signed.
//
// For an upgrade it replaces all of them together, each only when its node has stopped at the
// upgrade's height: the new program can't run before, and the old one not afterwards. Then it
// proves that blocks go on, and that each validator signs them. Nothing is put back.
package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/network"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/workload"
	"github.com/rollcall-dev/rollcall/steps/waitready"
)

// Config of the step.
type Config struct {
	step.Common
	waitready.Patience
	AtOnce        int        `split_words:"true" default:"1" desc:"most validators to restart at once, if the others can spare them; the first one that signs always goes alone"`
	SettleTimeout step.Limit `split_words:"true" default:"10 blocks, at least 1m" desc:"how long to wait for a silent validator, or for enough live power, before a restart is refused"`
}

// Step is roll.
var Step = step.New("roll", "restart validators one after another, each proven to sign before the next", roll, step.UnderLock("nobody is restarted"))

func roll(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Rolling == nil {
		return step.Result{Message: "nobody is to be restarted"}, nil
	}
	r := roller{s: s, c: c, Rolling: *p.Rolling, times: map[int]int{}, change: s.Change()}
	if err := s.Workload.Park(ctx, s.Wanted, r.change); err != nil {
		return step.Result{}, err
	}
	if r.Upgrade != nil {
		return r.upgrade(ctx, p)
	}
	restarted := 0
	for {
		batch, err := r.next(ctx, restarted > 0)
		if err == nil && len(batch) > 0 {
			err = r.restart(ctx, batch)
		}
		if err != nil {
			return step.Result{}, err
		}
		if len(batch) == 0 {
			break
		}
		restarted += len(batch)
	}
	msg := fmt.Sprintf("%s restarted, and all sign again; longest gap between blocks %s", plan.Count(restarted, "validator"), r.gap.Round(100*time.Millisecond))
	return step.Result{Message: msg, Outputs: map[string]string{"restarted": strconv.Itoa(restarted)}}, nil
}

// roller restarts the validators of one plan.
type roller struct {
	s *step.Session
	c Config
	plan.Rolling
	change workload.Change
	gap    time.Duration   // the longest between two blocks so far
	times  map[int]int     // how often this run has restarted a validator
	signed workload.Wanted // those that this run has seen sign
	// silence is how long the batch that is restarted may be silent before the chain jails one
	// of it; 0 when that isn't known, and in an upgrade, where all are.
	silence time.Duration
}

// look takes a census, and notes how far apart the last blocks were.
func (r *roller) look(ctx context.Context, subjects ...int) (*census.Census, error) {
	c, err := r.s.Take(ctx, census.Options{Wanted: r.s.Wanted, Subjects: subjects})
	if err != nil {
		return nil, err
	}
	for i := 1; i < len(c.Commits); i++ {
		r.gap = max(r.gap, c.Commits[i].Time.Sub(c.Commits[i-1].Time))
	}
	return c, nil
}

// next waits until validators may be restarted, and returns them; none when all are done.
// The first one that signs always goes alone: it is the trial.
func (r *roller) next(ctx context.Context, tried bool) (batch []census.Validator, err error) {
	atOnce := 1
	if tried {
		atOnce = r.c.AtOnce
	}
	var refusal error
	err = r.s.WaitBlocks(ctx, "the next restart", r.c.SettleTimeout, time.Second, func(ctx context.Context, _ *step.Pulse) (bool, string, error) {
		c, err := r.look(ctx)
		if err != nil {
			return false, "", err
		}
		r.noteSigning(c)
		if err := r.refuseJailed(c); err != nil {
			return false, "", err
		}
		left := r.Left(c).And(r.fellSilent(c))
		if len(left) == 0 {
			batch = nil
			quiet := r.quiet(c)
			if quiet == "" {
				return true, "", nil
			}
			refusal = fault.New(fault.TimedOut, "%s: silent since others were restarted", quiet).Hint("look at its node's log: has it peers?")
			return false, quiet + " to sign", nil
		}
		if r.Template == "" { // the plan of a plain restart names none
			r.Template = c.Units.Templates(r.Ordinals)
		}
		if r.templateChanged(c) {
			return false, "", r.refuseTemplate(ctx)
		}
		var waitFor string
		batch, waitFor, refusal = plan.NextRestart(r.s.Network, c, left, atOnce)
		if waitFor != "" {
			refusal = fault.New(fault.Refused, "nobody is restarted: waited for %s", waitFor).Hint("find out why it is silent; to restart that one: kubectl rollcall roll NAME")
		}
		if refusal == nil {
			refusal = r.bears(ctx, c, batch)
		}
		if refusal != nil {
			waitFor = step.Line(refusal)
		}
		return refusal == nil, waitFor, nil
	})
	if fault.Is(err, fault.TimedOut) && refusal != nil {
		return nil, refusal
	}
	return batch, err
}

// bears refuses a restart that could have a validator jailed, as it has missed too many blocks
// of late. It notes how long the batch may be silent.
func (r *roller) bears(ctx context.Context, c *census.Census, batch []census.Validator) error {
	r.silence = 0
	a, ok := r.s.Adapter.(chain.Jailer)
	if !ok {
		return nil
	}
	for _, v := range batch {
		if v.Member == nil || !c.Alive(v.Identity.Address) {
			continue // it takes no harm
		}
		blocks, err := a.MayMiss(ctx, v.Identity)
		if err != nil {
			r.s.Log.Debug("the chain doesn't say after how many missed blocks it jails", "error", step.Line(err))
			return nil
		}
		may := time.Duration(blocks) * c.Interval
		if may < plan.Outage {
			return fault.New(fault.Refused, "restarting %s could have it jailed: it may miss only %s, and a restart takes up to %s", c.Title(v.Ordinal), census.Blocks(int(blocks), c.Interval), plan.Outage).
				Hint("run again when it has signed more blocks")
		}
		if r.silence == 0 || may < r.silence {
			r.silence = may
		}
	}
	return nil
}

// patience is how long a batch's pods may be in trouble: with a new template, only as long as
// there is time for two outages, there and back.
func (r *roller) patience() waitready.Patience {
	p := r.c.Patience
	if r.Fresh && r.silence > 0 {
		const look = 5 * time.Second // what passes by itself should get a chance
		p.TroubleAfter = min(p.TroubleAfter, max(look, r.silence-2*plan.Outage))
	}
	return p
}

// late reports whether a batch with a new template has been silent for so long that there is
// just time for one more outage, to put it back, before the chain jails one of it.
func (r *roller) late(fresh bool, silent time.Duration) bool {
	return fresh && r.silence > 0 && silent > max(plan.Outage, r.silence-plan.Outage)
}

// attempts is how often a validator is restarted at most, and how often its pod may come back
// old when it was to get the new template.
const attempts = 3

// restart restarts a batch, and waits until it signs again. One that doesn't with a new
// template gets the old one back.
func (r *roller) restart(ctx context.Context, batch []census.Validator) error {
	names := make([]string, len(batch))
	pods := make([]*corev1.Pod, 0, len(batch))
	for i, v := range batch {
		r.times[v.Ordinal]++
		names[i] = r.s.Order.Name(v.Ordinal)
		if v.Pod != nil {
			pods = append(pods, v.Pod)
		}
	}
	all := strings.Join(names, ", ")
	for range attempts {
		r.s.Log.Info("restarting "+all, "newTemplate", r.Fresh)
		if err := r.s.Workload.Restart(ctx, pods, r.Fresh, r.change); err != nil {
			return err
		}
		old, err := r.prove(ctx, batch, pods, r.Fresh)
		if err != nil {
			return r.putBack(ctx, batch, all, err)
		}
		if !old {
			r.s.Event(ctx, network.Normal, "Restarted", all+" restarted, and signs again")
			return nil
		}
		if pods, err = r.present(ctx, batch); err != nil {
			return err
		}
	}
	return fault.New(fault.Refused, "%s came back with the old template %d times: somebody sets the StatefulSet's update strategy back", all, attempts).
		Hint("let its manifest say updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}")
}

// present returns a batch's pods as they are now.
func (r *roller) present(ctx context.Context, batch []census.Validator) (pods []*corev1.Pod, err error) {
	u, err := r.s.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, v := range batch {
		if p := u.Each[v.Ordinal].Pod; p != nil {
			pods = append(pods, p)
		}
	}
	return pods, nil
}

// prove waits until the validators of a batch have new pods, have caught up, and have signed
// blocks since. old reports that a pod came back with the old template though it was to get a
// fresh one.
func (r *roller) prove(ctx context.Context, batch []census.Validator, before []*corev1.Pod, fresh bool) (old bool, err error) {
	n := min(int(r.s.Network.Spec.Safety.SignedBlocks), census.Window)
	subjects := make([]int, len(batch))
	for i, v := range batch {
		subjects[i] = v.Ordinal
	}
	ready := map[int]int64{} // the height at which a new pod was first seen ready
	trouble, began := waitready.NewWatcher(r.s, r.patience()), time.Now()
	var hopeless error
	limit := step.Limit{Blocks: int64(3 * n), Floor: r.c.ReadyTimeout}
	err = r.s.WaitBlocks(ctx, "restarted validators to sign again", limit, r.c.ReadyPoll, func(ctx context.Context, _ *step.Pulse) (bool, string, error) {
		c, err := r.look(ctx, subjects...)
		if err != nil {
			var waitFor string
			waitFor, hopeless = r.unheard(ctx, trouble, subjects)
			if fault.Is(err, fault.Transient) && (waitFor != "" || hopeless != nil) {
				return hopeless != nil, waitFor, nil //nolint:nilerr // the pods tell more
			}
			return false, "", err
		}
		if hopeless = trouble.Look(ctx, c.Units, subjects); hopeless != nil {
			return true, "", nil //nolint:nilerr // told below
		}
		var waiting []string
		for _, o := range subjects {
			if replaced(before, c.Units.Each[o].Pod) && c.Units.Each[o].Old && fresh && !r.templateChanged(c) {
				old = true
				return true, "", nil
			}
			w := r.missing(c, o, before, ready, trouble, n)
			if w == "" {
				continue
			}
			v := c.Get(o)
			silent := v.Member != nil && (ready[o] == 0 || c.SignedSince(v.Identity.Address, ready[o]) == 0)
			if silent && r.late(fresh, time.Since(began)) {
				hopeless = fault.New(fault.TimedOut, "the chain would soon jail %s, which has still %s", c.Title(o), w)
				return true, "", nil
			}
			waiting = append(waiting, c.Title(o)+" "+w)
		}
		return len(waiting) == 0, fault.Several(waiting), nil
	})
	return old, r.s.AskForSigners(errors.Join(err, hopeless), subjects)
}

// unheard says what keeps the pods of validators, for when no node answers: all may have been
// restarted together. hopeless is what waiting can't help.
func (r *roller) unheard(ctx context.Context, trouble *waitready.Watcher, subjects []int) (waitFor string, hopeless error) {
	u, err := r.s.Workload.List(ctx)
	if err != nil {
		return "", nil //nolint:nilerr // then only the nodes' silence is told
	}
	hopeless = trouble.Look(ctx, u, subjects)
	var all []string
	for _, o := range subjects {
		if t := trouble.Text(o); t != "" {
			all = append(all, t)
		}
	}
	return fault.Several(all), hopeless
}

// replaced reports whether a pod is another one than before, and not ending.
func replaced(before []*corev1.Pod, p *corev1.Pod) bool {
	return p != nil && p.DeletionTimestamp == nil && !slices.ContainsFunc(before, func(b *corev1.Pod) bool { return b.UID == p.UID })
}

// missing says what the proof of a restarted validator lacks; empty when it is complete.
func (r *roller) missing(c *census.Census, ordinal int, before []*corev1.Pod, ready map[int]int64, trouble *waitready.Watcher, n int) string {
	v, p := c.Get(ordinal), c.Units.Each[ordinal].Pod
	switch {
	case !replaced(before, p):
		return "to get a new pod"
	case v.Elsewhere(): // it may have no key, and never get ready
		return ""
	case !workload.Ready(p):
		delete(ready, ordinal)
		if t := trouble.Text(ordinal); t != "" {
			return "to be ready: " + t
		}
		return "to be ready"
	case ready[ordinal] == 0:
		ready[ordinal] = c.Height
	}
	if ok, why := c.Synced(v); !ok {
		return why
	}
	switch {
	case v.Member != nil:
		if k := c.SignedSince(v.Identity.Address, ready[ordinal]); k < n {
			return fmt.Sprintf("to sign %d blocks in a row (%d so far)%s", n, k, c.Takes(n-k))
		}
	case v.Record.Status == chain.Jailed:
		return "to be unjailed: it missed too many blocks"
	}
	return ""
}

// putBack gives a batch the template back that it had, and returns why.
func (r *roller) putBack(ctx context.Context, batch []census.Validator, all string, why error) error {
	if !r.Fresh || ctx.Err() != nil || !fault.Is(why, fault.TimedOut) {
		return why
	}
	r.s.Log.Warn("putting back "+all, "error", step.Line(why))
	pods, err := r.present(ctx, batch)
	if err == nil {
		err = r.s.Workload.Restart(ctx, pods, false, r.change)
	}
	if err == nil {
		_, err = r.prove(ctx, batch, pods, false)
	}
	if err != nil {
		return errors.Join(why, fmt.Errorf("put %s back: %w", all, err))
	}
	r.s.Event(ctx, network.Warning, "PutBack", all+" has the old template again: "+step.Line(why))
	return fault.New(fault.TimedOut, "%s didn't sign with the new template, and has the old one again: %w", all, why).
		Hint("mend the template, and run again; those before it keep the new one")
}
