package watch

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	// minSampleInterval is the shortest time between two samples, however often /metrics is read.
	minSampleInterval = 10 * time.Second
	// sampleTimeout bounds the time to take one sample.
	sampleTimeout = 30 * time.Second
	// scrapeWait is how long a scrape waits for a new sample. Prometheus gives up after ten seconds by default.
	scrapeWait = 5 * time.Second
	// maxConcurrentDowntimeQueries bounds the queries for missed blocks that are in flight.
	maxConcurrentDowntimeQueries = 8
)

// sample is the state of a network at one moment.
type sample struct {
	*census.Census // the pods and the chain; nil if no chain node reports the chain's state
	network        *v1alpha1.ValidatorNetwork
	verdict        verdict.Verdict
	downtime       map[int]chain.Downtime // the missed blocks by the validator's ordinal, if the chain reports them
}

func newSample(n *v1alpha1.ValidatorNetwork, c *census.Census) *sample {
	return &sample{Census: c, network: n, verdict: network.EvaluateHealth(n, c, verdict.Options{})}
}

// sampler reads the network's state on demand, for /metrics. It cannot use the results of reconciliation, because
// reconciliation does not read the chain while an operation holds the lock, and a validator is most likely to miss
// blocks during an operation.
type sampler struct {
	takeSnapshot func() (*metricSnapshot, error)
	log          *slog.Logger

	mu          sync.Mutex
	last        *metricSnapshot
	started     time.Time     // when the last attempt to take a sample began
	attemptDone chan struct{} // closed when that attempt has ended
}

// newSampler returns a sampler with a separate session, which it opens for the first sample. It passes each new sample
// to onSample.
func newSampler(ctx context.Context, s *step.Session, onSample func(*sample)) *sampler {
	common, config, namespace, log := s.Common, s.Config, s.Clients.Namespace, s.LoggerForStep(s.Step)
	var session *step.Session
	return &sampler{log: log, takeSnapshot: func() (_ *metricSnapshot, err error) {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		defer cancel()
		if session == nil {
			if session, err = step.Connect("watch", common, config, namespace, slog.New(slog.DiscardHandler)); err != nil {
				return nil, err
			}
		}
		if session.Store == nil {
			if err := session.FindReconciledNetwork(ctx); err != nil {
				return nil, err
			}
		}
		taken, err := takeSample(ctx, session)
		if err != nil {
			return nil, err
		}
		onSample(taken)
		return taken.toMetrics(), nil
	}}
}

func takeSample(ctx context.Context, s *step.Session) (*sample, error) {
	s.TolerateUnreadableClusters = true
	if err := s.ReadNetwork(ctx); err != nil {
		return nil, err
	}
	observed, err := s.Collector.TakeCensus(ctx, census.Options{})
	if errors.Is(err, census.ErrNoConsensusData) {
		return newSample(s.Network, nil), nil
	}
	if err != nil {
		return nil, err
	}
	s.ReadZones(ctx, observed)
	taken := newSample(s.Network, observed)
	taken.downtime = map[int]chain.Downtime{}
	reporter, ok := s.Adapter.(chain.DowntimeReporter)
	if !ok {
		return taken, nil
	}
	var mu sync.Mutex
	concurrent.Each(observed.Validators, maxConcurrentDowntimeQueries, func(_ int, validator census.Validator) {
		if validator.SetEntry == nil {
			return
		}
		downtime, err := reporter.Downtime(ctx, validator.Identity)
		if err != nil { // this validator's series are omitted
			return
		}
		mu.Lock()
		defer mu.Unlock()
		taken.downtime[validator.Ordinal] = downtime
	})
	return taken, nil
}

// current returns the metrics of a recent sample; nil if there is none.
func (s *sampler) current() *metricSnapshot {
	select {
	case <-s.refresh():
	case <-time.After(scrapeWait):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil || time.Since(s.last.takenAt) > verdict.MaxAge {
		return nil
	}
	return s.last
}

// refresh starts a sample if one is due. It returns a channel that is closed when the latest attempt has ended.
func (s *sampler) refresh() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attemptDone != nil {
		select {
		case <-s.attemptDone:
		default:
			return s.attemptDone
		}
		if time.Since(s.started) < minSampleInterval {
			return s.attemptDone
		}
	}
	done := make(chan struct{})
	s.started, s.attemptDone = time.Now(), done
	go func() {
		defer close(done)
		snapshot, err := s.takeSnapshot()
		if err != nil {
			s.log.Debug("the validators' metrics are not updated", "error", step.ErrorLine(err))
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last = snapshot
	}()
	return done
}
