package transition

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// SigningState is CometBFT's priv_validator_state.json for a key whose last signature is a
// precommit at the height.
func SigningState(height int64) string {
	return fmt.Sprintf(`{"height":"%d","round":0,"step":3}`, height)
}

// ReleaseKey makes the previous signer of a Handover transition stop, waits until the key has
// been silent, and records the minimum signing height. also changes the status in the same write.
// With that the source network's part of a handover between two networks is complete.
func (g *Gate) ReleaseKey(ctx context.Context, ordinal int, limit step.Limit, also func(n *v1alpha1.ValidatorNetwork, height int64)) (height int64, err error) {
	t, title, one := g.pending(ordinal), g.s.Order.Title(ordinal), roster.Ordinals{ordinal}
	if t.Pod != "" {
		g.s.Log.Info("restarting " + g.names(one) + " without its private key")
		err := g.recreate(ctx, one)
		if fault.Is(err, fault.Refused) { // the validator still signs
			_, dropped := g.dropUntouched(ctx, one)
			err = errors.Join(err, dropped)
		}
		if err != nil {
			return 0, err
		}
	}
	height, err = g.awaitSilence(ctx, ordinal, limit)
	if errors.Is(err, errStrayed) { // a pod without a key cannot try the template before the jailing is near
		if err := g.restoreRevision(ctx, ordinal); err != nil {
			return 0, err
		}
		t = g.pending(ordinal)
		height, err = g.awaitSilence(ctx, ordinal, limit)
	}
	switch {
	case fault.Is(err, fault.Refused) && t.Pod == "": // nothing has changed
		return 0, errors.Join(err, g.drop(ctx, ordinal))
	case fault.Is(err, fault.Refused):
		return 0, g.Stall(ctx, one, err)
	case err != nil:
		return 0, err
	}
	t.MinSigningHeight = height
	message := fmt.Sprintf("the previous signer of %s stopped below height %d: give the new signer the key and the signing state %s, and start it", title, height, SigningState(height))
	if t.Side == plan.Out {
		t, message = nil, Released(title, height)
	}
	err = g.Record(ctx, func(n *v1alpha1.ValidatorNetwork) {
		network.NoteSigners(n, map[int]bool{ordinal: true})
		if network.SetTransition(n, ordinal, t); t == nil {
			network.SendAway(n, ordinal)
		}
		also(n, height)
	})
	if err == nil {
		g.s.Event(ctx, network.Normal, "KeyReleased", message)
	}
	return height, err
}

// Released is the result of a handover in the source network.
func Released(title string, height int64) string {
	return fmt.Sprintf("%s released its key at height %d: put the key into the destination network's Secret, then run in that network: kubectl rollcall handover NAME --in --floor %d", title, height, height)
}

// awaitSilence waits until the previous pod is gone, the new one has no private key, and the key
// has not voted for plan.Silence blocks. It returns the chain's height then.
func (g *Gate) awaitSilence(ctx context.Context, ordinal int, limit step.Limit) (height int64, err error) {
	t, name := g.pending(ordinal), g.s.Order.Name(ordinal)
	var q quiet
	keyless, yields := t.Pod == "", false
	err = g.s.WaitBlocks(ctx, "the previous signer to stop", limit, time.Second, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		if yields = g.upgradeWaits(ctx, pulse); yields {
			return true, "", nil
		}
		c, err := g.Census(ctx, ordinal)
		if err != nil {
			return false, "", err
		}
		v, title := c.Get(ordinal), c.Title(ordinal)
		if v.Pod != nil && string(v.Pod.UID) == t.Pod && !control.Disabled("handover-silence") {
			return false, "pod " + v.Pod.Name + " to be gone", nil
		}
		if t.Pod != "" && g.strayed(ordinal, c.Units.Each[ordinal]) {
			return false, "", errStrayed
		}
		if len(c.Observers()) == 0 && !control.Disabled("witness-lag") {
			q.discountLag(c.Commits, c.Height, g.s.Now())
		}
		q.hear(c.Commits, v.Identity.Address, c.Height)
		if !keyless {
			report := g.keyReport(ctx, v.Pod)
			if report == hasKey {
				return false, "", fault.New(fault.Refused, "the new pod of %s still has the private key: the kubelet serves a cached Secret, or the key was restored", title).
					Hint("do not start the new signer; check the Secret, then run: kubectl rollcall handover %s", name)
			}
			keyless = report == noKey
		}
		if q.broken() && !control.Disabled("handover-silence") {
			return false, "", fault.New(fault.Refused, "the key of %s signed block %d, although its previous signer was gone at block %d: a new signer would double-sign", title, q.voted, q.gone).
				Hint("do not start the new signer; stop the process that signs, then run: kubectl rollcall handover %s", name)
		}
		height = c.Height
		if left := plan.Silence - q.blocks(); left > 0 && !control.Disabled("handover-silence") {
			return false, fmt.Sprintf("the key of %s to be silent for %d blocks (%d so far)%s", title, plan.Silence, q.blocks(), c.Takes(left)), nil
		}
		if q.lagging() {
			return false, "a witness to report a block from after the previous signer stopped", nil
		}
		return keyless, "the new pod of " + title + " to report that it has no private key", nil
	})
	if yields {
		return 0, fault.New(fault.TimedOut, "the chain halted during the handover of %s, and an upgrade is pending", g.s.Order.Title(ordinal)).
			Hint("do not start the new signer yet; the upgrade continues the handover: kubectl rollcall upgrade")
	}
	return height, err
}

// keyState is what a pod reports about its private key.
type keyState int

const (
	keyUnknown keyState = iota // it has not started yet
	hasKey
	noKey // or it cannot report: then only the key's silence is evidence
)

// reportsKey reports whether a pod's node starts through rollcall-node.
func reportsKey(p *corev1.Pod) bool {
	return nodepod.Runs(workload.NodeContainer(p))
}

// keyReport reads from rollcall-node's log which key it has loaded.
func (g *Gate) keyReport(ctx context.Context, p *corev1.Pod) keyState {
	if p == nil {
		return keyUnknown
	}
	if !reportsKey(p) {
		return noKey
	}
	log, err := workload.LogHead(ctx, g.s.Clients, p)
	if errors.Is(err, workload.ErrNoLogs) {
		g.s.Log.Warn("the key that the new pod loaded is not checked", "error", step.Line(err))
		return noKey
	}
	for line := range strings.Lines(log) {
		var report struct {
			RemoteSigner *bool `json:"remoteSigner"`
		}
		switch {
		case json.Unmarshal([]byte(line), &report) != nil || report.RemoteSigner == nil:
		case *report.RemoteSigner:
			return noKey
		default:
			return hasKey
		}
	}
	return keyUnknown
}

// quiet follows the commits since the previous signer of a key is gone.
type quiet struct {
	gone   int64 // the height when that was first seen
	voted  int64 // the last block that the key voted for
	missed int64 // the last commit that was not read
	seen   int64 // the last commit that was read
	// goneAt is the time when that was first seen, if only witnesses reported the height.
	goneAt time.Time
}

// discountLag moves gone up to the last block that was produced before the signer was gone. A
// witness may be behind, and then reports votes later that the previous signer has cast in time.
func (q *quiet) discountLag(commits []chain.Commit, height int64, now time.Time) {
	if q.gone == 0 {
		q.gone, q.goneAt = height, now
	}
	for _, k := range commits {
		if !k.Time.IsZero() && k.Time.Before(q.goneAt) {
			q.gone = max(q.gone, k.Height)
		}
	}
}

// lagging reports whether the witnesses may still lack blocks that the previous signer has signed.
func (q *quiet) lagging() bool { return !q.goneAt.IsZero() && q.seen <= q.gone+plan.MaxLate }

// hear takes in the latest commits.
func (q *quiet) hear(commits []chain.Commit, address string, height int64) {
	if q.gone == 0 {
		q.gone = height
	}
	for _, k := range commits {
		if k.Height <= q.seen {
			continue
		}
		if k.Height > q.seen+1 {
			q.missed = k.Height - 1
		}
		if q.seen = k.Height; k.Voted(address) {
			q.voted = k.Height
		}
	}
}

// blocks is the number of blocks for which the key has been silent.
func (q *quiet) blocks() int { return int(q.seen - max(q.voted, q.missed)) }

// broken reports whether the key signs although its previous signer is gone.
func (q *quiet) broken() bool { return q.voted > q.gone+plan.MaxLate }

// GiveKey restarts the destination network's pod, which has run without the key.
func (g *Gate) GiveKey(ctx context.Context, ordinal int) error {
	if g.pending(ordinal).Pod == "" {
		return nil
	}
	g.s.Log.Info("restarting " + g.s.Order.Name(ordinal) + ", which gets the key")
	return g.recreate(ctx, roster.Ordinals{ordinal})
}

// AwaitSigner waits until the new signer of a Handover transition signs, and completes it.
func (g *Gate) AwaitSigner(ctx context.Context, ordinal int) error {
	t, title, one := g.pending(ordinal), g.s.Order.Title(ordinal), roster.Ordinals{ordinal}
	if t.RemoteSigner {
		action := fmt.Sprintf("%s to sign: give its new signer the key and the signing state %s, and start it", title, SigningState(t.MinSigningHeight))
		var overtaken error
		err := g.awaitUser(ctx, ordinal, action, func(ctx context.Context) (bool, error) {
			c, err := g.Census(ctx, ordinal)
			if err != nil {
				return false, err
			}
			v := c.Get(ordinal)
			if replaced := v.Pod != nil && string(v.Pod.UID) != t.Pod; replaced && v.Node != nil && !v.Node.Runs(t.ToKey) {
				return false, g.Stall(ctx, one, fault.New(fault.Refused, "the new signer of %s has a different key: %s instead of %s", title, v.Node.Address, t.ToKey).
					Hint("give the signer this validator's key, then run: kubectl rollcall handover %s", g.s.Order.Name(ordinal)))
			}
			synced, _ := c.Synced(v)
			overtaken = g.overtaken(ctx, c, ordinal)
			return c.SignedSince(t.ToKey, t.MinSigningHeight) > 0 || v.Member == nil && synced || overtaken != nil, nil
		})
		if err := errors.Join(err, overtaken); err != nil {
			return err
		}
	}
	return g.conclude(ctx, one, nil)
}
