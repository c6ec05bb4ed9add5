package handover

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// This file checks and plans an arrival: the destination's part of a handover in which a validator's consensus key
// moves here from another ValidatorNetwork on the same chain. An arrival takes two runs. In the first, the chain node
// here syncs with a temporary key while the source network still signs. The source then releases the key: it stops
// signing, and prints a minimum signing height. In the second run, the user passes that height, and the node restarts
// with the staked key: the consensus key that the chain has on record for the validator.

// planArrival plans one run of an arrival. minSigningHeight is 0 in the first run.
func planArrival(ctx context.Context, s *step.Session, secretKeys keys.Validator, minSigningHeight int64) (step.Result, error) {
	var err error
	// The chain does not know a temporary consensus key, so in the first run only the operator key identifies the
	// validator.
	if secretKeys.OperatorAddress == "" && minSigningHeight == 0 {
		if secretKeys, err = staking.SigningKeys(ctx, s, secretKeys); err != nil {
			return step.Result{}, err
		}
	}
	id, err := s.Adapter.Identity(secretKeys)
	if err != nil {
		return step.Result{}, err
	}
	arrival := plan.KeyHandover{Ordinal: secretKeys.Ordinal, Side: plan.SideIn, MinSigningHeight: minSigningHeight}
	if minSigningHeight > 0 {
		arrival, err = checkStakedKey(ctx, s, secretKeys, id, arrival)
	} else {
		err = checkTemporaryKey(ctx, s, secretKeys, id)
	}
	if err != nil {
		return step.Result{}, err
	}
	workloads, err := s.Workload.List(ctx)
	if err == nil && minSigningHeight == 0 {
		err = plan.CheckCopySourceDeployed(s.Network, workloads, secretKeys.Ordinal)
	}
	if err == nil { // checked in both runs, so that a problem shows while the source still signs
		err = checkArrivalRestart(ctx, s, workloads, secretKeys.Ordinal)
	}
	if err != nil {
		return step.Result{}, err
	}
	arrivalPlan := plan.MakeIncomingHandover(s.Layout, arrival, id, len(s.DesiredValidators), len(workloads.ExpectedValidators()))
	res, err := planning.PrintPlan(s, arrivalPlan)
	if err != nil || s.LockHold == nil { // a dry run holds no lock, and records nothing
		return res, err
	}
	if err := recordArrival(ctx, s, workloads, arrival, id, secretKeys.HasRemoteSigner); err != nil {
		return step.Result{}, err
	}
	if err := planning.RecordPlan(ctx, s, arrivalPlan); err != nil {
		return step.Result{}, err
	}
	s.RecordEvent(ctx, network.EventNormal, v1alpha1.EventPlanned, res.Message)
	return res, nil
}

// checkArrivalRestart checks that the pod may be restarted to get the staked key.
func checkArrivalRestart(ctx context.Context, s *step.Session, workloads *workload.NodeStates, ordinal int) error {
	intended := gate.NewTransition(v1alpha1.TransitionHandover, 0, workloads.ByOrdinal[ordinal])
	return precondition.CheckAll(ctx, precondition.Subject{
		Session: s, Ordinal: ordinal, Purpose: precondition.KeyChange, Action: precondition.Replace, NodeStates: workloads, Revision: intended.ToRevision,
		PlannedTransition: intended,
		Plan:              &precondition.Plan{Restart: gate.RestartCheckInput(ordinal, intended, diag.Scheduling), RevisionChecked: true},
	})
}

// recordArrival adds the arriving validator to status.roster. In the second run it also records the pending restart
// with the staked key.
func recordArrival(
	ctx context.Context, s *step.Session, workloads *workload.NodeStates, arrival plan.KeyHandover, id chain.Identity, usesRemoteSigner bool,
) error {
	if err := s.Workload.DryRunScale(ctx, workloads.ValidatorsAfterScaling(s.DesiredValidators).Union(workloads.ExpectedValidators())); err != nil {
		return err
	}
	// If the key has left this network earlier, a scheduling gate still keeps the validator's pod from starting. Remove
	// that gate.
	workloads, err := unfenceArrival(ctx, s, workloads, arrival.Ordinal, arrival.MinSigningHeight == 0)
	if err != nil {
		return err
	}
	// Write the status before RecordMembers adds the validator to the desired validators. Suppose that the order were
	// reversed, and the run died between the two writes. A later run would find a desired validator, with no record
	// that its key comes from another network. It would stake the validator as a new one.
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	s.Network, err = s.Store.UpdateStatus(ctx, s.LockHold.Token(), func(vnet *v1alpha1.ValidatorNetwork) bool {
		network.RecordIdentities(vnet, map[int]chain.Identity{arrival.Ordinal: id})
		network.RecordRemoteSigners(vnet, map[int]bool{arrival.Ordinal: usesRemoteSigner})
		if arrival.MinSigningHeight > 0 {
			network.MarkKeyMovedIn(vnet, arrival.Ordinal)
			pending := gate.NewTransition(v1alpha1.TransitionHandover, arrival.MinSigningHeight, workloads.ByOrdinal[arrival.Ordinal])
			pending.Pod, pending.Side, pending.MinSigningHeight = arrival.PodUID, plan.SideIn, arrival.MinSigningHeight
			pending.ToKey, pending.RemoteSigner = id.Address, usesRemoteSigner
			if current := workloads.ByOrdinal[arrival.Ordinal]; s.Layout.HasNamedValidators() && !current.ExpectsPod && current.Pod == nil {
				// The validator's own StatefulSet is scaled to zero, so there is no pod to replace.
				pending.Pod, pending.FromRevision, pending.ToRevision = "", current.NextPodRevision, current.NextPodRevision
			}
			network.SetTransition(vnet, arrival.Ordinal, pending)
		} else {
			network.MarkKeyMovedOut(vnet, arrival.Ordinal) // mark the key as being in another network
		}
		return true
	})
	if err != nil {
		return err
	}
	return membership.RecordMembers(ctx, s, len(workloads.ExpectedValidators()), nil)
}

// checkTemporaryKey returns an error if the chain node would sign in addition to the source network, or could not run
// at all.
func checkTemporaryKey(ctx context.Context, s *step.Session, secretKeys keys.Validator, id chain.Identity) error {
	displayName := s.Layout.DisplayName(secretKeys.Ordinal)
	if secretKeys.HasRemoteSigner {
		advice := remedy.New("%s until the source network has released the key", remedy.UseTemporaryKey.WithText("put a temporary key in the Secret"))
		// If the key has left this network earlier and now returns, the old volume is in the way: the rollcall-node
		// wrapper refuses another key on a volume that has signed.
		if slices.Contains(census.ValidatorsWithMovedKey(s.Network), secretKeys.Ordinal) {
			advice = remedy.New("%s; its volume belongs to the key that has moved, so then %s: %s",
				advice, remedy.EmptyVolume.WithText("give the node an empty one"),
				remedy.Kubectl("delete pvc/CLAIM pod/%s", s.Layout.PodName(secretKeys.Ordinal)))
		}
		return fault.New(fault.Config, "%s holds only a public key: the node of %s cannot run without its signer", secretKeys.Source, displayName).
			WithAdvice("%s", advice)
	}
	record, err := s.Adapter.Record(ctx, id)
	if err == nil {
		err = checkArrivalBeforeRelease(ctx, s, secretKeys.Ordinal, id, record)
	}
	if fault.HasCode(err, fault.Transient) {
		if workloads, listErr := s.Workload.List(ctx); listErr == nil && workloads.ByOrdinal[secretKeys.Ordinal].ExpectsPod {
			// The chain cannot be queried yet, possibly because this is the network's first chain node. The handover
			// step repeats the check once the node is synced.
			return nil
		}
	}
	return err
}

// checkArrivalBeforeRelease calls MayArrive, and adds the checks that would come too late once the source network has released the
// key.
func checkArrivalBeforeRelease(ctx context.Context, s *step.Session, ordinal int, id chain.Identity, record chain.StakingRecord) error {
	if err := cmp.Or(CheckMayArrive(s, ordinal, id, record), s.CheckSecretNotCached(ctx, ordinal)); err != nil {
		return err
	}
	_, chainJails := s.Adapter.(chain.DowntimeLimiter)
	// Check that the restart here would not take so long that the validator is jailed. The source network makes the
	// same check before it releases the key. Its check is at least as strict, unless this network declares its own
	// restart time in spec.safety.restartSeconds.
	if !chainJails || record.Status != chain.Bonded || s.Network.Spec.Safety.RestartSeconds == 0 {
		return nil
	}
	observed, err := censusWithNodeKey(ctx, s, ordinal)
	if err != nil {
		return err
	}
	blocksUntilJail, err := gate.IncomingJailBudget(ctx, s, observed, ordinal,
		chain.Identity{Operator: id.Operator, Address: cmp.Or(record.Address, id.Address)})
	if err != nil || blocksUntilJail < 0 {
		return err
	}
	return plan.CheckIncomingHandoverDowntime(s.Network, observed, ordinal, blocksUntilJail)
}

// CheckMayArrive checks that a validator can move to this network. Its operator account must have a stake, and the staked
// consensus key must differ from the key in id, which is the temporary key of the chain node in this network.
func CheckMayArrive(s *step.Session, ordinal int, id chain.Identity, record chain.StakingRecord) error {
	if record.Stakeless && record.Status == chain.Unstaked { // on a chain without staking, no operator account links the two keys
		return nil
	}
	if !record.Status.IsEligible() {
		return fault.New(fault.Config, "the operator of %s, %s, has no stake that could move to this network",
			s.Layout.DisplayName(ordinal), id.Operator).
			WithAdvice("put the moving validator's operator key in the Secret; to add a new validator, use %s", remedy.ScaleN())
	}
	if !record.Foreign && (record.Address == "" || strings.EqualFold(record.Address, id.Address)) {
		return fault.New(fault.Refused, "the Secret of %s holds the key %s, which is staked: its pod would sign in addition to the source network",
			s.Layout.DisplayName(ordinal), id.Address).
			WithAdvice("%s until the source network has released the key and printed the minimum signing height",
				remedy.UseTemporaryKey.WithText("put a temporary key in the Secret"))
	}
	return nil
}

// checkStakedKey returns an error if the Secret's key is not the staked key, or if that key still signs elsewhere. It
// returns arrival with PodUID set to the pod that must be replaced.
func checkStakedKey(
	ctx context.Context, s *step.Session, secretKeys keys.Validator, id chain.Identity, arrival plan.KeyHandover,
) (plan.KeyHandover, error) {
	displayName, name := s.Layout.DisplayName(secretKeys.Ordinal), s.Layout.Name(secretKeys.Ordinal)
	entry := network.RosterEntryOf(s.Network, secretKeys.Ordinal)
	alreadyStarted := entry != nil && entry.Address == id.Address // an earlier attempt of the second run has recorded the key
	if !alreadyStarted && (entry == nil || chain.Status(entry.State) != chain.Moved) {
		return arrival, fault.New(fault.Refused, "the node of %s has not yet synced with a temporary key", displayName).
			WithAdvice("%s, and first run: %s", remedy.UseTemporaryKey.WithText("put a temporary key in its Secret"),
				remedy.Handover(name).WithParameter(operation.ParamSide, "in"))
	}
	observed, err := arrivalCensus(ctx, s, secretKeys.Ordinal, alreadyStarted)
	if err != nil {
		return arrival, err
	}
	record, err := s.Adapter.Record(ctx, id)
	if err != nil {
		return arrival, err
	}
	if record.Foreign || record.Status == chain.Unstaked { // Foreign means that the operator has staked another consensus key
		return arrival, fault.New(fault.Config, "the Secret of %s holds the key %s, which is not the staked key", displayName, id.Address).
			WithAdvice("%s", remedy.SupplyNewKey.WithText("put the key that the source network has released in the Secret"))
	}
	if arrival.MinSigningHeight > observed.Height {
		return arrival, fault.New(fault.Config, "the minimum signing height (floor) %d is above the chain's height %d", arrival.MinSigningHeight,
			observed.Height).
			WithAdvice("use the height that handover --out printed in the source network")
	}
	validator := observed.Get(secretKeys.Ordinal)
	arrival.PodUID, err = podToReplace(s, validator, arrival, alreadyStarted)
	if validator.Node != nil && validator.Node.Address == id.Address {
		arrival.PodUID = "" // the pod already has the key, so it need not be replaced
		return arrival, err
	}
	// A release waits for plan.UnsignedBlocksBeforeHandover blocks without a vote, so a key that has voted more
	// recently was not released.
	blocksToCheck := min(max(countCommitsAbove(observed, arrival.MinSigningHeight), plan.UnsignedBlocksBeforeHandover), maxResumeBlocks)
	if !precondition.HasNoRecentVotes(ctx, s, observed, id.Address, blocksToCheck) {
		return arrival, fault.New(fault.Refused, "the key of %s may have signed since block %d: starting it here could double-sign",
			displayName, max(1, min(arrival.MinSigningHeight, observed.Height-plan.UnsignedBlocksBeforeHandover))).
			WithAdvice("%s now, because a restart of the pod would load this key; %s, then get a new minimum signing height in the source network: %s",
				remedy.UseTemporaryKey.WithText("restore the temporary key in the Secret"),
				remedy.StopSigner.WithText("stop the process that signs"),
				remedy.Handover("NAME").WithParameter(operation.ParamSide, "out").WithoutCallerFlags())
	}
	s.ReadMesh(ctx, observed)
	return arrival, cmp.Or(err, plan.CheckNonSigningRestart(observed, *validator))
}

// restartTimeout bounds the wait for a chain node that this operation has stopped or restarted.
const restartTimeout = 2 * time.Minute

// censusWithNodeKey takes a census. Unlike an ordinary census, it accepts whichever key the validator's chain node runs
// with, because that node might be the only one in this network that can report the chain's state.
func censusWithNodeKey(ctx context.Context, s *step.Session, ordinal int) (*census.Census, error) {
	censusTaker := s.Collector
	censusTaker.Network = s.Network.DeepCopy()
	// In this copy, mark the key as moved, so that the node's key is not compared with the staked key.
	network.MarkKeyMovedOut(censusTaker.Network, ordinal)
	nodes, _ := s.QueryNodeStatus(ctx, []int{ordinal})
	if node, ok := nodes[ordinal]; ok && node.Address != "" {
		network.EnsureRosterEntry(censusTaker.Network, ordinal).Address = node.Address
	}
	return censusTaker.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
}

// arrivalCensus calls censusWithNodeKey. If this run continues an earlier run, it also waits for a chain node to
// respond, because the earlier run might just have restarted the network's only node.
func arrivalCensus(ctx context.Context, s *step.Session, ordinal int, continuesEarlierRun bool) (*census.Census, error) {
	observed, err := censusWithNodeKey(ctx, s, ordinal)
	if continuesEarlierRun && fault.HasCode(err, fault.Transient) {
		err = s.Wait(ctx, "a node that reports the chain's state",
			restartTimeout, time.Second, func(ctx context.Context) (_ step.PollResult, err error) {
				observed, err = censusWithNodeKey(ctx, s, ordinal)
				return step.Done(), err
			})
	}
	return observed, err
}

// podToReplace returns the UID of the pod that must be replaced so that the validator gets the key. If an earlier run
// has recorded a UID, that UID is returned instead of the current pod's. The earlier run might have replaced the pod
// already, and the new pod must not be restarted a second time.
func podToReplace(s *step.Session, validator *census.Validator, arrival plan.KeyHandover, continuesEarlierRun bool) (uid string, err error) {
	if validator.Pod != nil {
		uid = string(validator.Pod.UID)
	}
	previousPlan, err := plan.FromStatus(s.Network.Status.LastOperation)
	earlier := previousPlan.Handover
	resumes := err == nil && continuesEarlierRun && isSameHandover(earlier, arrival)
	if resumes && earlier.MinSigningHeight == arrival.MinSigningHeight {
		uid = earlier.PodUID
	}
	if pending := network.TransitionOf(s.Network, arrival.Ordinal); pending != nil && pending.Side == plan.SideIn && pending.Stalled == "" {
		uid = pending.Pod
	}
	return uid, err
}
