package sim

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// This file has the user's part of handover --to, and its checks.

// destinationLimit is how long the user waits for the node in the destination.
const destinationLimit = 30 * time.Second

// prepareMove syncs a node in the destination, and takes the private key out of the source's Secret. It
// reports false if the user cannot do that.
func (w *world) prepareMove(a history.Action, v *validator) (prepared bool) {
	var c *validator
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	if t := w.entry(v).Transition; t != nil && v.movable && (t.ToCluster == history.ClusterName(a.Other) || t.FromCluster == history.ClusterName(a.Other)) {
		w.do(func() { w.prepareReturn(a, v) })
		return true
	}
	w.do(func() {
		entry, content := publicEntry, key.public
		if v.signerKey == "" {
			entry, content = privateEntry, consensusKeys()[len(consensusKeys())-1-len(w.counterparts)].private
		}
		c = w.installCounterpart(v, w.clusters[a.Other], 1, entry, content)
		if c != nil {
			c.signerKey = v.signerKey
		}
	})
	if c == nil || !w.clock.RunUntil(destinationLimit, func() bool { return c.container.running() && c.container.Ready() }) {
		return false
	}
	w.do(func() {
		v.movable, c.movable = true, true
		// A user who cannot reach the source tries the command anyway.
		if private && w.reaches(v.cluster, v.cluster) {
			w.replaceSecret(v, publicEntry, key.public)
		}
	})
	return true
}

// prepareReturn takes the key back from a destination, unless the command only repeats the move.
func (w *world) prepareReturn(a history.Action, v *validator) {
	if key, private := keyIn(v.cluster.Secret(secretName(v.index))); private && v.cluster.index != a.Other && !w.lacksKey(v) {
		w.replaceSecret(v, publicEntry, key.public)
		v.keyDueAt = time.Now().Add(destinationLimit)
	}
}

// checkDestination checks that a key is not given to a cluster from which Rollcall could not take it back.
func (w *world) checkDestination(c *validator) {
	lost := func(p *partition) bool {
		return time.Since(p.since) > comeback && p.blocks(w.writer.cluster, c.cluster)
	}
	if w.writer != nil && slices.Contains(w.writer.restarted, w.validators[c.index]) && slices.ContainsFunc(w.partitions, lost) {
		w.violate(Known, "%s gives %s to cluster %s, which it cannot read", w.writer.name, c.name, c.cluster.name)
	}
}

// followMoves makes a counterpart the validator once the roster names its cluster, if the user has asked for that move.
func (w *world) followMoves() {
	for i, c := range w.counterparts {
		v := w.validators[c.index]
		if !c.movable || w.entry(v).Cluster != c.cluster.name {
			continue
		}
		w.tracef("%s now belongs to cluster %s", v.name, c.cluster.name)
		if v.signerKey == "" {
			w.checkReleased(v, w.chain.Validator(v.operator).Key)
			w.checkDestination(c)
		}
		c.blame, c.specified, c.signatures, c.paused = v.blame, c.cluster, v.signatures, v.paused
		w.validators[c.index], w.counterparts[i] = c, v
	}
}

// deliverKeys puts a released key into the Secret of its new cluster.
func (w *world) deliverKeys() {
	for _, v := range w.validators {
		if !v.movable || v.signerKey != "" || time.Now().Before(v.keyDueAt) || !w.lacksKey(v) || !w.reaches(v.cluster, v.cluster) {
			continue
		}
		if t := w.entry(v).Transition; t != nil && t.Resync == nil && t.MinSigningHeight > 0 {
			w.tracef("the user puts the key of %s into its Secret%s", v.name, v.cluster.suffix())
			w.putPrivateKey(v, w.chain.Validator(v.operator).Key)
			v.released = release{} // by the signing state that comes with it
		}
	}
}

// unmoved returns how the network differs from a finished move.
func (w *world) unmoved(a history.Action) string {
	v := w.validators[a.Validator]
	key := w.chain.Validator(v.operator).Key
	switch {
	case v.cluster.index != a.Other:
		return v.name + " still belongs to cluster " + v.cluster.name
	case w.mustSign(v) && !v.container.signed && !w.faultSince(v, w.began):
		return v.name + " has not signed" + v.cluster.suffix()
	}
	for _, c := range w.counterparts {
		if held, private := keyIn(c.cluster.Secret(secretName(c.index))); c.container.running() && c.container.key == key || c.movable && private && held.address == key {
			return "the private key of " + v.name + " is still" + c.cluster.suffix()
		}
	}
	return ""
}
