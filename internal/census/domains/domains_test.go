package domains_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/domains"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
)

// inZones returns validators of power 100, one for each letter, which is its zone. A capital does
// not sign, and "?" has no known zone. "+" is an external validator, and "-" a silent one.
func inZones(letters string) (s domains.Placement) {
	for i, l := range letters {
		signs := l != '-' && (l < 'A' || l > 'Z')
		s.Power.Total += 100
		if signs {
			s.Power.Live += 100
		}
		if l != '+' && l != '-' {
			at := domains.Location{Node: fmt.Sprint("n", i), Zone: strings.Trim(strings.ToLower(string(l)), "?")}
			s.Validators = append(s.Validators, domains.Validator{Name: fmt.Sprint("v", i), Location: at, Power: 100, IsSigning: signs})
		}
	}
	return s
}

func TestWhichLossHaltsTheChain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		zones   string
		outcome domains.LossOutcome
		verdict string
	}{
		"four zones are enough":              {"abcd", domains.ChainContinues, "the chain survives the loss of any one zone"},
		"exactly a third is too much":        {"aabbcc", domains.ChainHalts, "losing zone a, b or c would halt the chain: without a, 400 of 600 voting power would sign, and more than 400 is required"},
		"two of five":                        {"abcdb", domains.ChainHalts, "losing zone b would halt the chain: 300 of 500 voting power would sign, and more than 333 is required"},
		"a silent validator is lost already": {"Abcd", domains.ChainHalts, "losing zone b, c or d would halt the chain: without b, 200 of 400 voting power would sign, and more than 266 is required"},
		"external power counts":              {"aa+++++", domains.ChainContinues, "the chain survives the loss of any one zone, if no external validator is in it"},
		"unless it is silent":                {"aa++++-", domains.ChainHalts, "losing zone a would halt the chain: 400 of 700 voting power would sign, and more than 466 is required"},
		"an unknown zone may be any":         {"abc?", domains.OutcomeUnknown, "the zone of v3 is unknown, and so is the effect of losing one"},
		"no zone is known":                   {"?????", domains.OutcomeUnknown, "the zone of v0, v1, v2 and 2 more is unknown, and so is the effect of losing one"},
		"an unknown zone may not matter":     {"abcdef?", domains.ChainContinues, "the chain survives the loss of any one zone"},
		"nor does it hide a known halt":      {"aab?", domains.ChainHalts, "losing zone a would halt the chain: 200 of 400 voting power would sign, and more than 266 is required"},
		"the chain is halted":                {"ABcd", domains.ChainHalts, "the chain has no quorum even without such a loss"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := inZones(c.zones).DistributionBy(v1alpha1.DomainZone)
			require.Equal(t, c.outcome, s.IfLost)
			require.Equal(t, c.verdict, s.DescribeRisk())
		})
	}
}

func TestASuggestedPlacement(t *testing.T) {
	t.Parallel()
	for zones, want := range map[string]string{
		"abcd":    "",
		"aab?":    "",
		"aaabbcd": "move v2 to zone c",
		"abcda":   "move v4 to new zone 1",
		"Abcd":    "the placement is sound; restore the validators that are not signing",
		"abc":     "no placement helps while a third of the voting power or more is held by v0, v1 or v2 alone; add validators, or distribute the stake more evenly",
		"abca":    "move v3 to new zone 1. Three zones are never enough: blocks need more than two thirds of the voting power, so each zone must hold less than a third",
		"aab+":    "move v1 to new zone 1",
	} {
		require.Equal(t, want, inZones(zones).SuggestMoves(v1alpha1.DomainZone), zones)
	}
}

func TestAZoneInUseIsFilledToJustBelowAThird(t *testing.T) {
	t.Parallel()
	for total, want := range map[int64][]domains.Move{
		601: {{Validator: "v2", TargetDomain: "b"}},
		600: {{Validator: "v1", NewDomainNumber: 1}, {Validator: "v2", NewDomainNumber: 2}},
	} {
		s := inZones("aaabcd")
		s.Power = quorum.Power{Total: total, Live: total}
		moves, tooStrong := s.Rebalance(v1alpha1.DomainZone)
		require.Empty(t, tooStrong)
		require.Equal(t, want, moves, "total power %d", total)
	}
}

func TestEverySuggestionSurvives(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(43, 4))
	for range 500 {
		var s domains.Placement
		for i := range 1 + r.IntN(20) {
			h := domains.Validator{Name: fmt.Sprint(i), Location: domains.Location{Zone: fmt.Sprint(r.IntN(5))}, Power: 1 + r.Int64N(100), IsSigning: true}
			s.Validators, s.Power = append(s.Validators, h), quorum.Power{Total: s.Power.Total + h.Power, Live: s.Power.Live + h.Power}
		}
		moves, tooStrong := s.Rebalance(v1alpha1.DomainZone)
		if len(tooStrong) > 0 {
			require.True(t, slices.ContainsFunc(s.Validators, func(h domains.Validator) bool { return 3*h.Power >= s.Power.Total }))
			continue
		}
		require.Equal(t, len(moves) == 0, s.DistributionBy(v1alpha1.DomainZone).IfLost == domains.ChainContinues)
		for _, m := range moves {
			h := &s.Validators[slices.IndexFunc(s.Validators, func(h domains.Validator) bool { return h.Name == m.Validator })]
			h.Zone = m.TargetDomain
			if m.TargetDomain == "" {
				h.Zone = fmt.Sprint("new-", m.NewDomainNumber)
			}
		}
		after := s.DistributionBy(v1alpha1.DomainZone)
		require.Equal(t, domains.ChainContinues, after.IfLost, "%+v", after)
		require.GreaterOrEqual(t, len(after.Domains), 4)
	}
}
