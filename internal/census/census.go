// Package census collects the observed state of a network at one height: the pods, the consensus
// set, the signatures and the staking records. It also evaluates the health of each validator
// and of the chain.
//
// All consensus data comes from one height of one chain. It is read from the most advanced
// reachable node and cross-checked with a second node and with every witness. A census can become
// outdated at any time, so a caller that acts on it must hold the lock and take a new census
// after each change.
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
	// Window is the number of latest canonical commits that tell who is alive.
	Window = 10
	// nodeTimeout bounds the question to one node.
	nodeTimeout = 6 * time.Second
	// parallel bounds the requests in flight.
	parallel = 16
	// maxLag is how many blocks a node may be behind the head and count as synced.
	maxLag = 2
	// maxObservers is how many nodes of validators that sign are asked about
	// themselves: they only tell of the others, and a few are enough for that.
	maxObservers = 16
	// freshFor is how long the responses in a census may replace new requests.
	freshFor = 2 * time.Second
)

// Validator is one validator of this deployment.
type Validator struct {
	Ordinal  int
	Identity chain.Identity
	Pod      *corev1.Pod   // nil when there is none
	Node     *chain.Node   // nil when its RPC didn't answer, or wasn't asked: see Take
	NodeErr  error         // why it didn't answer
	Member   *chain.Member // nil when its key isn't in the consensus set
	Record   chain.Record
	Signed   int // of Census.Commits
	// Retired is the address that the roster has, where the chain has swapped that key for
	// Identity's since; else empty.
	Retired string
	// Divergence describes an app hash that differs from the chain's. Only CompareAppHashes sets it.
	Divergence string
	// Excluded is true if the chain bonds the validator, but gives it no place in the consensus set.
	// Record.Status is then Waiting.
	Excluded bool
	// SharesSigner is true if other nodes sign for the same validator.
	SharesSigner bool
	// KeySupplied is true if its stalled move waits for the private key, and its Secret now holds that key.
	KeySupplied bool
	// SecretKey is as in the roster: empty unless its Secret differs from its key. ReadSecretKeys updates it.
	SecretKey string
}

// Power in the consensus set; 0 when it isn't in it.
func (v Validator) Power() int64 {
	if v.Member == nil {
		return 0
	}
	return v.Member.Power
}

// Staked reports whether a validator has something to withdraw.
func (v Validator) Staked() bool { return v.Record.Status.Staked() }

// Elsewhere reports whether another network has the validator's key, as the roster says: what
// the chain tells of it isn't this network's business then.
func (v Validator) Elsewhere() bool { return v.Record.Status == chain.Moved }

// Elsewhere are the validators of the roster whose key another network has.
func Elsewhere(n *v1alpha1.ValidatorNetwork) (away roster.Ordinals) {
	for _, e := range n.Status.Roster { // by ordinal
		if chain.Status(e.State) == chain.Moved {
			away = append(away, int(e.Ordinal))
		}
	}
	return away
}

// Census is what was found.
type Census struct {
	Units      *workload.Units
	Height     int64 // the highest block seen
	BlockTime  time.Time
	Taken      time.Time      // when the nodes were queried, by the local clock
	Progress   Progress       // see Halted
	Interval   time.Duration  // average time between the last blocks
	Set        chain.Set      // at the head of the source, or, with Next, after it
	Next       bool           // as in Options
	Commits    []chain.Commit // the last canonical ones, oldest first
	Power      quorum.Power
	Validators []Validator // by ordinal
	// Further has the validators' further nodes, each with its validator's identity and standing, and the followers.
	Further []Validator
	// Others are the addresses of members that aren't this deployment's.
	Others []chain.Member
	// Successors are the validators that wait for a place in the set, the strongest first; nil until ReadSuccessors.
	Successors []chain.Member
	// Witnesses are those of spec.chain.witnesses, with their responses.
	Witnesses []Witness
	// Mesh has the connections between the validators' nodes; nil until ReadMesh or readMeshIfNeeded sets it.
	Mesh mesh.Mesh
	// HaltIgnored has the cause for each node that does not confirm its pod's halt height; nil until ReadHaltHeights.
	HaltIgnored map[int]string
	// Slashing has the chain's Allowed and Window. It is read only if a validator keeps missing commits.
	Slashing chain.Downtime

	zones  domains.Zones  // nil until ReadZones
	source chain.Endpoint // of Commits
	// history ends with Commits; nil until SetHistory. silences has, for each member that may be late, the number of
	// commits without its vote after which it counts as stopped.
	history  []chain.Commit
	silences map[string]int
}

// Fresh reports whether the census was taken a moment ago. It is false for nil.
func (c *Census) Fresh() bool { return c != nil && time.Since(c.Taken) < freshFor }

// Running is how many validators the network has now, those aside that are retired: the
// pods that the one StatefulSet is to run. Where each has its own, a node that runs says
// nothing, and those count that have a stake.
func (c *Census) Running() (n int) {
	if c.Units.Set != nil {
		return c.Units.Order.Count(workload.Replicas(c.Units.Set))
	}
	for _, v := range c.Validators {
		order := c.Units.Order
		// A validator of another network has no stake to withdraw, so a scale-down ends with its pod.
		hosted := v.Elsewhere() && (c.Units.Each[v.Ordinal].Asked || !order.HasMembers() || order.Members().Has(v.Ordinal))
		if (v.Member != nil || v.Staked() || hosted) && !order.IsRetired(v.Ordinal) {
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

// Title names a validator in a sentence.
func (c *Census) Title(ordinal int) string {
	if c.Units == nil {
		return roster.Order{}.Title(ordinal)
	}
	return c.Units.Order.Title(ordinal)
}

// Unknown reports whether a node is needed, and its cluster could not be read.
func (c *Census) Unknown(v Validator) bool {
	return c.Units != nil && c.Units.Each[v.Ordinal].Unknown != nil && c.Units.Each[v.Ordinal].Asked
}

// MayRun reports whether a node has a pod, or may have one.
func (c *Census) MayRun(v Validator) bool { return v.Pod != nil || c.Unknown(v) }

// Get returns the validator or the further node with the ordinal, or nil.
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

// askEach asks about every ordinal, at most parallel at a time, and returns for each the answer
// or the error.
func askEach[T any](ordinals []int, ask func(ordinal int) (T, error)) (map[int]T, map[int]error) {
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

// Options of a census.
type Options struct {
	// Wanted are counted too, besides those that run and those of the roster.
	Wanted roster.Ordinals
	// Subjects are ordinals whose own nodes should not testify about consensus.
	Subjects []int
	// Next: the set is that of the next block, which counts while the chain waits for a
	// transaction.
	Next bool
}

// Take takes a census. In a large network the nodes of most validators that are in
// consensus aren't asked about themselves; those of all others are.
func (t *Taker) Take(ctx context.Context, o Options) (*Census, error) {
	units, err := t.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	known := map[int]bool{}
	for ordinal, unit := range units.Each {
		// Where each has a workload of its own, some are nodes for later, maybe without keys.
		if !roster.IsFurther(ordinal) && units.AmongValidators(ordinal) && (unit.Asked || unit.Pod != nil) {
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
	err = t.records(ctx, c)
	c.addRecordedKeys(t.Network)
	return c, err
}

// ErrNoWitness is in the error of a census for which the nodes gave no usable view of consensus.
var ErrNoWitness = errors.New("no chain node reports the consensus state")

// noWitnessError marks an error as ErrNoWitness, and keeps its text, hint and exit code.
type noWitnessError struct{ error }

func (e noWitnessError) Unwrap() error { return e.error }

// Is makes the error an ErrNoWitness.
func (noWitnessError) Is(target error) bool { return target == ErrNoWitness }

// observe adds what the nodes report about themselves and about consensus.
func (t *Taker) observe(ctx context.Context, c *Census, o Options) (err error) {
	first, rest := t.interviewees(c.running(o.Subjects))
	c.Taken = time.Now() // before the queries: a node that times out must not age the others' blocks
	// The witnesses come first, so that their latency never makes a validator's node seem behind.
	if c.Witnesses, err = t.AskWitnesses(ctx); err != nil {
		return err
	}
	c.rejectOwnWitnesses()
	answered, err := t.interview(ctx, c, first)
	if err == nil && answered == 0 {
		answered, err = t.interview(ctx, c, rest)
	}
	if err != nil {
		return err
	}
	if answered == 0 && !slices.ContainsFunc(c.Witnesses, func(w Witness) bool { return w.Node != nil }) {
		return unreachable(c)
	}
	if err := t.sameChain(c); err != nil {
		return err
	}
	if err := t.refuseLeftoverHead(c); err != nil {
		return err
	}
	if err := t.consensus(ctx, c, o); err != nil {
		return err
	}
	if err := t.sameHistory(ctx, c); err != nil {
		return err
	}
	rest = slices.DeleteFunc(rest, func(o int) bool { v := c.Get(o); return v.Member != nil && !v.SharesSigner || v.Node != nil })
	if _, err := t.interview(ctx, c, rest); err != nil {
		return err
	}
	t.steer(c)
	t.readSlashingWindow(ctx, c)
	t.readMeshIfNeeded(ctx, c)
	c.Progress, err = t.progress(ctx, c)
	return err
}

// running returns the nodes to query: those with a pod. Across clusters, a subject whose pod is terminating
// counts as not responding, because the pod proxy hangs for seconds once the pod's address is gone.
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

func (t *Taker) records(ctx context.Context, c *Census) error {
	here := map[int]chain.Identity{}
	for _, v := range c.Validators {
		if !v.Elsewhere() {
			here[v.Ordinal] = v.Identity
		}
	}
	records, errs := askEach(slices.Sorted(maps.Keys(here)), func(o int) (r chain.Record, err error) {
		if r, err = t.Adapter.Record(ctx, here[o]); err != nil {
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
			v.disown(t.Network)
			c.rotated(v)
		}
	}
	t.markExcluded(ctx, c)
	c.shareStanding()
	return fault.ByOrdinal(errs)
}

// rotated takes the key that a validator's record names for its own, if that one is in the
// set and nobody else's: the chain has swapped it since the roster was written.
func (c *Census) rotated(v *Validator) {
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
