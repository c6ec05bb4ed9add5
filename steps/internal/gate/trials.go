package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file checks that a new pod signs about the same share of blocks as the previous pod and the other validators.
// The measurement for one pod is called a trial.

// ErrSignsTooFew reports that a new pod signs clearly fewer blocks than expected.
var ErrSignsTooFew = errors.New("misses too many blocks")

// podTrial is the measurement of one pod's signatures.
type podTrial struct {
	*census.Trial
	pod types.UID
}

// Observe counts the signatures of the validators' new pods. It also excludes those pods from the estimate of how
// many missed votes are normal. Call it before Missing. pending returns a validator's unfinished restart, or nil.
func (p *Proof) Observe(ctx context.Context, c *census.Census, ordinals roster.Ordinals, pending func(int) *v1alpha1.Transition) {
	var trials []*census.Trial
	for _, o := range ordinals {
		v, pod, t := c.Get(o), c.Units.Each[o].Pod, pending(o)
		inSet := v != nil && v.Member != nil
		signsFromNewPod := inSet && pod != nil && (t == nil || string(pod.UID) != t.Pod)
		if !signsFromNewPod || control.Disabled("restart-proof") {
			delete(p.trials, o)
			continue
		}
		address := v.Identity.Address
		if known := p.trials[o]; known.pod != pod.UID || known.Address != address {
			trial := &census.Trial{Address: address, Above: c.Height, Previous: predecessor(c, address, t), NewTemplate: transition.TriesRevision(t)}
			p.trials[o] = podTrial{trial, pod.UID}
		}
		trials = append(trials, p.trials[o].Trial)
	}
	p.session.ObserveTrials(ctx, c, trials)
}

// predecessor describes the pod that the restart t replaces. If t is nil, the current pod is compared with its own
// past.
func predecessor(c *census.Census, address string, t *v1alpha1.Transition) census.Predecessor {
	if t == nil {
		return census.Predecessor{Address: address, Height: c.Height}
	}
	previous := census.Predecessor{Address: cmp.Or(t.FromKey, address), Height: t.Height}
	if t.Before == nil {
		return previous
	}
	previous.Height = cmp.Or(max(t.Before.DataHeight, t.Before.BlockHeight), t.Height) // a new jail deadline moves t.Height
	if t.Before.PodCreated != nil && !transition.Of(t).Returns {
		previous.Created = t.Before.PodCreated.Time
	}
	return previous
}

// SignsTooFew returns an error if an observed pod signs clearly fewer blocks than expected.
func (p *Proof) SignsTooFew(c *census.Census, ordinal int) error {
	trial, observed := p.trials[ordinal]
	if !observed || trial.Shortfall() == "" {
		return nil
	}
	return fault.New(fault.TimedOut, "%s %w: %s", c.Title(ordinal), ErrSignsTooFew, trial.Shortfall())
}

// Samples reports whether an observed pod signs, but more blocks are needed to measure its share.
func (p *Proof) Samples(ordinals roster.Ordinals) bool {
	return slices.ContainsFunc(ordinals, func(o int) bool {
		trial, observed := p.trials[o]
		return observed && trial.Samples()
	})
}
