package chain

import "context"

// Profile is the description and the commission of a new validator. An empty rate selects the
// adapter's default.
type Profile struct {
	Identity, Website, SecurityContact, Details                string
	CommissionRate, CommissionMaxRate, CommissionMaxChangeRate string
}

// Profiler is an Adapter of a chain whose validators have a Profile.
type Profiler interface {
	// CheckProfile returns a fault.Config error if the chain would reject a new validator's
	// moniker or profile. It needs neither keys nor funds.
	CheckProfile(ctx context.Context, moniker string, p Profile) error
}

// Delegator is an Adapter of a chain on which other accounts can delegate to a validator.
type Delegator interface {
	// Delegated returns the stake that other accounts have delegated, with its denomination. It is
	// empty if there is none.
	Delegated(ctx context.Context, id Identity) (amount string, err error)
}

// Displace returns an error unless a validator that joins a full active set may push out the
// members with these consensus addresses. A nil Displace allows none.
type Displace func(addresses []string) error

// Unsigned is a transaction for a signer outside the cluster.
type Unsigned struct {
	// JSON is the form that the chain's CLI signs.
	JSON string
	// Account must sign. The signature also covers the number and the sequence, in decimal digits.
	Account, AccountNumber, Sequence string
}

// Offline makes an effect of an OfflineSigner work without the operator key. An effect that needs
// a transaction sends Signed. Without Signed it returns a *SignatureRequired error.
type Offline struct {
	// Prepared is the result of an earlier attempt, or nil. It is returned again while it is valid,
	// because signatures may have been collected for it.
	Prepared *Unsigned
	// Signed is Prepared with its signatures, as the chain's CLI writes it.
	Signed []byte
}

// SignatureRequired is the error of an offline effect that has prepared its transaction.
type SignatureRequired struct{ Unsigned }

func (e *SignatureRequired) Error() string { return "account " + e.Account + " must sign offline" }

// OfflineSigner is an Adapter whose effects support Origin.Offline.
type OfflineSigner interface {
	// CheckSigned returns an error unless signed is the prepared transaction and the account's
	// sequence is still unused. It sends nothing, and does not verify the signatures.
	CheckSigned(ctx context.Context, prepared Unsigned, signed []byte) error
}
