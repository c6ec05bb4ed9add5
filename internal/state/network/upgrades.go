package network

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file maintains the chain upgrades. An entry of spec.upgrades requests an upgrade, and a record of
// status.upgrades tracks its progress.

const (
	// maxUpgradeEntries is the CRD's limit for spec.upgrades.
	maxUpgradeEntries = 64
	// recentUpgrades is the number of records that status.upgrades keeps regardless of spec.upgrades.
	recentUpgrades = 8
)

// SetUpgradeEntry adds an entry to spec.upgrades, or replaces the entry with the same name. Like an edit by a user, it
// needs no lock, because an operation that is running under the lock notices the new entry by itself.
func (s *Store) SetUpgradeEntry(ctx context.Context, entry v1alpha1.UpgradeSpec) (*v1alpha1.ValidatorNetwork, error) {
	before, err := s.Get(ctx)
	if err != nil {
		return nil, err
	}
	// Token is the lock's fencing token, which rises with each acquisition. This write reuses the latest recorded token.
	n, err := s.update(ctx, max(before.Status.Token, before.Spec.Token), statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool {
		if existing := UpgradeEntry(n, entry.Name); existing != nil {
			changed := *existing != entry
			*existing = entry
			return changed
		}
		n.Spec.Upgrades = append(n.Spec.Upgrades, entry)
		n.Spec.Upgrades = n.Spec.Upgrades[max(0, len(n.Spec.Upgrades)-maxUpgradeEntries):]
		return true
	})
	if fault.HasCode(err, fault.LockLost) {
		return nil, fault.New(fault.Transient, "another run started while spec.upgrades was written")
	}
	return n, err
}

// RemoveUpgradeEntry removes an entry from spec.upgrades. Like SetUpgradeEntry it needs no lock.
func (s *Store) RemoveUpgradeEntry(ctx context.Context, name string) error {
	before, err := s.Get(ctx)
	if err != nil {
		return err
	}
	_, err = s.update(ctx, max(before.Status.Token, before.Spec.Token), statusAndSpec, func(n *v1alpha1.ValidatorNetwork) bool {
		found := UpgradeEntry(n, name) != nil
		n.Spec.Upgrades = slices.DeleteFunc(n.Spec.Upgrades, func(u v1alpha1.UpgradeSpec) bool { return u.Name == name })
		return found
	})
	return err
}

// SetUpgradeRecord adds an upgrade to status.upgrades, or replaces the record with the same name.
func SetUpgradeRecord(n *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus) {
	if existing := UpgradeRecord(n, record.Name); existing != nil {
		*existing = *record.DeepCopy()
		return
	}
	n.Status.Upgrades = slices.Insert(n.Status.Upgrades, 0, *record.DeepCopy())
	// An entry of spec.upgrades keeps its record, because it would otherwise be a future upgrade.
	var kept []v1alpha1.UpgradeStatus
	for i, record := range n.Status.Upgrades {
		if i < recentUpgrades || UpgradeEntry(n, record.Name) != nil {
			kept = append(kept, record)
		}
	}
	n.Status.Upgrades = kept
}

// SetUpgradeUnprepared sets the UpgradeUnprepared condition, and reports whether it changed. An empty reason clears it.
// ReasonCosmovisor is a special case: Cosmovisor carries out the upgrade, so the condition is set to false, but it
// still shows the reason and the message.
func SetUpgradeUnprepared(n *v1alpha1.ValidatorNetwork, reason string, message remedy.Advice) bool {
	current := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionUpgradeUnprepared)
	wasSet := current != nil && (current.Status == metav1.ConditionTrue || current.Reason == v1alpha1.ReasonCosmovisor)
	switch {
	case reason == "" && !wasSet:
		return false
	case wasSet && current.Reason == reason && current.Message == clipMessage(message.String()):
		return false
	case reason == "":
		setCondition(n, v1alpha1.ConditionUpgradeUnprepared, false, v1alpha1.ReasonPrepared, "the chain plans no upgrade that Rollcall cannot carry out")
	default:
		setConditionWithAdvice(n, v1alpha1.ConditionUpgradeUnprepared, reason != v1alpha1.ReasonCosmovisor, reason, message)
	}
	return true
}

// UpgradeEntry returns the entry of spec.upgrades with the given name, or nil.
func UpgradeEntry(n *v1alpha1.ValidatorNetwork, name string) *v1alpha1.UpgradeSpec {
	if i := slices.IndexFunc(n.Spec.Upgrades, func(u v1alpha1.UpgradeSpec) bool { return u.Name == name }); i >= 0 {
		return &n.Spec.Upgrades[i]
	}
	return nil
}

// UpgradeRecord returns the record of status.upgrades with the given name, or nil.
func UpgradeRecord(n *v1alpha1.ValidatorNetwork, name string) *v1alpha1.UpgradeStatus {
	if i := slices.IndexFunc(n.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool { return u.Name == name }); i >= 0 {
		return &n.Status.Upgrades[i]
	}
	return nil
}
