package chain

import "context"

// This file has the optional adapter features that concern a validator's operator account: its public profile, its
// delegations, and transactions that are signed offline.

// ValidatorProfile is the description and the commission of a new validator. An empty rate selects the
// adapter's default.
type ValidatorProfile struct {
	Identity, Website, SecurityContact, Details                string
	CommissionRate, CommissionMaxRate, CommissionMaxChangeRate string
}

// ProfileChecker is an Adapter of a chain whose validators have a ValidatorProfile.
type ProfileChecker interface {
	// CheckProfile returns a fault.Config error if the chain would reject a new validator's
	// moniker or profile. It needs neither keys nor funds.
	CheckProfile(ctx context.Context, moniker string, profile ValidatorProfile) error
}

// DelegationReporter is an Adapter of a chain on which other accounts can delegate to a validator.
type DelegationReporter interface {
	// Delegated returns the stake that other accounts have delegated, with its denomination. It is
	// empty if there is none.
	Delegated(ctx context.Context, id Identity) (amount string, err error)
}

// DisplacementCheck decides whether a validator may join a full active set, and so push other validators out.
// addresses are the consensus addresses of the validators that would drop out. An error forbids the change, and so
// does a nil DisplacementCheck.
type DisplacementCheck func(addresses []string) error

// UnsignedTx is a transaction for a signer outside the cluster.
type UnsignedTx struct {
	// JSON is the form that the chain's CLI signs.
	JSON string
	// Account is the account that must sign. The signature also covers AccountNumber and Sequence, which are decimal.
	Account, AccountNumber, Sequence string
}

// OfflineSigning lets an adapter (see OfflineSigner) send a transaction without having the operator key. The caller
// calls a method such as Stake twice. In the first call Signed is empty, and the method returns a
// *SignatureRequiredError with the transaction to sign. In the second call the method sends Signed. If no transaction
// is needed, the first call succeeds.
type OfflineSigning struct {
	// Prepared is the unsigned transaction from an earlier attempt, or nil. The adapter returns the same transaction
	// again while it is valid, because signatures may have been collected for it.
	Prepared *UnsignedTx
	// Signed is Prepared with its signatures, as the chain's CLI writes it.
	Signed []byte
}

// SignatureRequiredError is the error that carries a transaction which is prepared for offline signing.
type SignatureRequiredError struct{ UnsignedTx }

func (e *SignatureRequiredError) Error() string { return "account " + e.Account + " must sign offline" }

// OfflineSigner is an Adapter that supports Origin.Offline.
type OfflineSigner interface {
	// CheckSigned checks that signed has the same content as prepared, and that the account has not used the
	// transaction's sequence number yet. It sends nothing, and does not verify the signatures.
	CheckSigned(ctx context.Context, prepared UnsignedTx, signed []byte) error
}
