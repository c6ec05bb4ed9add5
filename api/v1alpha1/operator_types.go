package v1alpha1

// ValidatorProfile is one validator's operator address, and the description and commission with
// which it is created. Rollcall does not edit a validator that the chain already has.
type ValidatorProfile struct {
	// Name of the validator; its pod name if the validators share a StatefulSet.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Operator is the address of the validator's operator, in account form (cosmos1...) or validator form
	// (cosmosvaloper1...). It is required only to create a validator whose operator key is not in the cluster. The
	// address of an existing validator is found on the chain.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Operator string `json:"operator,omitempty"`
	// Moniker is the validator's public name. Defaults to the field name.
	// +kubebuilder:validation:MaxLength=70
	// +optional
	Moniker string `json:"moniker,omitempty"`
	// Identity is a Keybase key suffix, from which explorers get the validator's logo.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Identity string `json:"identity,omitempty"`
	// Website of the validator.
	// +kubebuilder:validation:MaxLength=140
	// +optional
	Website string `json:"website,omitempty"`
	// SecurityContact is an email address for security reports.
	// +kubebuilder:validation:MaxLength=140
	// +optional
	SecurityContact string `json:"securityContact,omitempty"`
	// Details describe the validator to delegators.
	// +kubebuilder:validation:MaxLength=280
	// +optional
	Details string `json:"details,omitempty"`
	// CommissionRate, from "0" to "1". Defaults to the chain option of that name.
	// +kubebuilder:validation:Pattern=`^(0(\.[0-9]{1,18})?|1(\.0{1,18})?)$`
	// +optional
	CommissionRate string `json:"commissionRate,omitempty"`
	// CommissionMaxRate can never be changed. Defaults to the chain option of that name.
	// +kubebuilder:validation:Pattern=`^(0(\.[0-9]{1,18})?|1(\.0{1,18})?)$`
	// +optional
	CommissionMaxRate string `json:"commissionMaxRate,omitempty"`
	// CommissionMaxChangeRate is the maximum daily change, and can never be changed. Defaults to the
	// chain option of that name.
	// +kubebuilder:validation:Pattern=`^(0(\.[0-9]{1,18})?|1(\.0{1,18})?)$`
	// +optional
	CommissionMaxChangeRate string `json:"commissionMaxChangeRate,omitempty"`
}

// Profile returns the entry in Validators with the given name, or the zero value if there is none.
func (s StakeSpec) Profile(name string) ValidatorProfile {
	for _, p := range s.Validators {
		if p.Name == name {
			return p
		}
	}
	return ValidatorProfile{}
}

// TxKind is the purpose of a transaction.
// +kubebuilder:validation:Enum=stake;unstake;unjail;rotate;fund;propose;vote
type TxKind string

// Transaction kinds.
const (
	TxStake   TxKind = "stake"   // create a validator, or delegate its stake again
	TxUnstake TxKind = "unstake" // withdraw a validator's stake
	TxUnjail  TxKind = "unjail"  // release a validator from jail
	TxRotate  TxKind = "rotate"  // replace a validator's consensus key
	TxFund    TxKind = "fund"    // pay a new validator's operator account
	TxPropose TxKind = "propose" // submit an upgrade proposal
	TxVote    TxKind = "vote"    // vote on an upgrade proposal
)

// PreparedTx is an unsigned transaction that a user must sign, because the operator key is kept outside the cluster.
type PreparedTx struct {
	// Kind of the transaction.
	Kind TxKind `json:"kind"`
	// JSON is the transaction in the form that the chain's tx sign command reads.
	// +kubebuilder:validation:MaxLength=8192
	JSON string `json:"json"`
	// Account that must sign.
	// +kubebuilder:validation:MaxLength=128
	Account string `json:"account"`
	// AccountNumber that the signature must cover, in decimal digits.
	// +kubebuilder:validation:MaxLength=20
	AccountNumber string `json:"accountNumber"`
	// Sequence that the signature must cover, in decimal digits.
	// +kubebuilder:validation:MaxLength=20
	Sequence string `json:"sequence"`
	// Key is the address of the consensus key that the validator's Secret must hold when the signed transaction is
	// submitted.
	// +kubebuilder:validation:MaxLength=128
	Key string `json:"key"`
	// Operation that sends the signed transaction.
	// +kubebuilder:validation:MaxLength=64
	Operation string `json:"operation"`
	// Names are the validator names that were given as arguments to that operation.
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	// +optional
	Names []string `json:"names,omitempty"`
	// Validators is the desired count for which the transaction was prepared.
	Validators int32 `json:"validators"`
	// SubmittedBy is the UID of the last run (execution of an operation) that accepted a signature for the transaction.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	SubmittedBy string `json:"submittedBy,omitempty"`
	// Hash of the signed transaction, once it is in a block.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Hash string `json:"hash,omitempty"`
	// Obsolete is true once the network no longer needs the transaction.
	// +optional
	Obsolete bool `json:"obsolete,omitempty"`
}

// Pending reports whether the transaction exists and waits for its signature.
func (p *PreparedTx) Pending() bool { return p != nil && p.Hash == "" && !p.Obsolete }

// InFlightTx is a transaction that a run has recorded before its broadcast, and that may still be
// included in a block.
type InFlightTx struct {
	// Kind of the transaction.
	Kind TxKind `json:"kind"`
	// Hash of the signed transaction.
	// +kubebuilder:validation:MaxLength=128
	Hash string `json:"hash"`
	// Account that has signed. It is empty if the adapter knows no account sequence.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Account string `json:"account,omitempty"`
	// Sequence that the signature covers, in decimal digits.
	// +kubebuilder:validation:MaxLength=20
	// +optional
	Sequence string `json:"sequence,omitempty"`
	// Height up to which the transaction is known to be in no block. Only later blocks can include it.
	// +optional
	Height int64 `json:"height,omitempty"`
	// Until is the last height up to which runs wait for the transaction.
	Until int64 `json:"until"`
	// Expires is true if the field until is also the transaction's timeout height, after which the chain rejects it.
	// Otherwise the transaction stays valid until its sequence is used.
	// +optional
	Expires bool `json:"expires,omitempty"`
}
