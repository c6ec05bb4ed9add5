package board

import (
	"context"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// diagnoseEvery limits the load of a diagnosis, which queries every node.
const diagnoseEvery = 15 * time.Second

// findingsEvery limits the load of a census.
const findingsEvery = 5 * time.Second

// diagnose keeps the diagnosis current while the chain is halted or no node responds, and the findings while a
// validator of a running chain does not sign.
func (b *Board) diagnose(ctx context.Context) time.Duration {
	f := b.now()
	s := f.state()
	if s == producing && b.source.Findings != nil && len(signersOf(f).adviseMissing(f)) > 0 {
		findings, _ := b.source.Findings(ctx, f.Network) // without them, the pods are the evidence
		b.note(func(f *Facts) { f.Diagnosis, f.Findings = nil, findings })
		return findingsEvery
	}
	b.note(func(f *Facts) { f.Findings = nil })
	if s != chainHalted && s != unheard && s != stale || b.source.Diagnose == nil {
		b.note(func(f *Facts) { f.Diagnosis = nil })
		return time.Second
	}
	d, _ := b.source.Diagnose(ctx, f.Network) // the other advice names what cannot be read
	b.note(func(f *Facts) { f.Diagnosis = d })
	return diagnoseEvery
}

// diagnosed is the advice on the cause of a halt.
func (f *Facts) diagnosed(s state) []Advice {
	d := f.Diagnosis
	if d == nil || s == producing || s != chainHalted && d.Cause == census.CauseUnknown {
		return nil
	}
	why := []string{capitalize(sentence(d.Message))}
	for _, g := range d.Groups {
		why = append(why, sentence(d.Describe(g)))
	}
	return []Advice{{What: capitalize(f.Caller.Render(d.Remedy)), Why: strings.Join(why, " "), Run: f.Caller.Line(d.Command)}}
}

// taker returns what queries a network's nodes; nil if they cannot be queried from this process.
type taker func(*step.Session, *v1alpha1.ValidatorNetwork) (*census.Taker, error)

// queryWith sets the functions of a source that need a census.Taker.
func (source *Source) queryWith(s *step.Session, open taker) {
	source.Diagnose = func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error) {
		t, err := open(s, n)
		if t == nil {
			return nil, err
		}
		return t.Diagnose(ctx)
	}
	source.Findings = func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (map[int]census.Finding, error) {
		t, err := open(s, n)
		if t == nil {
			return nil, err
		}
		c, err := t.Take(ctx, census.Options{})
		if err != nil {
			return nil, err
		}
		t.CompareAppHashes(ctx, c)
		return c.Findings(n), nil
	}
}

func takerInside(s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Taker, error) {
	witnesses, usable := census.WitnessesOf(n)
	a, err := adapters.New(n.Spec.Chain, append([]chain.Endpoint{census.Endpoint(n, 0)}, usable...),
		append(census.AcrossClusters(s.Clients, n), comet.Witnesses(usable...))...)
	if err != nil {
		return nil, err
	}
	return &census.Taker{
		Clients: s.Clients, Network: n, Workload: workload.NewPartial(s.Clients, n), Order: roster.OrderOf(n), Adapter: a, Witnesses: witnesses,
	}, nil
}

func takerOutside(s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Taker, error) {
	if !adapters.OnCometBFT(n.Spec.Chain.Adapter) || len(ordinals(n)) == 0 {
		return nil, nil
	}
	return ThroughAPIServer(s.Clients, n, ordinals(n))
}
