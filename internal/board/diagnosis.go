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

// diagnose keeps the diagnosis current while the chain is halted or no node responds.
func (b *Board) diagnose(ctx context.Context) time.Duration {
	f := b.now()
	if s := f.state(); s != standsStill && s != unheard && s != stale || b.source.Diagnose == nil {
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
	if d == nil || s == blocksCome || s != standsStill && d.Cause == census.CauseUnknown {
		return nil
	}
	why := []string{capitalize(sentence(d.Message))}
	for _, g := range d.Groups {
		why = append(why, sentence(d.Describe(g)))
	}
	return []Advice{{What: capitalize(f.Caller.Render(d.Remedy)), Why: strings.Join(why, " "), Run: f.Caller.Line(d.Command)}}
}

func diagnoseInside(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error) {
	witnesses, usable := census.WitnessesOf(n)
	a, err := adapters.New(n.Spec.Chain, append([]chain.Endpoint{census.Endpoint(n, 0)}, usable...), append(census.AcrossClusters(s.Clients, n), comet.Witnesses(usable...))...)
	if err != nil {
		return nil, err
	}
	t := census.Taker{Clients: s.Clients, Network: n, Workload: workload.NewPartial(s.Clients, n), Order: roster.OrderOf(n), Adapter: a, Witnesses: witnesses}
	return t.Diagnose(ctx)
}

// diagnoseOutside returns no diagnosis for a chain whose nodes can be queried only inside the cluster.
func diagnoseOutside(ctx context.Context, s *step.Session, n *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error) {
	if !adapters.OnCometBFT(n.Spec.Chain.Adapter) || len(ordinals(n)) == 0 {
		return nil, nil
	}
	t, err := ThroughAPIServer(s.Clients, n, ordinals(n))
	if err != nil {
		return nil, err
	}
	return t.Diagnose(ctx)
}
