//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const useOnDelete = `{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}}}`

func operateBehindSentries(t *testing.T, s *sentrySite) {
	voted, forked, fixed := s.release(t, "voted", "v2"), s.release(t, "forked", "v2"), s.release(t, "fixed", "v2")
	s.start(t, s.release(t, "first"), fourBehindSentries)
	rollBlocks := s.roll(t)

	s.vote(t, "v2")
	s.operate(t, "upgrade", voted)
	s.requireImage(t, voted)

	s.upgradeAtHaltHeight(t, forked, rollBlocks)
	s.recoverFrom(t, "export DEMO_CHAIN_PANIC=", fixed)
}

func soleValidatorBehindSentries(t *testing.T, s *sentrySite) {
	voted := s.release(t, "voted", "v2")
	s.start(t, s.release(t, "first"), []sentrySet{
		{"external", 2, 1000, []string{"external", "sentry"}},
		{"sentry", 2, 0, []string{"external", "validator"}},
		{"validator", 1, 100, []string{"sentry"}},
	})
	s.roll(t)

	s.kubectl(t, "patch", "statefulset/external", "--type=merge", "-p", useOnDelete)
	height := s.vote(t, "v2")
	p := s.submit(t, "upgrade", voted)
	s.during(t, p, "the halt of the external validators", func() bool { return s.reached(t, "app=external", height) })
	s.kubectl(t, "set", "image", "statefulset/external", "node="+voted)
	s.kubectl(t, "delete", "pods", "-l", "app=external", "--wait=false")
	s.requireExit(t, p, fault.OK)
	t.Log(p.output.String())
	require.Regexp(t, `external-0,\s+external-1`, p.output.String(), "the pods that the upgrade leaves behind")
	s.requireImage(t, voted)
	s.requireSettled(t)

	// The chain can spare the validator, so its last sentry may restart.
	s.kubectl(t, "scale", "statefulset/sentry", "--replicas=1")
	s.until(t, "the end of sentry-1", func() bool { return len(s.listPods(t, "app=sentry")) == 1 })
	t.Log(s.run(t, fault.OK, "roll", "sentry-0"))
	s.awaitHealthy(t)
}

func unmanagedSentries(t *testing.T, s *sentrySite) {
	voted := s.release(t, "voted", "v2")
	s.start(t, s.release(t, "first"), fourBehindSentries[:2], "--no-followers")
	s.vote(t, "v2")
	out := s.run(t, fault.TimedOut, "upgrade", voted, "--trouble-after=10s")
	t.Log(out)
	require.Regexp(t, `does not manage them: sentry-0, sentry-1.*cannot sign after the height.*unmanaged peer "sentry-." at \S+ is stuck at height`, strings.Join(strings.Fields(out), " "))

	t.Log(s.run(t, fault.OK, "adopt", "--yes"))
	t.Log(s.run(t, fault.OK, "upgrade"))
	s.requireImage(t, voted)
	s.requireSettled(t)
}
