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
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

const (
	// sampleEvery is the shortest time between two samples, however often /metrics is read.
	sampleEvery = 10 * time.Second
	// sampleTimeout bounds one sample, and scrapeWait the time for which a scrape waits for it.
	// Prometheus gives up after ten seconds by default.
	sampleTimeout = 30 * time.Second
	scrapeWait    = 5 * time.Second
	// downtimeQueries bounds the queries for missed blocks that are in flight.
	downtimeQueries = 8
)

// sample is the state of a network at one moment.
type sample struct {
	*census.Census // nil if no node reports the chain's state
	network        *v1alpha1.ValidatorNetwork
	verdict        verdict.Verdict
	downtime       map[int]chain.Downtime // by ordinal, where the chain reports it
}

func newSample(n *v1alpha1.ValidatorNetwork, c *census.Census) *sample {
	return &sample{Census: c, network: n, verdict: network.Verdict(n, c, verdict.Options{})}
}

// sampler reads the network's state on demand, for /metrics. It is independent of reconciliation, which does not
// read the chain while a run holds the lock, although a validator is most likely to miss blocks then.
type sampler struct {
	take func() (*reading, error)
	log  *slog.Logger

	mu      sync.Mutex
	last    *reading
	started time.Time     // of the last attempt
	running chan struct{} // closed when that attempt has ended
}

// newSampler returns a sampler with a session of its own, which it opens for the first sample. It passes
// each new sample to sampled.
func newSampler(ctx context.Context, s *step.Session, sampled func(*sample)) *sampler {
	common, config, namespace, log := s.Common, s.Config, s.Clients.Namespace, s.LogOf(s.Step)
	var own *step.Session
	return &sampler{log: log, take: func() (_ *reading, err error) {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		defer cancel()
		if own == nil {
			if own, err = step.Connect("watch", common, config, namespace, slog.New(slog.DiscardHandler)); err != nil {
				return nil, err
			}
		}
		if own.Store == nil {
			if err := own.Find(ctx); err != nil {
				return nil, err
			}
		}
		found, err := takeSample(ctx, own)
		if err != nil {
			return nil, err
		}
		sampled(found)
		return found.reading(), nil
	}}
}

func takeSample(ctx context.Context, s *step.Session) (*sample, error) {
	s.Partial = true
	if err := s.Read(ctx); err != nil {
		return nil, err
	}
	c, err := s.Taker.Take(ctx, census.Options{})
	if errors.Is(err, census.ErrNoWitness) {
		return newSample(s.Network, nil), nil
	}
	if err != nil {
		return nil, err
	}
	s.ReadZones(ctx, c)
	found := newSample(s.Network, c)
	found.downtime = map[int]chain.Downtime{}
	reporter, ok := s.Adapter.(chain.DowntimeReporter)
	if !ok {
		return found, nil
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, downtimeQueries)
	for _, v := range c.Validators {
		if v.Member == nil {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if d, err := reporter.Downtime(ctx, v.Identity); err == nil { // otherwise its series are absent
				mu.Lock()
				defer mu.Unlock()
				found.downtime[v.Ordinal] = d
			}
		})
	}
	wg.Wait()
	return found, nil
}

// current returns the reading of a recent sample; nil if there is none.
func (s *sampler) current() *reading {
	select {
	case <-s.refresh():
	case <-time.After(scrapeWait):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil || time.Since(s.last.taken) > verdict.MaxAge {
		return nil
	}
	return s.last
}

// refresh starts a sample if one is due. It returns a channel that is closed when the latest attempt has ended.
func (s *sampler) refresh() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		select {
		case <-s.running:
		default:
			return s.running
		}
		if time.Since(s.started) < sampleEvery {
			return s.running
		}
	}
	done := make(chan struct{})
	s.started, s.running = time.Now(), done
	go func() {
		defer close(done)
		found, err := s.take()
		if err != nil {
			s.log.Debug("the validators' metrics are not updated", "error", step.Line(err))
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last = found
	}()
	return done
}
