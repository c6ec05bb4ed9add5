package membership

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/pending"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Scale starts and stops pods until the desired validators run. silence bounds the double-sign check, which waits
// until the keys of the new pods have not signed for a number of blocks.
func Scale(
	ctx context.Context, s *step.Session, finishers pending.Finishers, patience readiness.Patience, silence step.Limit,
) (step.Result, error) {
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return step.Result{}, err
	}
	if err := checkDirection(s, c); err != nil {
		return step.Result{}, err
	}
	if c.Units.Foreign() {
		return step.Result{Message: "the validators' pods are managed by another tool"}, nil
	}
	pods := c.Units.After(s.Wanted)
	if operation.Of(s.Part()).OnlyStakes() { // leaving pods are stopped later
		pods = pods.And(c.Units.Asked())
	}
	if err := mayStop(c, pods); err != nil {
		if !s.Idle(ctx, c) {
			return step.Result{}, err
		}
		c, err = s.Take(ctx, census.Options{Wanted: s.Wanted, Next: true})
		if err == nil {
			err = mayStop(c, pods)
		}
		if err != nil {
			return step.Result{}, err
		}
	}
	if err := refuseCutOff(ctx, s, c, pods); err != nil {
		return step.Result{}, err
	}
	if c, err = awaitSafeStart(ctx, s, c, pods, silence); err != nil {
		return step.Result{}, err
	}
	changed, err := runPods(ctx, s, c, pods)
	if err != nil {
		return step.Result{}, err
	}
	if !changed {
		return step.Result{Message: "already scaled to " + plan.Count(len(pods), "pod")}, nil
	}
	msg := describeScaling(c, pods)
	s.Event(ctx, network.Normal, "Scaled", msg)
	if operation.Of(s.Part()).OnlyStakes() {
		err = finishers.FinishOnceRunning(ctx, s, patience)
	}
	return step.Result{Message: msg}, err
}

// describeScaling returns the step's message. It counts pods rather than validators, because a removed validator or
// one that has not joined yet may also have a pod.
func describeScaling(before *census.Census, pods roster.Ordinals) string {
	from := len(before.Units.Asked())
	if set := before.Units.Set; set != nil {
		return fmt.Sprintf("StatefulSet %s scaled from %d to %d at height %d", set.Name, from, len(pods), before.Height)
	}
	return fmt.Sprintf("scaled to %d validator pods at height %d, from %d", len(pods), before.Height, from)
}

// checkDirection checks that the number of pods has not moved past the desired count since the plan.
func checkDirection(s *step.Session, c *census.Census) error {
	err := plan.Direction(string(s.Part()), c, s.Wanted)
	switch {
	case err == nil || s.Part() == s.Common.Operation:
		return err
	case operation.Of(s.Part()).OnlyStakes(): // a later step of the replacement stops the surplus pods
		return nil
	}
	return fault.New(fault.Config, "%s needs %d running validators, but only %d are running", s.Common.Operation, len(s.Wanted), c.Running()).
		Hint("start the missing pods: %s", remedy.Scale(len(s.Wanted)))
}

// StartPods starts the missing pods of the desired validators, with the double-sign check of Scale. It stops no pod.
func StartPods(ctx context.Context, s *step.Session, limit step.Limit) error {
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return err
	}
	pods := c.Units.After(s.Wanted).And(c.Units.Asked())
	if c, err = awaitSafeStart(ctx, s, c, pods, limit); err != nil {
		return err
	}
	_, err = runPods(ctx, s, c, pods)
	return err
}

// runPods makes exactly the given pods run. It reads the ValidatorNetwork again, because an upgrade may have been
// staged since the plan.
func runPods(ctx context.Context, s *step.Session, c *census.Census, pods roster.Ordinals) (changed bool, err error) {
	n, err := s.Store.Get(ctx)
	if err != nil {
		return false, err
	}
	if err := plan.RefuseCopy(n, c.Units, pods); err != nil {
		return false, err
	}
	if err := gate.DeleteSurplus(ctx, s, c, c.Units.Asked().Without(pods)); err != nil {
		return false, err
	}
	return gate.Scale(ctx, s, c.Units, pods)
}

// mayStop refuses to stop the pod of a validator that is in the consensus set or still staked. pods are the pods
// that keep running.
func mayStop(c *census.Census, pods roster.Ordinals) error {
	var inSet, staked []string
	for _, v := range c.Validators {
		if pods.Has(v.Ordinal) || !c.Units.Each[v.Ordinal].Asked {
			continue
		}
		// A restarted node loads the key in its Secret, even if no handover operation has approved that key.
		if v.Elsewhere() && v.Node != nil && v.Node.Address != v.Identity.Address {
			if _, member := c.Set.Find(v.Node.Address); member {
				return fault.New(fault.Refused, "%s is not stopped, because its node runs with key %s of the consensus set",
					c.Title(v.Ordinal), v.Node.Address).
					Hint("if the source network still signs, %s and delete the pod now; otherwise finish the move: %s",
						remedy.UseTemporaryKey.As("restore the temporary key in the Secret"),
						remedy.Handover(c.Units.Order.Name(v.Ordinal)).With(operation.ParamSide, "in").With(operation.ParamFloor, "HEIGHT"))
			}
		}
		switch s := v.Record.Status; {
		case v.Member != nil:
			inSet = append(inSet, fmt.Sprintf("%s (power %d)", c.Title(v.Ordinal), v.Member.Power))
		case s == chain.Bonded || s == chain.Waiting: // may be in the set with the next block
			staked = append(staked, fmt.Sprintf("%s (%s)", c.Title(v.Ordinal), s))
		}
	}
	if len(inSet) == 0 && len(staked) == 0 {
		return nil
	}
	why := "they are still in the consensus set: " + strings.Join(inSet, ", ")
	if len(inSet) == 0 {
		why = "they are still staked: " + strings.Join(staked, ", ")
	}
	return fault.New(fault.Refused, "cannot stop validator pods at height %d, because %s; %s", c.Height, why, c.Power).
		Hint("unstake them first with a scale-down: %s", remedy.ScaleN())
}

// refuseCutOff refuses to stop the pods outside pods if a remaining validator needs them to reach its peers.
func refuseCutOff(ctx context.Context, s *step.Session, c *census.Census, pods roster.Ordinals) error {
	leaving := c.Units.Asked().Without(pods)
	if len(leaving) == 0 {
		return nil
	}
	s.ReadMesh(ctx, c)
	return plan.RefuseCutOff(c, leaving)
}

// awaitSafeStart waits until the new pods can start without double-signing. It returns the census (the snapshot of
// pods, nodes and chain) that shows this. For a validator that has just left, the wait takes 20 blocks.
func awaitSafeStart(
	ctx context.Context, s *step.Session, c *census.Census, pods roster.Ordinals, limit step.Limit,
) (*census.Census, error) {
	history, first := pollHistory{podGoneAt: map[int]int64{}}, c.Height
	err := s.WaitBlocks(ctx, "the double-sign check of new pods",
		limit, time.Second, func(ctx context.Context, pulse *step.Pulse) (_ step.Outcome, err error) {
			if c == nil {
				if c, err = s.Take(ctx, census.Options{Wanted: s.Wanted}); err != nil {
					return step.Outcome{}, err
				}
			}
			history.grew = c.Height > first || pulse.Blocks() > 0
			history.halted = pulse.HaltSuspected()
			waiting, err := mayStart(ctx, s, c, pods, history)
			if waiting == "" && err == nil {
				return step.Done(), nil
			}
			c = nil // the next poll takes a new census
			return step.Waiting(waiting), err
		})
	return c, err
}

// pollHistory holds what the earlier polls of the double-sign check have observed.
type pollHistory struct {
	grew   bool // the chain has produced a block since the first poll
	halted bool
	// podGoneAt is the height at which each validator was first seen without a pod, by ordinal.
	podGoneAt map[int]int64
}

// blocksUntilSilent returns the number of blocks until a signature is plan.Silence blocks old.
func blocksUntilSilent(signed, now int64) int { return int(signed + plan.Silence - now) }

// mayStart refuses to start a second process for a key that is signing elsewhere. It returns what a validator
// without a pod must wait for, or "" if all may start. On a halted chain no key signs, and the validators must start
// for the chain to resume.
func mayStart(
	ctx context.Context, s *step.Session, c *census.Census, pods roster.Ordinals, history pollHistory,
) (waiting string, err error) {
	var starting []census.Validator
	for _, v := range c.Validators {
		if v.Elsewhere() && network.Entry(s.Network, v.Ordinal).RemoteSigner {
			continue // its pod gets no private key, and another network signs with that key
		}
		// A surplus pod that the StatefulSet controller has not deleted yet keeps running, so no new process starts.
		if pods.Has(v.Ordinal) && !c.Units.Each[v.Ordinal].Asked && !c.Units.Lingers(v.Ordinal) {
			if v.Pod != nil {
				return fmt.Sprintf("the old pod of %s to terminate, so that no second process starts with its key", c.Title(v.Ordinal)), nil
			}
			if history.podGoneAt[v.Ordinal] == 0 {
				history.podGoneAt[v.Ordinal] = c.Height
			}
			starting = append(starting, v)
		}
	}
	if len(starting) == 0 {
		return "", nil
	}
	if len(c.Commits) == 0 {
		return "", fault.New(fault.Transient, "the chain has no commit yet to check for signatures").
			Hint("%s after the chain has produced a few blocks", remedy.CommandAgain)
	}
	lastHeight := c.Commits[len(c.Commits)-1].Height
	commits, err := s.Recent(ctx, c, lastHeight, plan.Silence)
	if err != nil {
		return "", err
	}
	if n := int64(len(commits)); n < min(plan.Silence, lastHeight) && !history.halted {
		return fmt.Sprintf("%d blocks to check for signatures: the nodes have %d, starting at height %d%s",
			plan.Silence, n, lastHeight-n+1, c.Takes(int(plan.Silence-n))), nil
	}
	return checkSilence(c, starting, commits, history)
}

// checkSilence searches the recent commits for votes of the starting validators. Its results are those of mayStart.
func checkSilence(c *census.Census, starting []census.Validator, commits []chain.Commit, history pollHistory) (waiting string, err error) {
	lastHeight := c.Commits[len(c.Commits)-1].Height
	for _, v := range starting {
		title := c.Title(v.Ordinal)
		for _, commit := range slices.Backward(commits) {
			if !commit.Voted(v.Identity.Address) {
				continue
			}
			switch podGoneAt := history.podGoneAt[v.Ordinal]; {
			case history.halted && c.Units.Order.IsRetired(v.Ordinal): // not staked, and the higher pods of its StatefulSet need its pod
			case v.Member == nil: // it signed while it was in the set, and cannot sign now
				return fmt.Sprintf("the key of %s to sign nothing for %d blocks: it signed block %d of %d%s",
					title, plan.Silence, commit.Height, lastHeight, c.Takes(blocksUntilSilent(commit.Height, lastHeight))), nil
			case history.halted:
			case !history.grew:
				return fmt.Sprintf("a block after height %d; without one, the chain is halted and %s may start", c.Height, title), nil
			case commit.Height <= podGoneAt+plan.MaxLate: // while its own pod still ran
				return fmt.Sprintf("the key of %s to sign nothing for %d blocks: it signed block %d of %d; its pod has been gone since block %d%s",
					title, plan.Silence, commit.Height, lastHeight, podGoneAt, c.Takes(blocksUntilSilent(commit.Height, lastHeight))), nil
			default:
				return "", fault.New(fault.Refused, "the key %s of %s signed block %d, although %s is not running here: starting it would double-sign",
					v.Identity.Address, title, commit.Height, title).
					Hint("%s, wait %d blocks, and %s", remedy.StopSigner.As("stop the other process that uses the key"), plan.Silence,
						remedy.CommandAgain)
			}
		}
	}
	return "", nil
}
