package board

import (
	"context"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// diagnoseEvery limits the load of a diagnosis, which queries every node.
const diagnoseEvery = 15 * time.Second

// The minimum intervals between two full censuses. A census queries the pod, node and stake of every validator.
const (
	censusIntervalOnProblem   = 5 * time.Second // a validator has a problem
	censusIntervalOnSuspicion = time.Minute     // a validator may have a problem
)

// diagnose refreshes the diagnosis while the chain is halted or no node responds. While the chain produces blocks,
// it refreshes the full census instead.
func (b *Board) diagnose(ctx context.Context) time.Duration {
	f := b.snapshot()
	s := f.state()
	if s == producing {
		b.refreshCensus(ctx, f)
	} else {
		b.update(func(f *Facts) { f.Examined, f.ExaminedAt = verdict.Verdict{}, time.Time{} })
	}
	needsDiagnosis := s == chainHalted || s == noResponse || s == stale
	if !needsDiagnosis || b.source.Diagnose == nil {
		b.update(func(f *Facts) { f.Diagnosis = nil })
		return time.Second
	}
	d, _ := b.source.Diagnose(ctx, f.Network) // the other advice names what cannot be read
	b.update(func(f *Facts) { f.Diagnosis = d })
	return diagnoseEvery
}

// refreshCensus takes a full census if one is due.
func (b *Board) refreshCensus(ctx context.Context, f *Facts) {
	every, needed := signersOf(f).censusInterval(f)
	if needed && f.Now.Sub(f.ExaminedAt) < every {
		return
	}
	var examined verdict.Verdict
	var at time.Time
	if needed && b.source.Census != nil {
		c, _ := b.source.Census(ctx, f.Network) // after a failure, the view relies on the pods
		examined, at = network.Verdict(f.Network, c, verdict.Options{RunEnded: f.runDied()}), time.Now()
	}
	b.update(func(f *Facts) { f.Examined, f.ExaminedAt = examined, at })
}

// censusInterval returns how often a full census is needed. Some problems of a signing validator are not visible in
// the latest block or in its pod. The ValidatorNetwork's conditions, or frequently missed blocks, indicate those.
func (r *signers) censusInterval(f *Facts) (_ time.Duration, needed bool) {
	if len(r.adviseProblems(f)) > 0 {
		return censusIntervalOnProblem, true
	}
	stored := f.Network.Status.Conditions
	reported := meta.IsStatusConditionTrue(stored, v1alpha1.ConditionDrifted) ||
		meta.IsStatusConditionFalse(stored, v1alpha1.ConditionReady)
	oftenLate := slices.ContainsFunc(r.members, func(m member) bool { return r.census.UsualMisses(m.Address) > 0 })
	return censusIntervalOnSuspicion, reported && r.run.Operation == nil || oftenLate
}

// adviseFromDiagnosis returns the advice for the diagnosed cause of a halt.
func (f *Facts) adviseFromDiagnosis(s state) []Advice {
	d := f.Diagnosis
	if d == nil || s == producing {
		return nil
	}
	if s != chainHalted && d.Cause == census.CauseUnknown {
		return nil
	}
	why := []string{capitalize(sentence(d.Message))}
	for _, g := range d.Groups {
		why = append(why, sentence(d.Describe(g)))
	}
	return []Advice{{What: capitalize(f.Caller.Render(d.Remedy)), Why: strings.Join(why, " "), Run: f.Caller.Line(d.Command)}}
}

// takerFactory returns a census.Taker for a network, or nil if this process cannot query the network's nodes.
type takerFactory func(*step.Session, *v1alpha1.ValidatorNetwork) (*census.Taker, error)

// queryWith sets the functions of a source that need a census.Taker.
func (source *Source) queryWith(s *step.Session, newTaker takerFactory) {
	source.Diagnose = func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error) {
		t, err := newTaker(s, n)
		if t == nil {
			return nil, err
		}
		return t.Diagnose(ctx)
	}
	source.Census = func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (*census.Census, error) {
		t, err := newTaker(s, n)
		if t == nil {
			return nil, err
		}
		c, err := t.Take(ctx, census.Options{})
		if err != nil {
			return nil, err
		}
		t.CompareAppHashes(ctx, c)
		return c, nil
	}
}

// takerInside is the takerFactory of a process in the cluster.
func takerInside(s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Taker, error) {
	witnesses, usable := census.WitnessesOf(n)
	a, err := adapters.New(n.Spec.Chain, append([]chain.Endpoint{census.Endpoint(n, 0)}, usable...),
		append(census.AcrossClusters(s.Clients, n), comet.Witnesses(usable...))...)
	if err != nil {
		return nil, err
	}
	return &census.Taker{
		Clients:   s.Clients,
		Network:   n,
		Workload:  workload.NewPartial(s.Clients, n),
		Order:     roster.OrderOf(n),
		Adapter:   a,
		Witnesses: witnesses,
	}, nil
}

// takerOutside is the takerFactory of the kubectl plugin.
func takerOutside(s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Taker, error) {
	if !adapters.OnCometBFT(n.Spec.Chain.Adapter) || len(ordinalsToPoll(n)) == 0 {
		return nil, nil
	}
	return ThroughAPIServer(s.Clients, n, ordinalsToPoll(n))
}
