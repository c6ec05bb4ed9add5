package devnet

import (
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ValidatorDetails describes the validators that a network creates on an existing chain.
type ValidatorDetails struct {
	// OperatorAddresses lists the operator accounts, in the order of the validators. If it is not empty, the cluster gets no
	// operator keys, and the user signs the transactions offline.
	OperatorAddresses []string
	// Monikers lists the monikers in the same order. A validator without an entry uses its name.
	Monikers []string
	// Rate, MaxRate and MaxChangeRate set every validator's commission. For an empty value, the default in the
	// ValidatorNetwork's chain options applies.
	Rate, MaxRate, MaxChangeRate string
}

func (d ValidatorDetails) validate(validators, accounts int) error {
	switch addressCount := len(d.OperatorAddresses); {
	case addressCount > 0 && (addressCount < validators || addressCount > accounts):
		return fault.New(fault.Config, "--operator has %d addresses, but must have from %d (--validators) to %d (--accounts)",
			addressCount, validators, accounts)
	case len(d.Monikers) > accounts:
		return fault.New(fault.Config, "--moniker is given %d times, but the network has at most %d validators (--accounts)",
			len(d.Monikers), accounts)
	}
	return nil
}

// Profiles returns the entries of the ValidatorNetwork's spec.stake.validators. There is one entry for each initial
// validator, and further entries if more addresses or monikers are specified.
func (d ValidatorDetails) Profiles(validators int) []v1alpha1.ValidatorProfile {
	profiles := make([]v1alpha1.ValidatorProfile, max(validators, len(d.OperatorAddresses), len(d.Monikers)))
	for i := range profiles {
		profiles[i] = v1alpha1.ValidatorProfile{
			Name:                    validatorName(i),
			Moniker:                 validatorName(i),
			CommissionRate:          strings.TrimSpace(d.Rate),
			CommissionMaxRate:       strings.TrimSpace(d.MaxRate),
			CommissionMaxChangeRate: strings.TrimSpace(d.MaxChangeRate),
		}
		if i < len(d.OperatorAddresses) {
			profiles[i].Operator = d.OperatorAddresses[i]
		}
		if i < len(d.Monikers) {
			profiles[i].Moniker = strings.TrimSpace(d.Monikers[i])
		}
	}
	return profiles
}

// profileYAML is the part of a v1alpha1.ValidatorProfile that the manifest has.
type profileYAML struct {
	Name          string `yaml:"name"`
	Operator      string `yaml:"operator,omitempty"`
	Moniker       string `yaml:"moniker"`
	Rate          string `yaml:"commissionRate,omitempty"`
	MaxRate       string `yaml:"commissionMaxRate,omitempty"`
	MaxChangeRate string `yaml:"commissionMaxChangeRate,omitempty"`
}

// operatorValues returns the template values that specify the operator keys and each validator's moniker and commission.
func (o *Options) operatorValues() map[string]any {
	var profiles []profileYAML
	for _, p := range o.ValidatorDetails.Profiles(o.Validators) {
		profiles = append(profiles, profileYAML{
			Name:          p.Name,
			Operator:      p.Operator,
			Moniker:       p.Moniker,
			Rate:          p.CommissionRate,
			MaxRate:       p.CommissionMaxRate,
			MaxChangeRate: p.CommissionMaxChangeRate,
		})
	}
	return map[string]any{
		"operatorSecret": roster.NamePlaceholder + "-operator",
		"offline":        len(o.ValidatorDetails.OperatorAddresses) > 0,
		"profiles":       profiles,
	}
}
