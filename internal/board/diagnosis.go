package board

import (
	"context"
	"slices"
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

// The board normally reads only blocks and pods. This file runs two more expensive queries when they are needed. A
// diagnosis finds the cause of a halt. A full census reads every validator's pod, node and stake, to explain a problem
// of one validator while the chain runs.

// diagnosisInterval limits the load of a diagnosis, which queries every node.
const diagnosisInterval = 15 * time.Second

// The minimum intervals between two full censuses. A census queries the pod, node and stake of every validator.
const (
	censusIntervalOnProblem   = 5 * time.Second // a validator has a problem
	censusIntervalOnSuspicion = time.Minute     // there are only indirect signs of a problem; see censusInterval
)

// diagnose refreshes the diagnosis while the chain is halted or no node responds. While the chain produces blocks,
// it refreshes the full census instead.
func (b *Board) diagnose(ctx context.Context) time.Duration {
	f := b.snapshot()
	pageStatus := signingStatusOf(f).refineState(f.pageState())
	if pageStatus == producing || pageStatus == signersUnknown {
		b.refreshCensus(ctx, f)
	} else {
		b.update(func(f *Facts) { f.FullVerdict, f.FullVerdictAt = verdict.Verdict{}, time.Time{} })
	}
	needsDiagnosis := pageStatus == chainHalted || pageStatus == noResponse || pageStatus == stale
	if !needsDiagnosis || b.source.Diagnose == nil {
		b.update(func(f *Facts) { f.Diagnosis = nil })
		return time.Second
	}
	diagnosis, _ := b.source.Diagnose(ctx, f.Network) // other advice on the page already reports what cannot be read
	b.update(func(f *Facts) { f.Diagnosis = diagnosis })
	return diagnosisInterval
}

// refreshCensus takes a full census if one is due.
func (b *Board) refreshCensus(ctx context.Context, f *Facts) {
	interval, needed := signingStatusOf(f).censusInterval(f)
	if needed && f.Now.Sub(f.FullVerdictAt) < interval {
		return
	}
	var fullVerdict verdict.Verdict
	var takenAt time.Time
	if needed && b.source.Census != nil {
		c, _ := b.source.Census(ctx, f.Network) // after a failure, the view relies on the pods
		fullVerdict, takenAt = network.EvaluateHealth(f.Network, c, verdict.Options{RunEnded: f.runWasInterrupted()}), time.Now()
	}
	b.update(func(f *Facts) { f.FullVerdict, f.FullVerdictAt = fullVerdict, takenAt })
}

// censusInterval returns how often a full census is needed. A census is needed if a validator has a visible problem. It
// is also needed, less often, if the ValidatorNetwork's conditions or frequently missed blocks suggest a problem that
// the latest block and the pods do not show.
func (s *signingStatus) censusInterval(f *Facts) (_ time.Duration, needed bool) {
	if len(s.adviseProblems(f)) > 0 {
		return censusIntervalOnProblem, true
	}
	stored := f.Network.Status.Conditions
	conditionsShowProblem := meta.IsStatusConditionTrue(stored, v1alpha1.ConditionDrifted) ||
		meta.IsStatusConditionFalse(stored, v1alpha1.ConditionReady)
	oftenLate := slices.ContainsFunc(s.rows, func(m validatorStatus) bool { return s.census.UsualMissShare(m.Address) > 0 })
	return censusIntervalOnSuspicion, conditionsShowProblem && s.run.Operation == nil || oftenLate
}

// adviseFromDiagnosis returns the advice for the diagnosed cause of a halt.
func (f *Facts) adviseFromDiagnosis(pageStatus pageState) []Advice {
	diagnosis := f.Diagnosis
	if diagnosis == nil || pageStatus == producing {
		return nil
	}
	if pageStatus != chainHalted && diagnosis.Reason == census.CauseUnknown {
		return nil
	}
	return []Advice{{
		Title:   "Likely cause",
		Reason:  capitalize(asSentence(diagnosis.Message)) + " " + capitalize(asSentence(f.CommandContext.Render(diagnosis.Advice))),
		Command: f.CommandContext.Line(diagnosis.Command),
	}}
}

// collectorFactory returns the client that takes a network's census, or nil if this process cannot query the network's
// nodes.
type collectorFactory func(*step.Session, *v1alpha1.ValidatorNetwork) (*census.Collector, error)

// addCensusFuncs sets source.Diagnose and source.Census, which both need a census.Collector.
func (source *DataSource) addCensusFuncs(session *step.Session, newCollector collectorFactory) {
	source.Diagnose = func(ctx context.Context, vnet *v1alpha1.ValidatorNetwork) (*census.Diagnosis, error) {
		collector, err := newCollector(session, vnet)
		if collector == nil {
			return nil, err
		}
		return collector.DiagnoseHalt(ctx)
	}
	source.Census = func(ctx context.Context, vnet *v1alpha1.ValidatorNetwork) (*census.Census, error) {
		collector, err := newCollector(session, vnet)
		if collector == nil {
			return nil, err
		}
		c, err := collector.TakeCensus(ctx, census.Options{})
		if err != nil {
			return nil, err
		}
		collector.CompareAppHashes(ctx, c)
		return c, nil
	}
}

// inClusterCollector is the collectorFactory of a process in the cluster.
func inClusterCollector(session *step.Session, vnet *v1alpha1.ValidatorNetwork) (*census.Collector, error) {
	witnesses, witnessEndpoints := census.WitnessesOf(vnet)
	adapter, err := adapters.New(vnet.Spec.Chain, append([]chain.Endpoint{census.Endpoint(vnet, 0)}, witnessEndpoints...),
		append(census.CrossClusterOptions(session.Clients, vnet), comet.WithThirdPartyNodes(witnessEndpoints...))...)
	if err != nil {
		return nil, err
	}
	return &census.Collector{
		Clients:   session.Clients,
		Network:   vnet,
		Workload:  workload.NewAllowingUnreadable(session.Clients, vnet),
		Layout:    roster.LayoutOf(vnet),
		Adapter:   adapter,
		Witnesses: witnesses,
	}, nil
}

// pluginCollector is the collectorFactory of the kubectl plugin.
func pluginCollector(session *step.Session, vnet *v1alpha1.ValidatorNetwork) (*census.Collector, error) {
	if !adapters.UsesCometBFT(vnet.Spec.Chain.Adapter) || len(ordinalsToPoll(vnet)) == 0 {
		return nil, nil
	}
	return NewProxiedCollector(session.Clients, vnet, ordinalsToPoll(vnet))
}
