package admission

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// IntendKey checks the key that a validator's next pod would load from its Secret, and stores it in t, the record of
// the restart. It refuses a staked validator's Secret that differs from status.roster, as it does when a user has
// prepared it for a key rotation or for a move to another signer.
func IntendKey(ctx context.Context, s *step.Session, c *census.Census, v census.Validator, t *v1alpha1.Transition) error {
	entry := network.Entry(s.Network, v.Ordinal)
	if entry == nil || entry.Address == "" || control.Disabled("restart-key") {
		return nil
	}
	if v.Elsewhere() {
		return RefuseSecondSigner(ctx, s, v.Ordinal)
	}
	if err := refuseOwnKey(ctx, s, v.Ordinal); err != nil {
		return err
	}
	address, remote, err := SecretKey(ctx, s, v.Ordinal)
	switch name := s.Order.Name(v.Ordinal); {
	case err != nil && !v.Staked() && fault.Is(err, fault.Config):
		return nil // a retired validator's keys may have been destroyed
	case err != nil:
		return err
	case address != v.Identity.Address && v.Staked():
		return otherKey(c.Title(v.Ordinal), address, v.Identity.Address).
			Hint("%s", restoreHint(c, remedy.New("%s, or rotate it: %s", remedy.RestoreKey.As("restore the key"), remedy.Rotate(name))))
	case remote == entry.RemoteSigner, !v.Staked(), remote && v.Member == nil:
		// The kind of signer is unchanged, or its change cannot affect consensus.
	case remote:
		return fault.New(fault.Refused, "the Secret of %s holds only the public key, so its next pod would not sign", c.Title(v.Ordinal)).
			Hint("%s", restoreHint(c, remedy.New("%s, or finish the move: %s",
				remedy.RestoreKey.As("restore the private key"), remedy.Handover(name))))
	case !slices.Contains(s.Common.Names, name) || !Silent(ctx, s, c, address, plan.Silence):
		return fault.New(fault.Refused, "the Secret of %s holds the private key of a remote signer, so its next pod could double-sign", c.Title(v.Ordinal)).
			Hint("%s; or stop the signer, wait for %d blocks without its signature, and run: %s",
				remedy.RemovePrivateKey.As("remove the private key"), plan.Silence, remedy.Roll(name))
	}
	t.ToKey, t.RemoteSigner = address, remote
	return nil
}

func otherKey(title, found, expected string) *fault.Error {
	return fault.New(fault.Refused, "the Secret of %s holds consensus key %s, but the chain expects %s", title, found, expected)
}

var restoreStakedKey = remedy.New("%s, and %s", remedy.RestoreKey.As("restore the staked key in that Secret"), remedy.CommandAgain)

// restoreHint returns whileRunning if the chain produces blocks. Otherwise it advises restoring the key, because
// neither a rotation nor a handover works on a halted chain.
func restoreHint(c *census.Census, whileRunning remedy.Advice) remedy.Advice {
	if c.Height == 0 || c.Halted() {
		return restoreStakedKey
	}
	return whileRunning
}

// IntendRecordedKey is IntendKey for a chain that may be halted or unreachable. It takes the validator's state from
// status.roster instead of querying the chain.
func IntendRecordedKey(ctx context.Context, s *step.Session, u *workload.Units, ordinal int, t *v1alpha1.Transition) error {
	entry := network.Entry(s.Network, ordinal)
	if entry == nil { // a follower, or a spare node
		return nil
	}
	v := census.Validator{
		Ordinal: ordinal, Identity: chain.Identity{Address: entry.Address}, Record: chain.Record{Status: chain.Status(entry.State)},
	}
	if plan.InSet(*entry) {
		v.Member = &chain.Member{Address: entry.Address, Power: entry.Power}
	}
	return IntendKey(ctx, s, &census.Census{Units: u}, v, t)
}

// SecretKey returns the consensus address in a validator's Secret, and whether the Secret holds
// only the public key.
func SecretKey(ctx context.Context, s *step.Session, ordinal int) (address string, remote bool, err error) {
	ks, err := s.Keys(ctx, []int{ordinal})
	if err != nil {
		return "", false, err
	}
	id, err := s.Adapter.Identity(ks[ordinal])
	return id.Address, ks[ordinal].Remote, err
}

// Silent reports whether a key voted for none of the last blocks, according to a node that has
// all of them.
func Silent(ctx context.Context, s *step.Session, c *census.Census, address string, blocks int) bool {
	if len(s.Sources(c)) == 0 || len(c.Commits) == 0 {
		return false
	}
	commits, err := s.Recent(ctx, c, c.Commits[len(c.Commits)-1].Height, blocks)
	return err == nil && len(commits) == blocks && !slices.ContainsFunc(commits, func(k chain.Commit) bool { return k.Voted(address) })
}
