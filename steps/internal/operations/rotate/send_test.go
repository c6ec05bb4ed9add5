package rotate

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// fakeRotator answers each rotation with err. With hasNewKey, its record has the new key in any case.
type fakeRotator struct {
	chain.Adapter
	chain.KeyRotator
	err       error
	hasNewKey bool
	requests  int
}

func (c *fakeRotator) Rotate(context.Context, chain.OperatorRequest) (chain.Receipt, error) {
	c.requests++
	return chain.Receipt{Sent: c.err == nil}, c.err
}

func (c *fakeRotator) Record(ctx context.Context, id chain.Identity) (chain.StakingRecord, error) {
	r, err := c.Adapter.Record(ctx, id)
	if c.hasNewKey && id.Operator == "0" {
		r.Address = steptest.Address(steptest.SpareKey)
	}
	return r, err
}

// rotationScene is the rotation of validator 0 to the spare key, before its transaction.
type rotationScene struct {
	*steptest.Fake
	subject    *steptest.Validator
	transition *v1alpha1.Transition
	chain      fakeRotator
	inherited  bool
}

func TestWhenARotationIsSent(t *testing.T) {
	t.Parallel()
	type edits = []func(*rotationScene)
	noQuorum := func(s *rotationScene) { s.Validators[1].Signs = steptest.NeverSigns }
	remoteSigner := func(s *rotationScene) { s.subject.HasRemoteSigner, s.transition.RemoteSigner = true, true }
	inherited := func(s *rotationScene) { s.inherited = true }
	offline := func(s *rotationScene) { s.Network.Spec.Keys.Offline = true }
	replaced := func(s *rotationScene) { s.transition.Pod = "earlier" }
	runsNewKey := func(s *rotationScene) { s.subject.NodeKeyNumber = steptest.SpareKey }
	chainHasKey := func(s *rotationScene) { s.chain.hasNewKey = true }
	rosterHasKey := func(s *rotationScene) { network.EnsureRosterEntry(s.Network, 0).Address = s.transition.ToKey }
	halted := func(s *rotationScene) {
		s.LastBlock, s.transition.Pause = steptest.StartHeight, true // the quorum check does not apply
		time.Sleep(time.Hour)                                        // on the fake clock: the last block ages until the chain counts as halted
	}
	failsWith := func(code fault.Code) func(*rotationScene) {
		return func(s *rotationScene) { s.chain.err = fault.New(code, "fake failure") }
	}
	for name, c := range map[string]struct {
		edits           edits
		sent, abandoned bool
		code            fault.Code
	}{
		"the chain can spare the validator": {sent: true},
		"it cannot":                         {edits: edits{noQuorum}, code: fault.Refused},
		"a new pod has the previous key":    {edits: edits{noQuorum, replaced}, code: fault.Refused},
		"the same pod reports the new key":  {edits: edits{noQuorum, runsNewKey}, code: fault.Refused},
		"a signer reports the new key":      {edits: edits{noQuorum, replaced, runsNewKey, remoteSigner}, code: fault.Refused},
		"a new pod has the new key already": {edits: edits{noQuorum, replaced, runsNewKey}, sent: true},
		"the chain has the new key already": {edits: edits{noQuorum, chainHasKey}, sent: true},
		"the roster has the new key":        {edits: edits{noQuorum, rosterHasKey}, sent: true},

		"the Secret has another key":                   {edits: edits{func(s *rotationScene) { s.subject.SecretKeyNumber = 0 }}, abandoned: true},
		"the Secret lost the private key":              {edits: edits{func(s *rotationScene) { s.subject.HasRemoteSigner = true }}, abandoned: true},
		"a user swaps the signers":                     {edits: edits{remoteSigner}, sent: true},
		"a later run needs no user":                    {edits: edits{inherited}, sent: true},
		"a later run cannot swap signers":              {edits: edits{inherited, remoteSigner}, abandoned: true},
		"a later run cannot sign offline":              {edits: edits{inherited, offline}, abandoned: true},
		"the chain is halted":                          {edits: edits{halted}, abandoned: true, code: fault.Refused},
		"a user may have broadcast it before the halt": {edits: edits{halted, offline}, code: fault.Refused},
		"the chain rejects it":                         {edits: edits{failsWith(fault.Chain)}, sent: true, abandoned: true, code: fault.Chain},
		"the adapter refuses it":                       {edits: edits{failsWith(fault.Refused)}, sent: true, abandoned: true, code: fault.Refused},
		"a setting is wrong":                           {edits: edits{failsWith(fault.Config)}, sent: true, abandoned: true, code: fault.Config},
		"an earlier transaction has worked":            {edits: edits{failsWith(fault.Chain), chainHasKey}, sent: true},
		"its outcome is unknown":                       {edits: edits{failsWith(fault.TimedOut)}, sent: true, code: fault.TimedOut},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			scene := &rotationScene{Fake: f, subject: f.Validators[0], transition: f.RecordRestart(0)}
			scene.subject.SecretKeyNumber = steptest.SpareKey
			scene.transition.Kind, scene.transition.Pod = v1alpha1.TransitionRotate, string(scene.subject.Pod.UID)
			scene.transition.FromKey, scene.transition.ToKey = steptest.Address(0), steptest.Address(steptest.SpareKey)
			for _, edit := range c.edits {
				edit(scene)
			}
			s := f.Session(t)
			scene.chain.Adapter, s.Adapter = s.Adapter, &scene.chain
			rot := &rotation{Runner: restart.New(s, steptest.DefaultTimeouts), session: s}
			rot.ResumesEarlierRun = scene.inherited

			_, err := rot.sendOrAbandon(t.Context(), 0)
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			require.Equal(t, c.sent, scene.chain.requests > 0)
			require.Equal(t, c.abandoned, rot.PendingTransition(0) == nil)
		})
	}
}
