package backup

import (
	"cmp"
	"fmt"
	"slices"

	udiff "github.com/aymanbagabas/go-udiff"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file merges a backup into the live ValidatorNetwork. The roster is status.roster, the list of validators with
// their observed state.

// The CRD's limits on the length of lists in the ValidatorNetwork.
const (
	maxHistory         = 20
	maxRevisions       = 32
	maxUpgradeSpecs    = 64
	maxUpgradeStatuses = 72
)

// RestoredNetwork returns the ValidatorNetwork that results from restoring the document. existing is the network in the
// cluster; nil if there is none. The desired state comes from the document. The observed state in existing is newer,
// and is kept. A document of another chain, or with other keys for the same validators, is refused.
func (d *Document) RestoredNetwork(existing *v1alpha1.ValidatorNetwork) (*v1alpha1.ValidatorNetwork, error) {
	restored, err := d.decodeNetwork()
	if err != nil {
		return nil, err
	}
	restored.Labels, restored.Annotations = d.Network.Labels, d.Network.Annotations
	desiredCount := network.TargetCount(restored, network.CountInputs{})
	dropPodTransitions(restored.Status.Roster)
	restored.Status.Followers, restored.Status.ConfigMaps, restored.Status.Needs = nil, nil, nil
	restored.Status.ProvenRevisions = nil // the StatefulSet revisions that were known to work for the pods at the time of the backup
	if existing == nil {
		restored.Spec.Validators = desiredCount
		return restored, nil
	}
	if liveChainID, backupChainID := existing.Spec.Chain.ChainID, restored.Spec.Chain.ChainID; liveChainID != backupChainID {
		return nil, fault.New(fault.Refused, "restore network %s: the backup is of chain %q, but the existing network is of chain %q",
			restored.Name, backupChainID, liveChainID).
			WithAdvice("restore the backup with the name and namespace of its original network")
	}
	for _, entry := range restored.Status.Roster {
		i := indexOfValidator(existing.Status.Roster, entry)
		if i < 0 {
			continue
		}
		if liveEntry := existing.Status.Roster[i]; liveEntry.Address != "" && entry.Address != "" && liveEntry.Address != entry.Address {
			return nil, fault.New(fault.Refused, "restore network %s: %s has consensus address %s in the backup, but %s in the cluster",
				restored.Name, roster.LayoutOf(restored).DisplayName(int(entry.Ordinal)), entry.Address, liveEntry.Address).
				WithAdvice(
					"the backup is of another deployment, or the key has changed since; use a newer backup, and never restore the keys of a running network into a second namespace")
		}
	}
	if err := keepClusterAssignments(restored, existing); err != nil {
		return nil, err
	}
	restored.ObjectMeta = *existing.ObjectMeta.DeepCopy()
	restored.Spec.Token = existing.Spec.Token
	// spec.wanted and spec.validators both hold the desired number of validators. A user's manifest might manage these
	// fields, so they keep their live values unless the backup has a different number.
	restored.Spec.Wanted, restored.Spec.Validators = desiredCount, desiredCount
	if network.TargetCount(existing, network.CountInputs{}) == desiredCount {
		restored.Spec.Wanted, restored.Spec.Validators = existing.Spec.Wanted, existing.Spec.Validators
	}
	status := *existing.Status.DeepCopy()
	status.History = mergeHistory(restored, existing)
	status.Roster = mergeRoster(restored.Status.Roster, existing.Status.Roster, restored.Spec.Workload.Names)
	if len(status.Members) == 0 && len(existing.Status.Roster) == 0 {
		status.Members = restored.Status.Members
	}
	// Keep the upgrades and failed revisions that were recorded after the backup.
	restored.Spec.Upgrades = union(existing.Spec.Upgrades, restored.Spec.Upgrades, maxUpgradeSpecs,
		func(u v1alpha1.UpgradeSpec) string { return u.Name })
	status.Upgrades = union(status.Upgrades, restored.Status.Upgrades, maxUpgradeStatuses,
		func(u v1alpha1.UpgradeStatus) string { return u.Name })
	identity := func(name string) string { return name }
	status.FailedRevisions = union(status.FailedRevisions, restored.Status.FailedRevisions, maxRevisions, identity)
	status.SupersededRevisions = union(status.SupersededRevisions, restored.Status.SupersededRevisions, maxRevisions, identity)
	if len(status.Rollouts)+len(status.ProvenRevisions) == 0 {
		status.Rollouts = restored.Status.Rollouts
	}
	status.Storage = union(status.Storage, restored.Status.Storage, network.MaxStorage, func(s v1alpha1.StorageStatus) string { return s.Layout })
	restored.Status = status
	return restored, nil
}

// dropPodTransitions removes the transitions (records of unfinished pod restarts) from the backup's roster. They
// refer to pods and revisions that may no longer exist. A transition that changes a consensus key is kept: it records
// that the key may be at another signer, and so prevents the key from being used in two places.
func dropPodTransitions(roster []v1alpha1.RosterEntry) {
	for i, e := range roster {
		roster[i].FurtherNodes = nil
		if t := e.Transition; t != nil && !transition.TraitsOf(t).ChangesKey {
			roster[i].Transition = nil
		}
	}
}

// union returns the live items followed by those that only the backup has, up to limit.
func union[T any](live, backup []T, limit int, key func(T) string) []T {
	all := slices.Clone(live)
	for _, item := range backup {
		if len(all) < limit && !slices.ContainsFunc(all, func(known T) bool { return key(known) == key(item) }) {
			all = append(all, item)
		}
	}
	return all
}

// indexOfValidator returns the index of entry's validator in another roster, or -1. It compares names if both entries
// have a name, because an edit of spec.workload.names changes ordinals.
func indexOfValidator(roster []v1alpha1.RosterEntry, entry v1alpha1.RosterEntry) int {
	return slices.IndexFunc(roster, func(candidate v1alpha1.RosterEntry) bool {
		if candidate.Name != "" && entry.Name != "" {
			return candidate.Name == entry.Name
		}
		return candidate.Ordinal == entry.Ordinal
	})
}

// mergeRoster merges the status.roster of a backup with the live roster, whose entries are newer. names is
// spec.workload.names. If it is not empty, each validator's ordinal becomes its index in names.
func mergeRoster(backup, live []v1alpha1.RosterEntry, names []string) []v1alpha1.RosterEntry {
	merged := slices.Clone(live)
	for _, entry := range backup {
		i := indexOfValidator(merged, entry)
		switch {
		case i < 0:
			merged = append(merged, entry)
		case merged[i].Address == "":
			// The live entry has no consensus address yet, so use the backup's entry. Keep what the live entry says about
			// an unfinished restart and about where the key is.
			entry.Transition, entry.RemoteSigner = cmp.Or(merged[i].Transition, entry.Transition), merged[i].RemoteSigner || entry.RemoteSigner
			entry.Cluster = cmp.Or(merged[i].Cluster, entry.Cluster)
			if isHandedOver(merged[i]) {
				entry.State = merged[i].State
			}
			merged[i] = entry
		}
	}
	names = slices.Clone(names)
	for i, entry := range merged {
		if len(names) == 0 || entry.Name == "" {
			continue
		}
		if !slices.Contains(names, entry.Name) {
			names = append(names, entry.Name)
		}
		merged[i].Ordinal = int32(slices.Index(names, entry.Name))
	}
	slices.SortFunc(merged, func(a, b v1alpha1.RosterEntry) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return merged
}

// ValidatorsToUnstake returns the staked validators that exceed the restored network's desired count. The next
// reconciliation or scale-down unstakes them. layout must be that of the restored network.
func ValidatorsToUnstake(restored *v1alpha1.ValidatorNetwork, layout roster.Layout) (names []string) {
	// The error means that the network lists too few validators. The result then has all of them.
	desired, _ := layout.ValidatorsForCount(int(network.TargetCount(restored, network.CountInputs{})))
	for _, entry := range restored.Status.Roster {
		staked := chain.Status(entry.State).IsEligible()
		if staked && !desired.Has(int(entry.Ordinal)) {
			names = append(names, layout.Name(int(entry.Ordinal)))
		}
	}
	return names
}

// mergeHistory merges the operation histories of both networks, without duplicates, newest first.
func mergeHistory(backup, existing *v1alpha1.ValidatorNetwork) (all []v1alpha1.Operation) {
	seen := map[string]bool{}
	last := existing.Status.LastOperation
	if last != nil {
		seen[operationID(*last)] = true // this operation stays in status.lastOperation, so omit it from the history
	}
	candidates := slices.Concat(existing.Status.History, backup.Status.History)
	if op := backup.Status.LastOperation; op != nil {
		ended := *op
		if ended.Phase == v1alpha1.OperationRunning {
			ended.Phase, ended.Message = v1alpha1.OperationFailed, "the operation was in progress when the backup was taken"
		}
		candidates = append(candidates, ended)
	}
	for _, op := range candidates {
		if !seen[operationID(op)] {
			seen[operationID(op)] = true
			all = append(all, op)
		}
	}
	slices.SortStableFunc(all, func(a, b v1alpha1.Operation) int { return cmp.Compare(b.Token, a.Token) })
	return all[:min(len(all), maxHistory)]
}

func operationID(op v1alpha1.Operation) string {
	return fmt.Sprint(op.Run.UID, " ", op.Token, " ", op.Type)
}

// Diff returns a unified diff from the existing network to the restored network; empty if they are equal.
func Diff(existing, target *v1alpha1.ValidatorNetwork) (string, error) {
	before, err := specAndStatus(existing)
	if err != nil {
		return "", err
	}
	after, err := specAndStatus(target)
	if err != nil {
		return "", err
	}
	return udiff.Unified("cluster", "backup", before, after), nil
}

// specAndStatus returns the part of a network that a restore can change, as YAML.
func specAndStatus(n *v1alpha1.ValidatorNetwork) (string, error) {
	if n == nil {
		return "", nil
	}
	b, err := yaml.Marshal(map[string]any{"spec": n.Spec, "status": n.Status})
	if err != nil {
		return "", fmt.Errorf("encode network: %w", err)
	}
	return string(b), nil
}
