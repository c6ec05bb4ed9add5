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

// The CRD's limits.
const (
	maxHistory         = 20
	maxRevisions       = 32
	maxUpgradeSpecs    = 64
	maxUpgradeStatuses = 8
)

// Target returns the ValidatorNetwork that results from restoring the document. existing is the network in the
// cluster; nil if there is none. The desired state comes from the document. Observed state in existing is
// newer, and is kept. Target refuses a document of another chain, or with other keys for the same validators.
func (d *Document) Target(existing *v1alpha1.ValidatorNetwork) (*v1alpha1.ValidatorNetwork, error) {
	n, err := d.network()
	if err != nil {
		return nil, err
	}
	n.Labels, n.Annotations = d.Network.Labels, d.Network.Annotations
	wanted := network.Target(n, network.Facts{})
	dropPodTransitions(n.Status.Roster)
	n.Status.Followers = nil
	n.Status.ProvenRevisions = nil // they refer to the pods at the time of the backup
	if existing == nil {
		n.Spec.Validators = wanted
		return n, nil
	}
	if a, b := existing.Spec.Chain.ChainID, n.Spec.Chain.ChainID; a != b {
		return nil, fault.New(fault.Refused, "restore network %s: the backup is of chain %q, but the existing network is of chain %q", n.Name, b, a).
			Hint("restore the backup with the name and namespace of its original network")
	}
	for _, e := range n.Status.Roster {
		i := indexOf(existing.Status.Roster, e)
		if i < 0 {
			continue
		}
		if now := existing.Status.Roster[i]; now.Address != "" && e.Address != "" && now.Address != e.Address {
			return nil, fault.New(fault.Refused, "restore network %s: %s has consensus address %s in the backup, but %s in the cluster",
				n.Name, roster.OrderOf(n).Title(int(e.Ordinal)), e.Address, now.Address).
				Hint("the backup is of another deployment, or the key has changed since; use a newer backup, and never restore the keys of a running network into a second namespace")
		}
	}
	if err := keepClusters(n, existing); err != nil {
		return nil, err
	}
	n.ObjectMeta = *existing.ObjectMeta.DeepCopy()
	n.Spec.Token = existing.Spec.Token
	// Keep the existing count fields, which a manifest may own, unless the backup has a different desired
	// count.
	n.Spec.Wanted, n.Spec.Validators = wanted, wanted
	if network.Target(existing, network.Facts{}) == wanted {
		n.Spec.Wanted, n.Spec.Validators = existing.Spec.Wanted, existing.Spec.Validators
	}
	status := *existing.Status.DeepCopy()
	status.History = history(n, existing)
	status.Roster = mergeRoster(n.Status.Roster, existing.Status.Roster, n.Spec.Workload.Names)
	if len(status.Members) == 0 && len(existing.Status.Roster) == 0 {
		status.Members = n.Status.Members
	}
	// Keep the upgrades and failed revisions that were recorded after the backup.
	n.Spec.Upgrades = union(existing.Spec.Upgrades, n.Spec.Upgrades, maxUpgradeSpecs,
		func(u v1alpha1.UpgradeSpec) string { return u.Name })
	status.Upgrades = union(status.Upgrades, n.Status.Upgrades, maxUpgradeStatuses,
		func(u v1alpha1.UpgradeStatus) string { return u.Name })
	identity := func(name string) string { return name }
	status.FailedRevisions = union(status.FailedRevisions, n.Status.FailedRevisions, maxRevisions, identity)
	status.SupersededRevisions = union(status.SupersededRevisions, n.Status.SupersededRevisions, maxRevisions, identity)
	if len(status.Rollouts)+len(status.ProvenRevisions) == 0 {
		status.Rollouts = n.Status.Rollouts
	}
	status.Storage = union(status.Storage, n.Status.Storage, network.MaxStorage, func(s v1alpha1.StorageStatus) string { return s.Layout })
	n.Status = status
	return n, nil
}

// dropPodTransitions removes the transitions (unfinished node restarts) from the backup's status.roster,
// because they refer to the pods and revisions of that time. It keeps those that change a key, because they
// protect that key.
func dropPodTransitions(roster []v1alpha1.RosterEntry) {
	for i, e := range roster {
		roster[i].FurtherNodes = nil
		if t := e.Transition; t != nil && !transition.Of(t).ChangesKey {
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

// indexOf returns the index of e's validator in another roster, or -1. It compares names if both entries have
// one, because an edit of spec.workload.names changes ordinals.
func indexOf(roster []v1alpha1.RosterEntry, e v1alpha1.RosterEntry) int {
	return slices.IndexFunc(roster, func(x v1alpha1.RosterEntry) bool {
		if x.Name != "" && e.Name != "" {
			return x.Name == e.Name
		}
		return x.Ordinal == e.Ordinal
	})
}

// mergeRoster merges the status.roster of a backup with the live roster, whose entries are newer. If names is
// not empty, it determines the ordinals.
func mergeRoster(backup, live []v1alpha1.RosterEntry, names []string) []v1alpha1.RosterEntry {
	all := slices.Clone(live)
	for _, e := range backup {
		i := indexOf(all, e)
		switch {
		case i < 0:
			all = append(all, e)
		case all[i].Address == "":
			e.Transition, e.RemoteSigner = cmp.Or(all[i].Transition, e.Transition), all[i].RemoteSigner || e.RemoteSigner
			e.Cluster = cmp.Or(all[i].Cluster, e.Cluster)
			if handedOver(all[i]) {
				e.State = all[i].State
			}
			all[i] = e
		}
	}
	names = slices.Clone(names)
	for i, e := range all {
		if len(names) == 0 || e.Name == "" {
			continue
		}
		if !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
		all[i].Ordinal = int32(slices.Index(names, e.Name))
	}
	slices.SortFunc(all, func(a, b v1alpha1.RosterEntry) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return all
}

// Leaving returns the staked validators that exceed the restored network's desired count. The next
// reconciliation or scale-down unstakes them. order must be that of the restored network.
func Leaving(target *v1alpha1.ValidatorNetwork, order roster.Order) (names []string) {
	wanted, _ := order.First(int(network.Target(target, network.Facts{}))) // with too few names, First returns all of them
	for _, e := range target.Status.Roster {
		staked := chain.Status(e.State).Eligible()
		if staked && !wanted.Has(int(e.Ordinal)) {
			names = append(names, order.Name(int(e.Ordinal)))
		}
	}
	return names
}

// history merges the operation histories of both networks, without duplicates, newest first.
func history(backup, existing *v1alpha1.ValidatorNetwork) (all []v1alpha1.Operation) {
	seen := map[string]bool{}
	last := existing.Status.LastOperation
	if last != nil {
		seen[operationID(*last)] = true // it remains in status.lastOperation
	}
	from := slices.Concat(existing.Status.History, backup.Status.History)
	if op := backup.Status.LastOperation; op != nil {
		ended := *op
		if ended.Phase == v1alpha1.OperationRunning {
			ended.Phase, ended.Message = v1alpha1.OperationFailed, "the operation was in progress when the backup was taken"
		}
		from = append(from, ended)
	}
	for _, op := range from {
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
	a, err := specAndStatus(existing)
	if err != nil {
		return "", err
	}
	b, err := specAndStatus(target)
	if err != nil {
		return "", err
	}
	return udiff.Unified("cluster", "backup", a, b), nil
}

// specAndStatus returns the part of a network that a restore may change, as YAML.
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
