// Package census takes a census: a snapshot of a network's pods, consensus set, signatures and staking records at
// one height. It also evaluates the health of each validator and of the chain.
//
// The consensus data is read from the most advanced reachable node. It is cross-checked with a second node and
// with every witness, which is an RPC node in spec.chain.witnesses. A census can become outdated at any time. A
// caller that acts on it must hold the network's lock, and take a new census after each change.
//
// An ordinal is the number that identifies a node within its network. A member is a validator in the consensus
// set. The roster is the list of validators in the ValidatorNetwork's status.
package census

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const (
	// Window is the number of latest canonical commits that are checked for signatures.
	Window = 10
	// nodeTimeout is the timeout of a request to one node.
	nodeTimeout = 6 * time.Second
	// parallel is the maximum number of concurrent requests.
	parallel = 16
	// maxLag is how many blocks a node may be behind the head and count as synced.
	maxLag = 2
	// maxObservers is how many nodes of signing validators are queried for their status. They only serve as
	// sources of consensus data, so a few are enough.
	maxObservers = 16
	// freshFor is how long the responses in a census may replace new requests.
	freshFor = 2 * time.Second
)

// Validator is the observed state of one validator of this network. The type also describes the nodes in
// Census.Further.
type Validator struct {
	Ordinal  int
	Identity chain.Identity
	Pod      *corev1.Pod   // nil when there is none
	Node     *chain.Node   // nil if the node did not respond, or was not queried; see Take
	NodeErr  error         // why the node did not respond
	Member   *chain.Member // nil when its key isn't in the consensus set
	Record   chain.Record
	Signed   int // how many of Census.Commits it has signed
	// Retired is the previous consensus address, if the chain has rotated the key since the roster was written.
	// Otherwise it is empty.
	Retired string
	// Divergence describes an app hash that differs from the chain's. Only CompareAppHashes sets it.
	Divergence string
	// Excluded is true if the chain bonds the validator, but gives it no place in the consensus set.
	// Record.Status is then Waiting.
	Excluded bool
	// SharesSigner is true if other nodes sign for the same validator.
	SharesSigner bool
	// KeySupplied is true if the validator's move to another cluster has stalled for lack of the private key, and
	// its Secret now holds that key.
	KeySupplied bool
	// KeyMismatch is empty if the validator's Secret holds the right key; see RosterEntry.KeyMismatch. It is copied
	// from the roster, and ReadSecretKeys updates it.
	KeyMismatch string
}

// Power returns the validator's voting power; 0 outside the consensus set.
func (v Validator) Power() int64 {
	if v.Member == nil {
		return 0
	}
	return v.Member.Power
}

// Staked reports whether a validator has a stake to withdraw.
func (v Validator) Staked() bool { return v.Record.Status.Staked() }

// Elsewhere reports whether the roster records that the validator's key has moved to another network. This network
// then ignores the validator's state on the chain.
func (v Validator) Elsewhere() bool { return v.Record.Status == chain.Moved }

// Elsewhere returns the validators in the roster whose keys have moved to another network.
func Elsewhere(n *v1alpha1.ValidatorNetwork) (away roster.Ordinals) {
	for _, e := range n.Status.Roster { // by ordinal
		if chain.Status(e.State) == chain.Moved {
			away = append(away, int(e.Ordinal))
		}
	}
	return away
}

// Census is the observed state of a network at one height.
type Census struct {
	Units      *workload.Units
	Height     int64 // the highest block seen
	BlockTime  time.Time
	Taken      time.Time      // when the nodes were queried, by the local clock
	Progress   Progress       // see Halted
	Interval   time.Duration  // average time between the last blocks
	Set        chain.Set      // of the source node's latest block; with Next, of the block after it
	Next       bool           // see Options.Next
	Commits    []chain.Commit // the last canonical ones, oldest first
	Power      quorum.Power
	Validators []Validator // by ordinal
	// Further has the nodes besides each validator's first node. These are additional nodes that share a
	// validator's remote signer, and followers: nodes without a stake, such as sentries. An additional node has
	// its validator's identity and staking record.
	Further []Validator
	// Others are the members of the consensus set that do not belong to this network.
	Others []chain.Member
	// Successors are the validators that wait for a place in the set, the strongest first; nil until ReadSuccessors.
	Successors []chain.Member
	// Witnesses are the RPC nodes of spec.chain.witnesses, with their responses.
	Witnesses []Witness
	// Mesh has the connections between the validators' nodes; nil until ReadMesh or readMeshIfNeeded sets it.
	Mesh mesh.Mesh
	// HaltIgnored has the cause for each node that does not report the halt height that its pod sets. It is nil
	// until ReadHaltHeights.
	HaltIgnored map[int]string
	// Slashing has the chain's downtime limits, Allowed and Window. It is read only if a validator keeps missing
	// commits.
	Slashing chain.Downtime

	zones  domains.Zones  // nil until ReadZones
	source chain.Endpoint // the node from which Commits were read
	// history is a longer series of commits that ends with Commits; nil until SetHistory. silences has an entry
	// for each member whose votes may arrive late: the number of missed commits in a row after which the member
	// counts as stopped.
	history  []chain.Commit
	silences map[string]int
}

// Fresh reports whether the census was taken a moment ago. It is false for nil.
func (c *Census) Fresh() bool { return c != nil && time.Since(c.Taken) < freshFor }

// Running returns the number of validators that the network has now, without the retired ones. With a shared
// StatefulSet, it is derived from the replicas. With a workload for each validator, a node may run as a spare, so
// only validators with a stake count.
func (c *Census) Running() (n int) {
	if c.Units.Set != nil {
		return c.Units.Order.Count(workload.Replicas(c.Units.Set))
	}
	for _, v := range c.Validators {
		order := c.Units.Order
		// A validator whose key has moved has no stake to withdraw, so it counts until a scale-down removes its
		// pod.
		hosted := v.Elsewhere() &&
			(c.Units.Each[v.Ordinal].Asked || !order.HasMembers() || order.Members().Has(v.Ordinal))
		counts := v.Member != nil || v.Staked() || hosted
		if counts && !order.IsRetired(v.Ordinal) {
			n++
		}
	}
	return n
}

// External returns the members for which no node of this network signs: Others, and those whose key
// has moved to another network.
func (c *Census) External() []chain.Member {
	external := slices.Clone(c.Others)
	for _, v := range c.Validators {
		if !v.Elsewhere() {
			continue
		}
		if m, found := c.Set.Find(v.Identity.Address); found {
			external = append(external, m)
		}
	}
	return external
}

// Title returns the name of a validator for use in messages.
func (c *Census) Title(ordinal int) string {
	if c.Units == nil {
		return roster.Order{}.Title(ordinal)
	}
	return c.Units.Order.Title(ordinal)
}

// Unknown reports whether a node should run, but its cluster could not be read.
func (c *Census) Unknown(v Validator) bool {
	return c.Units != nil && c.Units.Each[v.Ordinal].Unknown != nil && c.Units.Each[v.Ordinal].Asked
}

// MayRun reports whether a node has a pod, or may have one in a cluster that could not be read.
func (c *Census) MayRun(v Validator) bool { return v.Pod != nil || c.Unknown(v) }

// Get returns the node with an ordinal from Validators or Further, or nil.
func (c *Census) Get(ordinal int) *Validator {
	all := c.Validators
	if roster.IsFurther(ordinal) {
		all = c.Further
	}
	for i := range all {
		if all[i].Ordinal == ordinal {
			return &all[i]
		}
	}
	return nil
}

// Taker takes censuses of one network.
type Taker struct {
	Clients  *kube.Clients
	Network  *v1alpha1.ValidatorNetwork
	Workload workload.Workloads
	Order    roster.Order
	Adapter  chain.Adapter
	// Witnesses are queried besides the validators' nodes. The Adapter must be able to reach them.
	Witnesses []Witness
	// Route returns the endpoint of a validator's node; nil uses spec.chain.rpc.
	Route func(ordinal int) chain.Endpoint

	nodeReader domains.NodeReader
	history    atomic.Value // the []chain.Commit of the last census that had a history
	slashing   atomic.Value // the last slashingWindow
}

// ClientsOf returns the clients of the cluster that runs a node.
func (t *Taker) ClientsOf(ordinal int) *kube.Clients { return t.Clients.In(t.Order.Cluster(ordinal)) }

// queryByOrdinal wraps concurrent.Map for requests that can fail. It returns the results and the errors by ordinal.
func queryByOrdinal[T any](ordinals []int, ask func(ordinal int) (T, error)) (map[int]T, map[int]error) {
	type reply struct {
		answer T
		err    error
	}
	replies := concurrent.Map(ordinals, parallel, func(o int) (r reply) {
		r.answer, r.err = ask(o)
		return r
	})
	answers, errs := map[int]T{}, map[int]error{}
	for i, r := range replies {
		if r.err != nil {
			errs[ordinals[i]] = r.err
		} else {
			answers[ordinals[i]] = r.answer
		}
	}
	return answers, errs
}

// Options configure a census.
type Options struct {
	// Wanted are validators to include besides those that run or are in the roster.
	Wanted roster.Ordinals
	// Subjects are the nodes that the caller changes. Consensus data is read from other nodes if possible.
	Subjects []int
	// Next selects the validator set of the next block. That set matters while an idle chain waits for a
	// transaction.
	Next bool
}

// Take takes a census. In a large network it skips the status query for most members of the consensus set, but
// queries all other nodes.
func (t *Taker) Take(ctx context.Context, o Options) (*Census, error) {
	units, err := t.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	known := map[int]bool{}
	for ordinal, unit := range units.Each {
		// A workload that is not requested and has no pod is a spare, and may have no keys yet.
		if !roster.IsFurther(ordinal) &&
			units.AmongValidators(ordinal) && (unit.Asked || unit.Pod != nil) {
			known[ordinal] = true
		}
	}
	for _, ordinal := range o.Wanted {
		if unit := units.Each[ordinal]; unit.Unknown == nil || !unit.Asked { // only the roster can identify an unknown member
			known[ordinal] = true
		}
	}
	for _, r := range t.Network.Status.Roster {
		known[int(r.Ordinal)] = true
	}
	ordinals := slices.Sorted(maps.Keys(known))
	ids, err := t.identities(ctx, ordinals)
	if err != nil {
		return nil, err
	}
	c, away := &Census{Units: units, Next: o.Next}, Elsewhere(t.Network)
	for _, o := range ordinals {
		v := Validator{Ordinal: o, Identity: ids[o], Pod: units.Each[o].Pod}
		if away.Has(o) {
			v.Record.Status = chain.Moved
		}
		c.Validators = append(c.Validators, v)
	}
	t.findSuppliedKeys(ctx, c)
	c.addFurther()
	if err := t.observe(ctx, c, o); err != nil {
		return nil, noWitnessError{err}
	}
	err = t.readRecords(ctx, c)
	c.addRecordedKeys(t.Network)
	return c, err
}

// ErrNoWitness is wrapped by the error of a census for which no node provided usable consensus data.
var ErrNoWitness = errors.New("no chain node reports the consensus state")

// noWitnessError marks an error as ErrNoWitness, and keeps its text, hint and exit code.
type noWitnessError struct{ error }

func (e noWitnessError) Unwrap() error { return e.error }

// Is makes the error an ErrNoWitness.
func (noWitnessError) Is(target error) bool { return target == ErrNoWitness }

// observe adds the nodes' status and the consensus data to a census.
func (t *Taker) observe(ctx context.Context, c *Census, o Options) (err error) {
	first, rest := t.splitForQuery(c.running(o.Subjects))
	c.Taken = time.Now() // before the queries: a node that times out must not age the others' blocks
	// The witnesses come first, so that their latency never makes a validator's node seem behind.
	if c.Witnesses, err = t.AskWitnesses(ctx); err != nil {
		return err
	}
	c.rejectOwnWitnesses()
	answered, err := t.queryNodes(ctx, c, first)
	if err == nil && answered == 0 {
		answered, err = t.queryNodes(ctx, c, rest)
	}
	if err != nil {
		return err
	}
	if answered == 0 && !slices.ContainsFunc(c.Witnesses, func(w Witness) bool { return w.Node != nil }) {
		return unreachable(c)
	}
	if err := t.checkChainHeight(c); err != nil {
		return err
	}
	if err := t.refuseLeftoverHead(c); err != nil {
		return err
	}
	if err := t.readConsensus(ctx, c, o); err != nil {
		return err
	}
	if err := t.checkChainHistory(ctx, c); err != nil {
		return err
	}
	rest = slices.DeleteFunc(rest, func(o int) bool {
		v := c.Get(o)
		return v.Member != nil && !v.SharesSigner || v.Node != nil
	})
	if _, err := t.queryNodes(ctx, c, rest); err != nil {
		return err
	}
	t.steer(c)
	t.readSlashingWindow(ctx, c)
	t.readMeshIfNeeded(ctx, c)
	c.Progress, err = t.progress(ctx, c)
	return err
}

// running returns the nodes to query: those with a pod. In a multi-cluster network, a subject whose pod is
// terminating counts as not responding, because the API server's pod proxy hangs for seconds once the pod's
// address is gone.
func (c *Census) running(subjects []int) (all []int) {
	for _, v := range c.Nodes() {
		switch {
		case v.Pod == nil:
		case v.Pod.DeletionTimestamp != nil && c.Units.Order.Spread() && slices.Contains(subjects, v.Ordinal):
			c.Get(v.Ordinal).NodeErr = fault.New(fault.Transient, "pod %s is terminating", v.Pod.Name)
		default:
			all = append(all, v.Ordinal)
		}
	}
	return all
}

func (t *Taker) readRecords(ctx context.Context, c *Census) error {
	here := map[int]chain.Identity{}
	for _, v := range c.Validators {
		if !v.Elsewhere() {
			here[v.Ordinal] = v.Identity
		}
	}
	records, errs := queryByOrdinal(slices.Sorted(maps.Keys(here)), func(o int) (chain.Record, error) {
		r, err := t.Adapter.Record(ctx, here[o])
		if err != nil {
			err = fmt.Errorf("read the staking record of %s: %w", c.Title(o), err)
		}
		return r, err
	})
	for i := range c.Validators {
		if v := &c.Validators[i]; !v.Elsewhere() {
			v.Record = records[v.Ordinal]
			if v.Identity.Operator == "" { // the adapter has searched by the consensus key
				v.Identity.Operator = v.Record.Operator
			}
			v.dropForeignRecord(t.Network)
			c.adoptRotatedKey(v)
		}
	}
	t.markExcluded(ctx, c)
	c.copyToFurtherNodes()
	return fault.ByOrdinal(errs)
}

// adoptRotatedKey handles a key that the chain has rotated since the roster was written. The validator gets the
// consensus key in its staking record, if that key is in the set and belongs to no other validator of this
// network.
func (c *Census) adoptRotatedKey(v *Validator) {
	i := slices.IndexFunc(c.Others, func(m chain.Member) bool { return m.Address == v.Record.Address })
	if !v.Record.Foreign || i < 0 {
		return
	}
	v.Member, v.Signed = &chain.Member{}, 0
	*v.Member = c.Others[i]
	v.Retired = v.Identity.Address
	v.Identity.Address, v.Identity.PubKey = v.Member.Address, v.Member.PubKey
	for _, k := range c.Commits {
		if k.Signed(v.Identity.Address) {
			v.Signed++
		}
	}
	c.Others = slices.Delete(c.Others, i, i+1)
}
