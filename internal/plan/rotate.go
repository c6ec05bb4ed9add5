package plan

import (
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Outage is the default of spec.safety.restartSeconds.
const Outage = 15 * time.Second

// MakeRotation plans a new consensus key for one validator. The key is first changed on the chain, and then the
// pod is restarted as r describes.
//
// remote is true if a user starts a remote signer with the new key, which adds Silence blocks to the expected
// downtime. mayMiss is how many blocks the validator may miss before it is jailed; negative if that is unknown.
func MakeRotation(n *v1alpha1.ValidatorNetwork, c *census.Census, r Rolling, key string, remote bool, mayMiss int64) (*Plan, error) {
	v := c.Get(r.Ordinals[0])
	if err := RefuseInactiveKey(c, r.Ordinals[0], key); err != nil {
		return nil, err
	}
	if c.Voting(*v) {
		need := int64(census.ProofBlocks(n))
		if c.Interval > 0 {
			need += c.BlocksIn(LeastOutage(n, v.Pod))
		}
		if remote {
			need += Silence
		}
		if err := refuseDowntime(n, c, v, mayMiss, need, "a key rotation"); err != nil {
			return nil, err
		}
	}
	p, err := MakeRoll(n, c, r, Pace{AtOnce: 1})
	if err != nil {
		return nil, err
	}
	p.Operation, p.Key = operation.Rotate, key
	for i := range p.Changes {
		p.Changes[i].Transaction = "new key"
	}
	return p, nil
}

// RefuseInactiveKey refuses the rotation of a validator outside the consensus set. Once the chain has the
// new key, only the restart is left, even if the validator was jailed since.
func RefuseInactiveKey(c *census.Census, ordinal int, key string) error {
	v, name := c.Get(ordinal), c.Units.Order.Name(ordinal)
	if v != nil && (v.Member != nil || v.Record.Address == key) {
		return nil
	}
	refusal := fault.New(fault.Refused, "%s is not in consensus, so it has no active key to rotate", c.Title(ordinal))
	if v != nil && v.Staked() {
		return refusal.Hint("%s, and rotate it after the validator has returned; if it is jailed, run: %s",
			remedy.RestoreKey.As("restore the staked key"), remedy.Unjail(name))
	}
	return refusal.Hint("a validator without a stake joins with the key in its Secret: %s", remedy.ScaleN())
}
