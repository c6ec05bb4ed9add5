package census

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/halt"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// witnessTimeout bounds the query of one witness, including its retries.
	witnessTimeout = 4 * time.Second
	// witnessGrace is how long to wait for the other witnesses after the first has reported a recent block.
	witnessGrace = time.Second
)

var errSlowWitness = fault.New(fault.Transient, "no response in time")

// Witness is an entry of spec.chain.witnesses: an RPC node of the chain that is not a validator of this network.
// It provides an independent view of the chain. After a query, either Node or Err is set.
type Witness struct {
	Number   int            // its position in the list, from 1
	Endpoint chain.Endpoint // empty if the address is unusable
	Node     *chain.Node
	Err      error // why it cannot be used

	follower bool // it is also an entry of spec.workload.followers
}

// Title names the witness in a sentence, without its credentials.
func (w Witness) Title() string {
	if w.Endpoint == "" {
		return fmt.Sprintf("witness %d", w.Number)
	}
	return fmt.Sprintf("witness %d (%s)", w.Number, w.Endpoint)
}

func (w *Witness) reject(err error) { w.Node, w.Err = nil, err }

// WitnessesOf returns a network's witnesses, and the endpoints of those with a usable address. A missing
// credential makes only that witness unavailable. The endpoints omit followers (spec.workload.followers), which an
// adapter must treat as the network's own nodes.
func WitnessesOf(n *v1alpha1.ValidatorNetwork) (all []Witness, usable []chain.Endpoint) {
	for i, address := range n.Spec.Chain.Witnesses {
		filled, err := chain.FillCredentials(address)
		if err == nil {
			_, err = comet.URL(chain.Endpoint(filled))
		}
		w := Witness{Number: i + 1, Err: err}
		w.follower = slices.Contains(FollowerEndpoints(n), chain.Endpoint(filled))
		if err == nil {
			w.Endpoint = chain.Endpoint(filled)
		}
		if err == nil && !w.follower {
			usable = append(usable, w.Endpoint)
		}
		all = append(all, w)
	}
	return all, usable
}

// AskWitnesses queries every witness for its latest block. A witness of another chain is an error, unless it is a follower;
// any other failure is recorded in that witness.
func (t *Taker) AskWitnesses(ctx context.Context) ([]Witness, error) {
	if len(t.Witnesses) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	deadline := time.AfterFunc(witnessTimeout, func() { cancel(errSlowWitness) })
	defer deadline.Stop()
	shortenDeadline := sync.OnceFunc(func() { deadline.Reset(witnessGrace) })
	all := slices.Clone(t.Witnesses)
	foreign := make([]error, len(all))
	var wg sync.WaitGroup
	for i := range all {
		w := &all[i]
		if w.Err != nil {
			continue
		}
		wg.Go(func() {
			switch n, err := t.Adapter.Node(ctx, w.Endpoint); {
			case fault.Is(err, fault.Config) && !w.follower:
				foreign[i] = misconfigured(*w, err)
			case err != nil:
				w.Err = err
			case n.CatchingUp || n.Height == 0:
				w.Err = fault.New(fault.Transient, "it is catching up")
			default:
				w.Node = &n
				if time.Since(n.BlockTime) < halt.Confirmed.Floor(true) {
					shortenDeadline()
				}
			}
		})
	}
	wg.Wait()
	return all, errors.Join(foreign...)
}

func misconfigured(w Witness, cause error) error {
	return fault.New(fault.Config, "witness %d of spec.chain.witnesses is unusable", w.Number).Wrap(cause)
}

// rejectOwnWitnesses discards witnesses that are validators of this network, such as a Service in
// front of them. They stop together with the validator that they are to observe.
func (c *Census) rejectOwnWitnesses() {
	for i := range c.Witnesses {
		for _, v := range c.Nodes() {
			w := &c.Witnesses[i]
			if w.Node != nil && w.Node.Address != "" &&
				w.Node.Address == v.Identity.Address && !v.Elsewhere() {
				w.reject(fault.New(fault.Config, "it is the node of %s", c.Title(v.Ordinal)))
			}
		}
	}
}

// Follows reports whether a witness has responded, is near the chain's head, and keeps enough
// blocks for a census.
func (c *Census) Follows(w Witness) bool { return c.WitnessProblem(w) == "" }

// WitnessProblem is why a witness does not follow the chain; empty if it does.
func (c *Census) WitnessProblem(w Witness) string {
	switch n := w.Node; {
	case n == nil:
		return w.Err.Error()
	case c.Height-n.Height > Window && c.BlockTime.Sub(n.BlockTime) > nodeTimeout+witnessTimeout: // the census itself may take that long
		return fmt.Sprintf("it is %d blocks behind", c.Height-n.Height)
	case n.Earliest > 1 && n.Height-n.Earliest < Window:
		return fmt.Sprintf("it has fewer than %d blocks", Window)
	}
	return ""
}

// WitnessProblems describes the witnesses that do not follow the chain.
func (c *Census) WitnessProblems() (all []string) {
	for _, w := range c.Witnesses {
		if problem := c.WitnessProblem(w); problem != "" {
			all = append(all, w.Title()+": "+problem)
		}
	}
	return all
}

// Witnessed reports whether a witness follows the chain.
func (c *Census) Witnessed() bool { return slices.ContainsFunc(c.Witnesses, c.Follows) }

// RefuseUnobserved returns an error if stopping a validator's node would leave no node to report what its key
// signs. proof is the end of the message "no other node can verify that ...".
func (c *Census) RefuseUnobserved(ordinal int, proof string) error {
	switch {
	case len(c.Observers(ordinal)) > 0 || c.Witnessed() || control.Disabled("unobserved-key"):
		return nil
	case len(c.Witnesses) > 0:
		return fault.New(fault.Refused, "no witness and no other synced node of this network can verify that %s", proof).
			Because("%s", fault.Several(c.WitnessProblems())).
			Hint("fix or replace the entries of spec.chain.witnesses, and %s", remedy.Again)
	}
	return fault.New(fault.Refused, "no other synced node of this network can verify that %s", proof).
		Hint("%s, and %s", remedy.Field("list sentries or other RPC nodes of the chain in", "spec.chain.witnesses"), remedy.Again)
}

// crossCheck compares the reference with every other witness, at the newest canonical commit that
// both have. If the reference is a witness, it is also compared with the network's best node.
func (t *Taker) crossCheck(ctx context.Context, c *Census, reference Source) error {
	var others []Source
	for _, w := range c.Witnesses {
		if w.Node != nil && w.Endpoint != reference.Endpoint {
			others = append(others, w.source())
		}
	}
	if v := c.mostAdvanced(); v != nil && reference.Witness > 0 {
		others = append(others, t.source(c, v))
	}
	if len(others) == 0 || control.Disabled("witness-agreement") {
		return nil
	}
	limited, cancel := context.WithTimeoutCause(ctx, witnessTimeout, errSlowWitness)
	defer cancel()
	errs := concurrent.Map(indexes(others), parallel, func(i int) error {
		return t.compare(limited, others[i], slices.Concat([]Source{reference}, others[:i], others[i+1:]))
	})
	for i, err := range errs {
		if err == nil {
			continue
		}
		switch number := others[i].Witness; {
		case fault.Is(err, fault.Refused):
			return err
		case number == 0 || errors.Is(err, chain.ErrPruned):
		case fault.Is(err, fault.Config):
			return misconfigured(c.Witnesses[number-1], err)
		default:
			c.Witnesses[number-1].reject(err)
		}
	}
	return context.Cause(ctx)
}

// compare returns a fault.Refused if a node's block differs from that of the first reference that has
// it. Any other error means that the node is unconfirmed.
func (t *Taker) compare(ctx context.Context, node Source, references []Source) error {
	h := min(references[0].Height, node.Height) - 1
	if h < 1 {
		return nil
	}
	got, err := t.Adapter.Commits(ctx, node.Endpoint, h, h)
	if err != nil {
		return err
	}
	var unanswered error
	for _, reference := range references {
		if reference.Height <= h {
			continue
		}
		want, err := t.Adapter.Commits(ctx, reference.Endpoint, h, h)
		if err != nil {
			if !errors.Is(err, chain.ErrPruned) { // it may have pruned a block that is far below its head
				unanswered = fault.New(fault.Transient, "its block %d cannot be compared with %s: %s", h, reference.Title, err.Error())
			}
			continue
		}
		// Two chains with the same validators have the same signers, but not the same block times.
		if len(got) == 1 && len(want) == 1 && got[0].Time.Equal(want[0].Time) &&
			maps.Equal(got[0].Votes, want[0].Votes) {
			return nil
		}
		return fault.New(fault.Refused, "chain nodes disagree about block %d: %s differs from %s", h, node.Title, reference.Title).
			Hint("compare that block's hash with a source that you trust, %s, and %s",
				remedy.Field("remove a wrong witness from", "spec.chain.witnesses"), remedy.Again)
	}
	return unanswered
}

// mostAdvanced returns the validator whose node has the highest block; nil if none has responded.
func (c *Census) mostAdvanced() (best *Validator) {
	nodes := c.Nodes()
	for i := range nodes {
		if v := &nodes[i]; v.Node != nil && (best == nil || v.Node.Height > best.Node.Height) {
			best = v
		}
	}
	return best
}

// steer directs the adapter's queries, such as those for staking records, away from nodes that are behind.
func (t *Taker) steer(c *Census) {
	a, ok := t.Adapter.(chain.Steerable)
	if !ok {
		return
	}
	sources := t.Sources(c)
	if len(sources) == 0 {
		return
	}
	var outdated []chain.Endpoint
	for _, v := range c.Nodes() {
		if v.Node != nil && c.Height-v.Node.Height > maxLag {
			outdated = append(outdated, t.endpoint(v.Ordinal))
		}
	}
	for _, w := range c.Witnesses {
		if w.Node != nil && c.Height-w.Node.Height > maxLag && !c.Follows(w) {
			outdated = append(outdated, w.Endpoint)
		}
	}
	a.Steer(sources[0].Endpoint, outdated)
}
