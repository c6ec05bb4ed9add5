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

// The shortest times between two full censuses: while a validator has a problem, and while one may have.
const examineProblemEvery, examineSuspicionEvery = 5 * time.Second, time.Minute

// diagnose keeps the diagnosis current while the chain is halted or no node responds, and the full census while a
// running chain needs one.
func (b *Board) diagnose(ctx context.Context) time.Duration {
	f := b.now()
	s := f.state()
	if s == producing {
		b.examine(ctx, f)
	} else {
		b.note(func(f *Facts) { f.Examined, f.ExaminedAt = verdict.Verdict{}, time.Time{} })
	}
	if s != chainHalted && s != unheard && s != stale || b.source.Diagnose == nil {
		b.note(func(f *Facts) { f.Diagnosis = nil })
		return time.Second
	}
	d, _ := b.source.Diagnose(ctx, f.Network) // the other advice names what cannot be read
	b.note(func(f *Facts) { f.Diagnosis = d })
	return diagnoseEvery
}

// examine takes a full census if one is due.
func (b *Board) examine(ctx context.Context, f *Facts) {
	every, needed := signersOf(f).examineEvery(f)
	if needed && f.Now.Sub(f.ExaminedAt) < every {
		return
	}
	var examined verdict.Verdict
	var at time.Time
	if needed && b.source.Census != nil {
		c, _ := b.source.Census(ctx, f.Network) // without it, the pods are the evidence
		examined, at = network.Verdict(f.Network, c, verdict.Options{RunEnded: f.runDied()}), time.Now()
	}
	b.note(func(f *Facts) { f.Examined, f.ExaminedAt = examined, at })
}

// examineEvery returns how often a full census is needed. Some findings for a signing validator show in no
// block and no pod, but in the recorded conditions, or as frequent gaps.
func (r *signers) examineEvery(f *Facts) (_ time.Duration, needed bool) {
	if len(r.adviseProblems(f)) > 0 {
		return examineProblemEvery, true
	}
	stored := f.Network.Status.Conditions
	reported := meta.IsStatusConditionTrue(stored, v1alpha1.ConditionDrifted) || meta.IsStatusConditionFalse(stored, v1alpha1.ConditionReady)
	oftenLate := slices.ContainsFunc(r.members, func(m member) bool { return r.census.UsualMisses(m.Address) > 0 })
	return examineSuspicionEvery, reported && r.run.Operation == nil || oftenLate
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
	source.Census = func(ctx context.Context, n *v1alpha1.ValidatorNetwork) (*census.Census, error) {
		t, err := open(s, n)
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
