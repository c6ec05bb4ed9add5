package network_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// oldRun is a run of a version without spec.wanted: it wrote spec.validators and kept the
// field.
func (s *stage) oldRun(number int, phase v1alpha1.OperationPhase, plan string) {
	s.t.Helper()
	n := s.network()
	token := n.Status.Token + 1
	n.Status.Token, n.Spec.Validators, n.Spec.Token = token, int32(number), token
	n.Status.LastOperation = &v1alpha1.Operation{Type: "scale-up", User: "ana", Validators: int32(number), Phase: phase, Token: token, Plan: plan}
	s.facts = network.CountInputs{RunningValidators: int32(number), LockToken: token}
	s.write(n)
}

// Networks that such a version has stored mean the same as they did. An old manifest that
// is applied along with the upgrade moves nothing.
func TestStoredNetworksMeanTheSame(t *testing.T) {
	t.Parallel()
	const done, failed, plan = v1alpha1.OperationSucceeded, v1alpha1.OperationFailed, "{}"
	for name, c := range map[string]struct {
		story func(*stage)
		want  int32
	}{
		"new":                                  {func(*stage) {}, 4},
		"never changed":                        {func(s *stage) { s.oldRun(4, done, "") }, 4},
		"scaled to 5":                          {func(s *stage) { s.oldRun(5, done, plan) }, 5},
		"failed half-way":                      {func(s *stage) { s.oldRun(6, failed, plan) }, 6},
		"scaled to 5, then a hand scales to 6": {func(s *stage) { s.oldRun(5, done, plan); s.scale(6, "validators") }, 6},
		"scaled to 5, then applied with 4":     {func(s *stage) { s.oldRun(5, done, plan); tools["Flux"](s, manifest(4)) }, 5},
		"failed half-way, then applied with 4": {func(s *stage) { s.oldRun(6, failed, plan); tools["Flux"](s, manifest(4)) }, 6},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			tools["kubectl apply --server-side"](s, manifest(4))
			c.story(s)
			require.Equal(t, c.want, s.wish().Count)
			require.EqualValues(t, c.want, s.look())
			tools["kubectl apply --server-side"](s, manifest(4))
			require.EqualValues(t, c.want, s.look(), "the old manifest once more")
		})
	}
}
