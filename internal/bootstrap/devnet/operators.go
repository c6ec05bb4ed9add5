package devnet

import (
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Operators describes the validators that a network creates on an existing chain.
type Operators struct {
	// Addresses lists the operator accounts, in the order of the validators. If it is not empty, transactions are
	// signed offline.
	Addresses []string
	// Monikers lists the monikers in the same order. A validator without an entry uses its name.
	Monikers []string
	// Rate, MaxRate and MaxChangeRate set every validator's commission. An empty value uses the chain options.
	Rate, MaxRate, MaxChangeRate string
}

func (o Operators) check(validators, accounts int) error {
	switch n := len(o.Addresses); {
	case n > 0 && (n < validators || n > accounts):
		return fault.New(fault.Config, "--operator has %d addresses, but must have from %d (--validators) to %d (--accounts)",
			n, validators, accounts)
	case len(o.Monikers) > accounts:
		return fault.New(fault.Config, "--moniker is given %d times, but the network has at most %d validators (--accounts)",
			len(o.Monikers), accounts)
	}
	return nil
}

// Profiles returns the entries of spec.stake.validators. There is one entry for each validator, or more if more
// addresses or monikers are specified.
func (o Operators) Profiles(validators int) []v1alpha1.ValidatorProfile {
	all := make([]v1alpha1.ValidatorProfile, max(validators, len(o.Addresses), len(o.Monikers)))
	for i := range all {
		all[i] = v1alpha1.ValidatorProfile{
			Name:                    validatorName(i),
			Moniker:                 validatorName(i),
			CommissionRate:          strings.TrimSpace(o.Rate),
			CommissionMaxRate:       strings.TrimSpace(o.MaxRate),
			CommissionMaxChangeRate: strings.TrimSpace(o.MaxChangeRate),
		}
		if i < len(o.Addresses) {
			all[i].Operator = o.Addresses[i]
		}
		if i < len(o.Monikers) {
			all[i].Moniker = strings.TrimSpace(o.Monikers[i])
		}
	}
	return all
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

// operatorValues are the template's values for the operator keys and the validators' profiles.
func (o *Options) operatorValues() map[string]any {
	var profiles []profileYAML
	for _, p := range o.Operators.Profiles(o.Validators) {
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
		"offline":        len(o.Operators.Addresses) > 0,
		"profiles":       profiles,
	}
}
