// Package census takes a census: the observed state of a network's pods, consensus set, signatures and staking
// records at one moment. It also evaluates the health of each validator and of the chain.
//
// The consensus data is read from the reachable chain node with the highest block. It is cross-checked with a second
// node and with every witness (an independent RPC node, listed in spec.chain.witnesses). A census can become outdated
// at any time. A caller that acts on it must hold the network's lock, and take a new census after each change.
//
// An ordinal is the number that identifies a chain node within its network. The roster is the list of validators in the
// ValidatorNetwork's status. A network is a ValidatorNetwork, and not a chain: "another network" is another
// ValidatorNetwork on the same chain.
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
	// CommitWindow is the number of latest canonical commits that are checked for signatures.
	CommitWindow = 10
	// nodeTimeout is the timeout of a request to one node.
	nodeTimeout = 6 * time.Second
	// maxConcurrentRequests is the maximum number of concurrent requests.
	maxConcurrentRequests = 16
	// maxLagBlocks is the greatest number of blocks by which a node can be behind the highest block and still count as
	// synced.
	maxLagBlocks = 2
	// maxQueriedSigners limits how many nodes of signing validators are queried for their status. Their signatures
	// already show that they work, and a few of them are enough as sources of consensus data.
	maxQueriedSigners = 16
	// maxFreshAge is how long a caller may reuse the responses in a census instead of querying the nodes again.
	maxFreshAge = 2 * time.Second
)

// Validator is the observed state of one validator of this network. The type also describes the nodes in
// Census.AuxiliaryNodes.
type Validator struct {
	Ordinal       int
	Identity      chain.Identity
	Pod           *corev1.Pod      // nil when there is none
	Node          *chain.Node      // nil if the node did not respond, or was not queried; see TakeCensus
	NodeErr       error            // why the node did not respond
	SetEntry      *chain.SetMember // its entry in the consensus set; nil if it has none
	StakingRecord chain.StakingRecord
	SignedCommits int // how many of Census.Commits it has signed
	// PreviousAddress is the old consensus address, if the chain has rotated the key since the roster was written.
	// Otherwise it is empty.
	PreviousAddress string
	// Divergence describes how the node's app hash differs from the chain's; empty if it does not. Only
	// CompareAppHashes sets it.
	Divergence string
	// IsExcludedFromSet is true if x/staking has bonded the validator, but the chain gives it no place in the
	// consensus set. StakingRecord.Status is then chain.Waiting.
	IsExcludedFromSet bool
	// SharesSigner is true if other nodes sign for the same validator.
	SharesSigner bool
	// HasSuppliedKey concerns a validator whose move to another cluster has stalled, because its private key was missing
	// in that cluster. It is true once a user has put the key into the Secret there.
	HasSuppliedKey bool
	// KeyMismatch is empty if the validator's Secret holds the right key; see v1alpha1.RosterEntry.KeyMismatch. It is
	// copied from the roster, and RefreshKeyMismatches updates it.
	KeyMismatch string
	// IsChangedManually is true if the validator was staked or unstaked outside Rollcall; see the function of that name.
	IsChangedManually bool
	// Delegated is the stake that other accounts have delegated to the validator, with its denomination. It is empty if
	// there is none. Only ReadDelegations sets it.
	Delegated string
}

// Power returns the validator's voting power; 0 outside the consensus set.
func (v Validator) Power() int64 {
	if v.SetEntry == nil {
		return 0
	}
	return v.SetEntry.Power
}

// IsStaked reports whether a validator has a stake to withdraw.
func (v Validator) IsStaked() bool { return v.StakingRecord.Status.IsStaked() }

// HasMovedKey reports whether the roster records that the validator's key has moved to another network. This network
// then ignores the validator's state on the chain.
func (v Validator) HasMovedKey() bool { return v.StakingRecord.Status == chain.Moved }

// ValidatorsWithMovedKey returns the validators in the roster whose keys have moved to another network.
func ValidatorsWithMovedKey(vnet *v1alpha1.ValidatorNetwork) (moved roster.Ordinals) {
	for _, entry := range vnet.Status.Roster { // the roster is sorted by ordinal, so the result is sorted too
		if chain.Status(entry.State) == chain.Moved {
			moved = append(moved, int(entry.Ordinal))
		}
	}
	return moved
}

// Census is the observed state of a network at one height.
type Census struct {
	NodeStates       *workload.NodeStates // the workload and pod of each chain node
	Height           int64                // the highest block seen
	BlockTime        time.Time
	TakenAt          time.Time      // when the nodes were queried, by the local clock
	Progress         ChainProgress  // whether the chain produces blocks
	BlockInterval    time.Duration  // average time between the last blocks
	ConsensusSet     chain.Set      // of the latest block; with UsesNextBlockSet, of the next block
	UsesNextBlockSet bool           // see Options.UseNextBlockSet
	Commits          []chain.Commit // the latest canonical commits, oldest first
	Power            quorum.Power
	Validators       []Validator // by ordinal
	// AuxiliaryNodes are the chain nodes other than each validator's primary node. A redundant node shares a
	// validator's remote signer, and has that validator's identity and staking record.
	AuxiliaryNodes []Validator
	// UnmanagedValidators are the validators in the consensus set that do not belong to this network.
	UnmanagedValidators []chain.SetMember
	// WaitingValidators wait for a place in the active set, and are sorted by descending power. The field is nil
	// until ReadWaitingValidators sets it.
	WaitingValidators []chain.SetMember
	// Witnesses are the RPC nodes of spec.chain.witnesses, with their responses.
	Witnesses []Witness
	// Mesh is the graph of peer connections between the nodes; nil until ReadMesh or readMeshIfNeeded sets it.
	Mesh mesh.Mesh
	// IgnoredHaltHeights explains, by ordinal, each node that does not report the halt height that its pod sets. It
	// is nil until ReadIgnoredHaltHeights sets it.
	IgnoredHaltHeights map[int]string
	// Slashing has the downtime limits of x/slashing. Only its fields Allowed and Window are set, and only if a
	// validator keeps missing commits.
	Slashing chain.Downtime

	zones  domains.Zones  // nil until ReadZones
	source chain.Endpoint // the node from which Commits were read
	// earliestSet is empty unless readEarliestSet has read it.
	earliestSet chain.Set
	// history is a longer series of commits that ends with Commits; nil until SetHistory.
	history []chain.Commit
	// stopThresholds has an entry, by address, for each validator whose votes often arrive too late for the commit.
	// The value is the number of missed commits in a row after which that validator counts as stopped.
	stopThresholds map[string]int
}

// IsFresh reports whether the census was taken a moment ago. It is false for nil.
func (c *Census) IsFresh() bool { return c != nil && time.Since(c.TakenAt) < maxFreshAge }

// CurrentValidatorCount returns the number of validators that the network has now, without those that a user has
// retired. If the validators share one StatefulSet, the number follows from its replicas. If each validator has its own
// workload, a running node may be an unstaked spare, so the function counts only the validators that have a stake.
// A stake or an unstake that was made outside Rollcall changes neither number.
func (c *Census) CurrentValidatorCount() (count int) {
	if c.NodeStates.SharedStatefulSet != nil {
		return c.NodeStates.Layout.ValidatorCountForReplicas(workload.Replicas(c.NodeStates.SharedStatefulSet))
	}
	for _, validator := range c.Validators {
		layout := c.NodeStates.Layout
		// A validator whose key has moved to another network has no stake here. It still counts until a scale-down
		// removes its pod.
		movedButStillHosted := validator.HasMovedKey() &&
			(c.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod || !layout.HasMembers() || layout.Members().Has(validator.Ordinal))
		isCounted := validator.SetEntry != nil || validator.IsStaked() || movedButStillHosted
		if validator.IsChangedManually {
			isCounted = layout.Members().Has(validator.Ordinal)
		}
		if isCounted && !layout.IsRetired(validator.Ordinal) {
			count++
		}
	}
	return count
}

// ExternalValidators returns the validators in the consensus set for which no node of this network signs:
// UnmanagedValidators, and the validators whose key has moved to another network.
func (c *Census) ExternalValidators() []chain.SetMember {
	external := slices.Clone(c.UnmanagedValidators)
	for _, validator := range c.Validators {
		if !validator.HasMovedKey() {
			continue
		}
		if m, found := c.ConsensusSet.Find(validator.Identity.Address); found {
			external = append(external, m)
		}
	}
	return external
}

// DisplayName returns the name of a validator for use in messages.
func (c *Census) DisplayName(ordinal int) string {
	if c.NodeStates == nil {
		return roster.Layout{}.DisplayName(ordinal)
	}
	return c.NodeStates.Layout.DisplayName(ordinal)
}

// IsPodUnknown reports whether a node should have a pod, but its Kubernetes cluster could not be read.
func (c *Census) IsPodUnknown(validator Validator) bool {
	return c.NodeStates != nil && c.NodeStates.ByOrdinal[validator.Ordinal].ClusterErr != nil &&
		c.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod
}

// MightHavePod reports whether a node has a pod, or may have one in a cluster that could not be read.
func (c *Census) MightHavePod(validator Validator) bool {
	return validator.Pod != nil || c.IsPodUnknown(validator)
}

// Get returns the entry of Validators or AuxiliaryNodes with the given ordinal; nil if there is none.
func (c *Census) Get(ordinal int) *Validator {
	all := c.Validators
	if roster.IsAuxiliary(ordinal) {
		all = c.AuxiliaryNodes
	}
	for i := range all {
		if all[i].Ordinal == ordinal {
			return &all[i]
		}
	}
	return nil
}

// Collector queries Kubernetes and the chain nodes, to take censuses of one network.
type Collector struct {
	Clients  *kube.Clients
	Network  *v1alpha1.ValidatorNetwork
	Workload workload.Workloads
	Layout   roster.Layout
	Adapter  chain.Adapter
	// Witnesses are queried besides the validators' nodes. The Adapter must be able to reach them.
	Witnesses []Witness
	// EndpointOverride returns the RPC endpoint of a node. If it is nil, the endpoint comes from the spec.
	EndpointOverride func(ordinal int) chain.Endpoint

	nodeReader domains.NodeReader
	history    atomic.Value // caches the last Census.history, a []chain.Commit
	slashing   atomic.Value // caches the last slashingWindow
}

// ClientsOf returns the clients of the cluster that runs a node.
func (col *Collector) ClientsOf(ordinal int) *kube.Clients {
	return col.Clients.ForCluster(col.Layout.Cluster(ordinal))
}

// queryByOrdinal wraps concurrent.Map for requests that can fail. It returns the results and the errors by ordinal.
func queryByOrdinal[T any](ordinals []int, query func(ordinal int) (T, error)) (map[int]T, map[int]error) {
	type reply struct {
		answer T
		err    error
	}
	replies := concurrent.Map(ordinals, maxConcurrentRequests, func(o int) (r reply) {
		r.answer, r.err = query(o)
		return r
	})
	results, errs := map[int]T{}, map[int]error{}
	for i, r := range replies {
		if r.err != nil {
			errs[ordinals[i]] = r.err
		} else {
			results[ordinals[i]] = r.answer
		}
	}
	return results, errs
}

// Options configure a census.
type Options struct {
	// DesiredValidators are included in the census even if they have no pod and no roster entry yet.
	DesiredValidators roster.Ordinals
	// ChangingNodes are the nodes that the caller is changing. Consensus data is read from other nodes if possible.
	ChangingNodes []int
	// UseNextBlockSet selects the validator set of the next block instead of the latest block. On a chain without
	// empty blocks, a change of the set may be pending until the next transaction arrives.
	UseNextBlockSet bool
}

// TakeCensus takes a census. In a large network, it queries the status of only maxQueriedSigners of the signing
// validators; Validator.Node is nil for the other signing validators. It queries all remaining nodes.
func (col *Collector) TakeCensus(ctx context.Context, options Options) (*Census, error) {
	nodeStates, err := col.Workload.List(ctx)
	if err != nil {
		return nil, err
	}
	included := map[int]bool{}
	for ordinal, state := range nodeStates.ByOrdinal {
		// If the validators share a StatefulSet, include those that have a pod or should have one. The other ordinals
		// have not been added to the network yet, and might have no keys.
		if !roster.IsAuxiliary(ordinal) &&
			nodeStates.SharesSetWithValidators(ordinal) && (state.ExpectsPod || state.Pod != nil) {
			included[ordinal] = true
		}
	}
	for _, ordinal := range options.DesiredValidators {
		// Skip a validator that should run in an unreadable cluster, because its keys cannot be read. If the roster
		// records its identity, the next loop includes it.
		if state := nodeStates.ByOrdinal[ordinal]; state.ClusterErr == nil || !state.ExpectsPod {
			included[ordinal] = true
		}
	}
	for _, entry := range col.Network.Status.Roster {
		included[int(entry.Ordinal)] = true
	}
	ordinals := slices.Sorted(maps.Keys(included))
	identityByOrdinal, err := col.identities(ctx, ordinals)
	if err != nil {
		return nil, err
	}
	c := &Census{NodeStates: nodeStates, UsesNextBlockSet: options.UseNextBlockSet}
	movedKeys := ValidatorsWithMovedKey(col.Network)
	for _, o := range ordinals {
		validator := Validator{Ordinal: o, Identity: identityByOrdinal[o], Pod: nodeStates.ByOrdinal[o].Pod}
		if movedKeys.Has(o) {
			validator.StakingRecord.Status = chain.Moved
		}
		c.Validators = append(c.Validators, validator)
	}
	col.findSuppliedKeys(ctx, c)
	c.addAuxiliaryNodes()
	if err := col.observe(ctx, c, options); err != nil {
		return nil, noConsensusDataError{err}
	}
	col.readEarliestSet(ctx, c)
	err = col.readStakingRecords(ctx, c)
	c.addRecordedKeyMismatches(col.Network)
	return c, err
}

// ErrNoConsensusData is wrapped by the error of a census for which no node provided usable consensus data.
var ErrNoConsensusData = errors.New("no chain node reports the consensus state")

// noConsensusDataError marks an error as ErrNoConsensusData, and keeps its text, advice and exit code.
type noConsensusDataError struct{ error }

func (e noConsensusDataError) Unwrap() error { return e.error }

// Is reports that the error matches ErrNoConsensusData, for errors.Is.
func (noConsensusDataError) Is(target error) bool { return target == ErrNoConsensusData }

// observe adds the nodes' status and the consensus data to a census.
func (col *Collector) observe(ctx context.Context, census *Census, options Options) (err error) {
	queriedFirst, remaining := col.splitForQuery(census.nodesToQuery(options.ChangingNodes))
	// Take the time before the queries. Suppose that one node needs several seconds to respond. Measured after that
	// wait, the blocks that the other nodes reported at once would seem several seconds too old.
	census.TakenAt = time.Now()
	// Query the witnesses first. If they were queried later, they could report a newer block, and the validators'
	// nodes would seem to be behind.
	if census.Witnesses, err = col.QueryWitnesses(ctx); err != nil {
		return err
	}
	census.rejectOwnWitnesses()
	responseCount, err := col.queryNodes(ctx, census, queriedFirst)
	if err == nil && responseCount == 0 {
		responseCount, err = col.queryNodes(ctx, census, remaining)
	}
	if err != nil {
		return err
	}
	if responseCount == 0 && !slices.ContainsFunc(census.Witnesses, func(witness Witness) bool { return witness.Node != nil }) {
		return allUnreachableError(census)
	}
	if err := col.checkChainHeight(census); err != nil {
		return err
	}
	if err := col.checkNoLeftoverNodeAhead(census); err != nil {
		return err
	}
	if err := col.readConsensus(ctx, census, options); err != nil {
		return err
	}
	if err := col.checkChainHistory(ctx, census); err != nil {
		return err
	}
	// Query the nodes that were left out, unless the commits already show their health. The commits show nothing about
	// a validator outside the consensus set, or about one of several nodes that share a signer.
	remaining = slices.DeleteFunc(remaining, func(ordinal int) bool {
		validator := census.Get(ordinal)
		commitsShowHealth := validator.SetEntry != nil && !validator.SharesSigner
		return commitsShowHealth || validator.Node != nil
	})
	if _, err := col.queryNodes(ctx, census, remaining); err != nil {
		return err
	}
	col.steerAdapterToSyncedNodes(census)
	col.readSlashingWindow(ctx, census)
	col.readMeshIfNeeded(ctx, census)
	census.Progress, err = col.detectChainProgress(ctx, census)
	return err
}

// nodesToQuery returns the nodes that have a pod.
//
// There is one exception, in a network that spans several clusters. Requests to another cluster go through the API
// server's pod proxy, which hangs for seconds once a pod's IP address is gone. So if a node is in changingNodes and its
// pod is terminating, the function leaves it out, and sets its NodeErr.
func (c *Census) nodesToQuery(changingNodes []int) (all []int) {
	for _, v := range c.AllNodes() {
		switch {
		case v.Pod == nil:
		case v.Pod.DeletionTimestamp != nil && c.NodeStates.Layout.IsMultiCluster() && slices.Contains(changingNodes, v.Ordinal):
			c.Get(v.Ordinal).NodeErr = fault.New(fault.Transient, "pod %s is terminating", v.Pod.Name)
		default:
			all = append(all, v.Ordinal)
		}
	}
	return all
}

func (col *Collector) readStakingRecords(ctx context.Context, census *Census) error {
	identityByOrdinal := map[int]chain.Identity{}
	for _, validator := range census.Validators {
		if !validator.HasMovedKey() {
			identityByOrdinal[validator.Ordinal] = validator.Identity
		}
	}
	records, errs := queryByOrdinal(slices.Sorted(maps.Keys(identityByOrdinal)), func(ordinal int) (chain.StakingRecord, error) {
		record, err := col.Adapter.Record(ctx, identityByOrdinal[ordinal])
		if err != nil {
			err = fmt.Errorf("read the staking record of %s: %w", census.DisplayName(ordinal), err)
		}
		return record, err
	})
	layout := roster.LayoutOf(col.Network)
	for i := range census.Validators {
		if validator := &census.Validators[i]; !validator.HasMovedKey() {
			validator.StakingRecord = records[validator.Ordinal]
			if validator.Identity.Operator == "" { // the adapter finds an unknown operator account by the consensus key
				validator.Identity.Operator = validator.StakingRecord.Operator
			}
			validator.dropUnrelatedStakingRecord(col.Network)
			census.adoptRotatedKey(validator)
			validator.IsChangedManually = IsChangedManually(col.Network, layout, validator.Ordinal, validator.StakingRecord)
		}
	}
	col.markExcluded(ctx, census)
	census.copyToRedundantNodes()
	return fault.JoinByOrdinal(errs)
}

// adoptRotatedKey handles a key that the chain has rotated since the roster was written. The validator gets the
// consensus key in its staking record, if that key is in the set and belongs to no other validator of this
// network.
func (c *Census) adoptRotatedKey(validator *Validator) {
	i := slices.IndexFunc(c.UnmanagedValidators, func(setEntry chain.SetMember) bool { return setEntry.Address == validator.StakingRecord.Address })
	// Foreign means that the chain has another consensus key for the validator than Identity has.
	if !validator.StakingRecord.Foreign || i < 0 {
		return
	}
	validator.SetEntry, validator.SignedCommits = &chain.SetMember{}, 0
	*validator.SetEntry = c.UnmanagedValidators[i]
	validator.PreviousAddress = validator.Identity.Address
	validator.Identity.Address, validator.Identity.PubKey = validator.SetEntry.Address, validator.SetEntry.PubKey
	for _, commit := range c.Commits {
		if commit.Signed(validator.Identity.Address) {
			validator.SignedCommits++
		}
	}
	c.UnmanagedValidators = slices.Delete(c.UnmanagedValidators, i, i+1)
}
