// Package domains sums voting power by failure domain, and predicts whether the loss of one domain halts the chain. A
// failure domain is a Kubernetes node, a zone or a cluster.
//
// A prediction treats validators that are not signing as already lost. It assumes that external validators share no
// domain with the network's own validators. It does not know where remote signers and sentries run. If a validator's
// location is unknown and could change the result, the result is OutcomeUnknown.
package domains

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Kinds are the kinds of failure domain, from the smallest to the largest.
var Kinds = []v1alpha1.DomainKind{v1alpha1.DomainNode, v1alpha1.DomainZone, v1alpha1.DomainCluster}

// Validator is one of the network's validators that has voting power, with its location.
type Validator struct {
	Name string
	Location
	Power     int64
	IsSigning bool
}

// Placement is the voting power of a consensus set, with the locations of this network's validators.
type Placement struct {
	// Power is the total of the whole consensus set, including external validators.
	Power      quorum.Power
	Validators []Validator
}

// LossOutcome is what the loss of a domain does to the chain.
type LossOutcome string

// The outcomes.
const (
	ChainContinues LossOutcome = "continues"
	ChainHalts     LossOutcome = "halts"
	OutcomeUnknown LossOutcome = "unknown"
)

// Domain is the voting power in one Kubernetes node, zone or cluster.
type Domain struct {
	Name       string   `json:"name"`
	Validators []string `json:"validators,omitempty"`
	Power      int64    `json:"power"`
	// Live is the part of Power that signs.
	Live   int64       `json:"live"`
	IfLost LossOutcome `json:"ifLost,omitempty"`
}

// Distribution shows how the voting power is spread over the domains of one kind. Total is the power of the whole
// consensus set, and Live is the part of Total that signs.
type Distribution struct {
	Kind  v1alpha1.DomainKind `json:"kind"`
	Total int64               `json:"total"`
	Live  int64               `json:"live"`
	// IfLost is the worst outcome of losing any one domain.
	IfLost LossOutcome `json:"ifLost"`
	// Domains are sorted by live power, the largest first. Omitted counts the domains that LimitedTo has left out.
	Domains []Domain `json:"domains"`
	Omitted int      `json:"omitted,omitempty"`
	// Unlocated collects the network's validators whose domain is unknown, as if they formed one domain without a name.
	Unlocated Domain `json:"unlocated,omitzero"`
	External  int64  `json:"external,omitempty"` // the voting power of validators outside this network
}

// Distributions returns one Distribution for each kind of domain; none if no validator has a location. For a
// single-cluster network it omits the distribution over clusters, unless the caller lists that kind as required.
func (pl Placement) Distributions(required ...v1alpha1.DomainKind) (all []Distribution) {
	if !slices.ContainsFunc(pl.Validators, func(validator Validator) bool { return validator.Node != "" || validator.Cluster != "" }) {
		return nil
	}
	for _, kind := range Kinds {
		if distribution := pl.DistributionBy(kind); kind != v1alpha1.DomainCluster || distribution.HasKnownDomains() || slices.Contains(required, kind) {
			all = append(all, distribution)
		}
	}
	return all
}

// DistributionBy sums the voting power by the domains of a kind.
func (pl Placement) DistributionBy(kind v1alpha1.DomainKind) Distribution {
	result := Distribution{Kind: kind, Total: pl.Power.Total, Live: pl.Power.Live, External: pl.Power.Total}
	indexByName := map[string]int{}
	for _, validator := range pl.Validators {
		domain := &result.Unlocated
		if name := validator.DomainName(kind); name != "" {
			if _, seen := indexByName[name]; !seen {
				indexByName[name], result.Domains = len(result.Domains), append(result.Domains, Domain{Name: name})
			}
			domain = &result.Domains[indexByName[name]]
		}
		domain.Validators, domain.Power = append(domain.Validators, validator.Name), domain.Power+validator.Power
		result.External -= validator.Power
		if validator.IsSigning {
			domain.Live += validator.Power
		}
	}
	slices.SortFunc(result.Domains, func(a, b Domain) int {
		return cmp.Or(cmp.Compare(b.Live, a.Live), cmp.Compare(b.Power, a.Power), cmp.Compare(a.Name, b.Name))
	})
	for i := range result.Domains {
		result.Domains[i].IfLost = result.outcomeOfLosing(result.Domains[i].Live)
	}
	result.IfLost = result.outcomeOfLosing(result.LargestDomain().Live)
	return result
}

// outcomeOfLosing returns the outcome of losing a domain with the given live power. The validators with an unknown
// location could be in that domain too. KeepsQuorumIfStopped reports whether a quorum remains without the given power.
func (dist Distribution) outcomeOfLosing(live int64) LossOutcome {
	switch power := (quorum.Power{Total: dist.Total, Live: dist.Live}); {
	case !power.KeepsQuorumIfStopped(live):
		return ChainHalts
	case !power.KeepsQuorumIfStopped(live + dist.Unlocated.Live):
		return OutcomeUnknown
	}
	return ChainContinues
}

// HasKnownDomains reports whether the domain of at least one validator is known. Many clusters have no zones.
func (dist Distribution) HasKnownDomains() bool { return len(dist.Domains) > 0 }

// LargestDomain returns the domain with the most live power; the zero value if there is none.
func (dist Distribution) LargestDomain() Domain {
	if len(dist.Domains) == 0 {
		return Domain{}
	}
	return dist.Domains[0]
}

// LimitedTo returns a copy of the distribution with only the maxDomains largest domains.
func (dist Distribution) LimitedTo(maxDomains int) Distribution {
	if len(dist.Domains) > maxDomains {
		dist.Domains, dist.Omitted = dist.Domains[:maxDomains], dist.Omitted+len(dist.Domains)-maxDomains
	}
	return dist
}

// KindName returns the name of a kind of domain for use in messages. It writes "Kubernetes node", because "node" alone
// would be read as a chain node.
func KindName(kind v1alpha1.DomainKind) string {
	if kind == v1alpha1.DomainNode {
		return "Kubernetes node"
	}
	return string(kind)
}

// DescribeRisk describes which domain's loss would halt the chain, with the voting power. Call it before LimitedTo,
// which omits domains.
func (dist Distribution) DescribeRisk() string {
	var fatalDomains []string
	for _, domain := range dist.Domains {
		if domain.IfLost == ChainHalts {
			fatalDomains = append(fatalDomains, domain.Name)
		}
	}
	noun, largest := KindName(dist.Kind), dist.LargestDomain()
	numbers := fmt.Sprintf("%d of %d voting power would sign, and more than %d is required", dist.Live-largest.Live, dist.Total, 2*dist.Total/3)
	switch {
	case !(quorum.Power{Total: dist.Total, Live: dist.Live}).HasQuorum():
		return "the chain has no quorum even without such a loss"
	case len(fatalDomains) == 1:
		return fmt.Sprintf("losing %s %s would halt the chain: %s", noun, largest.Name, numbers)
	case len(fatalDomains) > 1:
		return fmt.Sprintf("losing %s %s would halt the chain: without %s, %s", noun, fault.JoinAlternatives(fatalDomains), largest.Name, numbers)
	case dist.IfLost == OutcomeUnknown:
		return fmt.Sprintf("the %s of %s is unknown, and so is the effect of losing one", noun, fault.JoinNames(dist.Unlocated.Validators))
	case dist.External > 0:
		return fmt.Sprintf("the chain survives the loss of any one %s, if no external validator is in it", noun)
	}
	return "the chain survives the loss of any one " + noun
}
