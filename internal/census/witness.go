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
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file queries the witnesses, and cross-checks their blocks with those of the network's own nodes. The results are
// part of a Census.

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

	isFollower bool // it is also a non-validator node that the network manages (spec.workload.followers)
}

// DisplayName names the witness in a sentence, without its credentials.
func (w Witness) DisplayName() string {
	if w.Endpoint == "" {
		return fmt.Sprintf("witness %d", w.Number)
	}
	return fmt.Sprintf("witness %d (%s)", w.Number, w.Endpoint)
}

func (w *Witness) reject(err error) { w.Node, w.Err = nil, err }

// WitnessesOf returns a network's witnesses, and the endpoints of those with a valid address. A missing credential
// makes only that witness unavailable. The endpoints omit witnesses that are also in spec.workload.followers, because
// the chain adapter must treat those as the network's own nodes.
func WitnessesOf(vnet *v1alpha1.ValidatorNetwork) (all []Witness, usable []chain.Endpoint) {
	for i, address := range vnet.Spec.Chain.Witnesses {
		withCredentials, err := chain.FillCredentials(address)
		if err == nil {
			_, err = comet.ParseEndpoint(chain.Endpoint(withCredentials))
		}
		w := Witness{Number: i + 1, Err: err}
		w.isFollower = slices.Contains(FollowerEndpoints(vnet), chain.Endpoint(withCredentials))
		if err == nil {
			w.Endpoint = chain.Endpoint(withCredentials)
		}
		if err == nil && !w.isFollower {
			usable = append(usable, w.Endpoint)
		}
		all = append(all, w)
	}
	return all, usable
}

// QueryWitnesses queries every witness for its latest block. It returns an error for a witness that serves another
// chain, unless the network manages that witness. Any other failure is recorded in the witness's Err field.
func (col *Collector) QueryWitnesses(ctx context.Context) ([]Witness, error) {
	if len(col.Witnesses) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	deadline := time.AfterFunc(witnessTimeout, func() { cancel(errSlowWitness) })
	defer deadline.Stop()
	shortenDeadline := sync.OnceFunc(func() { deadline.Reset(witnessGrace) })
	witnesses := slices.Clone(col.Witnesses)
	wrongChainErrs := make([]error, len(witnesses))
	var wg sync.WaitGroup
	for i := range witnesses {
		w := &witnesses[i]
		if w.Err != nil {
			continue
		}
		wg.Go(func() {
			switch status, err := col.Adapter.Node(ctx, w.Endpoint); {
			case fault.HasCode(err, fault.Config) && !w.isFollower:
				wrongChainErrs[i] = misconfiguredWitnessError(*w, err)
			case err != nil:
				w.Err = err
			case status.CatchingUp || status.Height == 0:
				w.Err = fault.New(fault.Transient, "it is catching up")
			default:
				w.Node = &status
				// A recent block shows that the chain runs, so the slower witnesses matter less. The argument true
				// selects the shorter halt threshold, which is for chains that report their consensus phase.
				if time.Since(status.BlockTime) < halt.Confirmed.MinDuration(true) {
					shortenDeadline()
				}
			}
		})
	}
	wg.Wait()
	return witnesses, errors.Join(wrongChainErrs...)
}

func misconfiguredWitnessError(witness Witness, cause error) error {
	return fault.New(fault.Config, "witness %d of spec.chain.witnesses is unusable", witness.Number).Wrap(cause)
}

// rejectOwnWitnesses discards each witness that turns out to be a validator of this network, for example through a
// Service in front of the validators. Such a witness would stop together with the validator that it should observe.
func (c *Census) rejectOwnWitnesses() {
	for i := range c.Witnesses {
		for _, v := range c.AllNodes() {
			w := &c.Witnesses[i]
			if w.Node != nil && w.Node.Address != "" &&
				w.Node.Address == v.Identity.Address && !v.HasMovedKey() {
				w.reject(fault.New(fault.Config, "it is the node of %s", c.DisplayName(v.Ordinal)))
			}
		}
	}
}

// IsWitnessUsable reports whether a witness has responded, is near the chain's head, and keeps enough
// blocks for a census.
func (c *Census) IsWitnessUsable(witness Witness) bool { return c.WitnessProblem(witness) == "" }

// WitnessProblem returns why a witness is not usable; empty if it is usable.
func (c *Census) WitnessProblem(witness Witness) string {
	switch status := witness.Node; {
	case status == nil:
		return witness.Err.Error()
	case c.Height-status.Height > CommitWindow && c.BlockTime.Sub(status.BlockTime) > nodeTimeout+witnessTimeout:
		// The lag must also be long in time. The witness and the nodes may have responded up to both timeouts apart,
		// and a fast chain produces many blocks in that time.
		return fmt.Sprintf("it is %d blocks behind", c.Height-status.Height)
	case status.Earliest > 1 && status.Height-status.Earliest < CommitWindow:
		return fmt.Sprintf("it has fewer than %d blocks", CommitWindow)
	}
	return ""
}

// WitnessProblems describes the witnesses that are not usable.
func (c *Census) WitnessProblems() (all []string) {
	for _, witness := range c.Witnesses {
		if problem := c.WitnessProblem(witness); problem != "" {
			all = append(all, witness.DisplayName()+": "+problem)
		}
	}
	return all
}

// HasUsableWitness reports whether at least one witness is usable.
func (c *Census) HasUsableWitness() bool { return slices.ContainsFunc(c.Witnesses, c.IsWitnessUsable) }

// RequireOtherObserver returns an error if stopping a validator's node would leave no other node or witness from which
// to read the chain. Rollcall could then not see whether the validator's key still signs blocks. factToVerify completes
// the message "no other node can verify that ...".
func (c *Census) RequireOtherObserver(ordinal int, factToVerify string) error {
	switch {
	case len(c.SyncedNodes(ordinal)) > 0 || c.HasUsableWitness() || guardswitch.DisabledByTest("unobserved-key"): // only a test can disable this check
		return nil
	case len(c.Witnesses) > 0:
		return fault.New(fault.Refused, "no witness and no other synced node of this network can verify that %s", factToVerify).
			Because("%s", fault.JoinClauses(c.WitnessProblems())).
			WithAdvice("fix or replace the entries of spec.chain.witnesses, and %s", remedy.RunAgain)
	}
	return fault.New(fault.Refused, "no other synced node of this network can verify that %s", factToVerify).
		WithAdvice("%s, and %s", remedy.SetFieldTask("list sentries or other RPC nodes of the chain in", "spec.chain.witnesses"), remedy.RunAgain)
}

// crossCheck is a safety check against reading the wrong chain. primary is the node from which the census was read. The
// function compares primary with every other witness, at the newest canonical commit that both have. If primary is
// itself a witness, it is also compared with the network's own node that has the highest block.
func (col *Collector) crossCheck(ctx context.Context, census *Census, primary Source) error {
	var others []Source
	for _, witness := range census.Witnesses {
		if witness.Node != nil && witness.Endpoint != primary.Endpoint {
			others = append(others, witness.source())
		}
	}
	if v := census.mostAdvancedNode(); v != nil && primary.WitnessNumber > 0 {
		others = append(others, col.source(census, v))
	}
	if len(others) == 0 || guardswitch.DisabledByTest("witness-agreement") {
		return nil
	}
	compareCtx, cancel := context.WithTimeoutCause(ctx, witnessTimeout, errSlowWitness)
	defer cancel()
	errs := concurrent.Map(indexes(others), maxConcurrentRequests, func(i int) error {
		return col.compareBlock(compareCtx, others[i], slices.Concat([]Source{primary}, others[:i], others[i+1:]))
	})
	for i, err := range errs {
		if err == nil {
			continue
		}
		switch witnessNumber := others[i].WitnessNumber; {
		case fault.HasCode(err, fault.Refused):
			return err
		case witnessNumber == 0 || errors.Is(err, chain.ErrPruned):
			// The failed node is the network's own, or it has pruned the block. Neither is a reason to reject a witness.
		case fault.HasCode(err, fault.Config):
			return misconfiguredWitnessError(census.Witnesses[witnessNumber-1], err)
		default:
			census.Witnesses[witnessNumber-1].reject(err)
		}
	}
	return context.Cause(ctx)
}

// compareBlock compares one block of a node with the same block of the first reference that has it. It returns a
// fault.Refused error if the blocks differ. Any other error means that the comparison was not possible.
func (col *Collector) compareBlock(ctx context.Context, node Source, references []Source) error {
	// The commit of a node's latest block is not final yet, so compare the block before it.
	height := min(references[0].Height, node.Height) - 1
	if height < 1 {
		return nil
	}
	nodeCommits, err := col.Adapter.Commits(ctx, node.Endpoint, height, height)
	if err != nil {
		return err
	}
	var queryErr error
	for _, other := range references {
		if other.Height <= height {
			continue
		}
		referenceCommits, err := col.Adapter.Commits(ctx, other.Endpoint, height, height)
		if err != nil {
			if !errors.Is(err, chain.ErrPruned) { // a pruned block is normal if the reference is far ahead
				queryErr = fault.New(fault.Transient, "its block %d cannot be compared with %s: %s", height, other.DisplayName, err.Error())
			}
			continue
		}
		// Compare the block times as well as the votes, because two different chains can have the same validators.
		if len(nodeCommits) == 1 && len(referenceCommits) == 1 && nodeCommits[0].Time.Equal(referenceCommits[0].Time) &&
			maps.Equal(nodeCommits[0].Votes, referenceCommits[0].Votes) {
			return nil
		}
		return fault.New(fault.Refused, "chain nodes disagree about block %d: %s differs from %s", height, node.DisplayName, other.DisplayName).
			WithAdvice("compare that block's hash with a source that you trust, %s, and %s",
				remedy.SetFieldTask("remove a wrong witness from", "spec.chain.witnesses"), remedy.RunAgain)
	}
	return queryErr
}

// mostAdvancedNode returns the validator whose node has the highest block; nil if none has responded.
func (c *Census) mostAdvancedNode() (best *Validator) {
	nodes := c.AllNodes()
	for i := range nodes {
		if v := &nodes[i]; v.Node != nil && (best == nil || v.Node.Height > best.Node.Height) {
			best = v
		}
	}
	return best
}

// steerAdapterToSyncedNodes directs the adapter's queries, such as those for staking records, away from nodes that
// are behind.
func (col *Collector) steerAdapterToSyncedNodes(census *Census) {
	steerable, ok := col.Adapter.(chain.NodeSelector)
	if !ok {
		return
	}
	sources := col.DataSources(census)
	if len(sources) == 0 {
		return
	}
	var outdated []chain.Endpoint
	for _, v := range census.AllNodes() {
		if v.Node != nil && census.Height-v.Node.Height > maxLagBlocks {
			outdated = append(outdated, col.endpoint(v.Ordinal))
		}
	}
	for _, witness := range census.Witnesses {
		if witness.Node != nil && census.Height-witness.Node.Height > maxLagBlocks && !census.IsWitnessUsable(witness) {
			outdated = append(outdated, witness.Endpoint)
		}
	}
	steerable.PreferNode(sources[0].Endpoint, outdated)
}
