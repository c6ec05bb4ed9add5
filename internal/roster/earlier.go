package roster

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file reads the form that earlier releases have stored.

// Members returns the names of the network's members. It is empty until an operation has checked on the chain which
// validators are staked. Older Rollcall releases recorded only a count and no status.members, so for their networks the
// members are derived from status.roster.
func Members(vnet *v1alpha1.ValidatorNetwork) []string {
	if len(vnet.Status.Members) > 0 || !HasSetValidatorCount(vnet) {
		return vnet.Status.Members
	}
	var staked, others []string
	for _, entry := range vnet.Status.Roster {
		switch name := rosterEntryName(vnet, entry); {
		case slices.Contains(vnet.Spec.Retired, name) || slices.Contains(vnet.Status.Retired, name): // never a member
		case hasStake(entry) || chain.Status(entry.State) == chain.Moved: // Moved: another ValidatorNetwork runs the key now
			staked = append(staked, name)
		default:
			others = append(others, name)
		}
	}
	count := cmp.Or(int(vnet.Status.Wanted), int(vnet.Spec.Wanted), int(vnet.Spec.Validators), len(staked))
	all := slices.Concat(staked, others)
	return all[:min(count, len(all))]
}
