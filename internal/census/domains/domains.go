// Package domains sums voting power by failure domain, and predicts whether the loss of one
// Kubernetes node, zone or member cluster halts the chain.
//
// A prediction counts validators that do not sign as lost already. It assumes that external
// validators share no domain with the network's own, and it does not know where remote signers and
// sentries run. Where a location is missing and could change the result, the outcome is Unknown.
package domains

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Kinds are the kinds of failure domains, the smaller one first.
var Kinds = []v1alpha1.DomainKind{v1alpha1.DomainNode, v1alpha1.DomainZone, v1alpha1.DomainCluster}

// Holder is one of the network's validators that has voting power, with its location.
type Holder struct {
	Name string
	Location
	Power int64
	Signs bool
}

// Set is a consensus set with the locations of this network's validators.
type Set struct {
	// Power includes that of external validators.
	Power   quorum.Power
	Holders []Holder
}

// Outcome is what the loss of a domain does to the chain.
type Outcome string

// The outcomes.
const (
	Continues Outcome = "continues"
	Halts     Outcome = "halts"
	Unknown   Outcome = "unknown"
)

// Domain is the voting power in one Kubernetes node, zone or member cluster.
type Domain struct {
	Name       string   `json:"name"`
	Validators []string `json:"validators,omitempty"`
	Power      int64    `json:"power"`
	// Live is the part of Power that signs.
	Live   int64   `json:"live"`
	IfLost Outcome `json:"ifLost,omitempty"`
}

// Spread is the distribution of a set's voting power over the domains of one kind.
type Spread struct {
	Kind  v1alpha1.DomainKind `json:"kind"`
	Total int64               `json:"total"`
	Live  int64               `json:"live"`
	// IfLost is the worst outcome of losing any one domain.
	IfLost Outcome `json:"ifLost"`
	// Domains are sorted by live power, the largest first. Omitted counts those that Largest left out.
	Domains []Domain `json:"domains"`
	Omitted int      `json:"omitted,omitempty"`
	// Unlocated are the network's validators whose domain is unknown.
	Unlocated Domain `json:"unlocated,omitzero"`
	External  int64  `json:"external,omitempty"`
}

// Spreads returns a Spread of each kind; none if no validator has a location. It omits the clusters of a
// network that assigns none, unless that kind is required.
func (s Set) Spreads(required ...v1alpha1.DomainKind) (all []Spread) {
	if !slices.ContainsFunc(s.Holders, func(h Holder) bool { return h.Node != "" || h.Cluster != "" }) {
		return nil
	}
	for _, kind := range Kinds {
		if spread := s.By(kind); kind != v1alpha1.DomainCluster || spread.Located() || slices.Contains(required, kind) {
			all = append(all, spread)
		}
	}
	return all
}

// By sums the voting power by the domains of a kind.
func (s Set) By(kind v1alpha1.DomainKind) Spread {
	spread := Spread{Kind: kind, Total: s.Power.Total, Live: s.Power.Live, External: s.Power.Total}
	index := map[string]int{}
	for _, h := range s.Holders {
		d := &spread.Unlocated
		if name := h.In(kind); name != "" {
			if _, seen := index[name]; !seen {
				index[name], spread.Domains = len(spread.Domains), append(spread.Domains, Domain{Name: name})
			}
			d = &spread.Domains[index[name]]
		}
		d.Validators, d.Power = append(d.Validators, h.Name), d.Power+h.Power
		spread.External -= h.Power
		if h.Signs {
			d.Live += h.Power
		}
	}
	slices.SortFunc(spread.Domains, func(a, b Domain) int {
		return cmp.Or(cmp.Compare(b.Live, a.Live), cmp.Compare(b.Power, a.Power), cmp.Compare(a.Name, b.Name))
	})
	for i := range spread.Domains {
		spread.Domains[i].IfLost = spread.without(spread.Domains[i].Live)
	}
	spread.IfLost = spread.without(spread.Heaviest().Live)
	return spread
}

// without returns the outcome of losing a domain with the given live power. Any validator with an unknown location
// may be in that domain.
func (s Spread) without(live int64) Outcome {
	switch power := (quorum.Power{Total: s.Total, Live: s.Live}); {
	case !power.MayStop(live):
		return Halts
	case !power.MayStop(live + s.Unlocated.Live):
		return Unknown
	}
	return Continues
}

// Located reports whether the domain of at least one validator is known. Many clusters have no zones.
func (s Spread) Located() bool { return len(s.Domains) > 0 }

// Heaviest returns the domain with the most live power; the zero value if there is none.
func (s Spread) Heaviest() Domain {
	if len(s.Domains) == 0 {
		return Domain{}
	}
	return s.Domains[0]
}

// Largest returns the spread with at most n domains.
func (s Spread) Largest(n int) Spread {
	if len(s.Domains) > n {
		s.Domains, s.Omitted = s.Domains[:n], s.Omitted+len(s.Domains)-n
	}
	return s
}

// Noun names a kind of domain in a sentence, where "node" alone would be a chain node.
func Noun(kind v1alpha1.DomainKind) string {
	if kind == v1alpha1.DomainNode {
		return "Kubernetes node"
	}
	return string(kind)
}

// Verdict describes which domain's loss would halt the chain, with the voting power. Call it before Largest, which
// omits domains.
func (s Spread) Verdict() string {
	var fatal []string
	for _, d := range s.Domains {
		if d.IfLost == Halts {
			fatal = append(fatal, d.Name)
		}
	}
	noun, heaviest := Noun(s.Kind), s.Heaviest()
	numbers := fmt.Sprintf("%d of %d voting power would sign, and more than %d is required", s.Live-heaviest.Live, s.Total, 2*s.Total/3)
	switch {
	case !(quorum.Power{Total: s.Total, Live: s.Live}).OK():
		return "the chain has no quorum even without such a loss"
	case len(fatal) == 1:
		return fmt.Sprintf("losing %s %s would halt the chain: %s", noun, heaviest.Name, numbers)
	case len(fatal) > 1:
		return fmt.Sprintf("losing %s %s would halt the chain: without %s, %s", noun, fault.Alternatives(fatal), heaviest.Name, numbers)
	case s.IfLost == Unknown:
		return fmt.Sprintf("the %s of %s is unknown, and so is the effect of losing one", noun, fault.Names(s.Unlocated.Validators))
	case s.External > 0:
		return fmt.Sprintf("the chain survives the loss of any one %s, if no external validator is in it", noun)
	}
	return "the chain survives the loss of any one " + noun
}
