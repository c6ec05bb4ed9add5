//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

const crashingFlag = "--no-such-flag"

func pausedRollWithCrash(t *testing.T, s *adoptSite) { rollWithPauses(t, s, crashingFlag) }

// The failing node is ready, and has no peers.
func pausedRollWithoutPeers(t *testing.T, s *adoptSite) {
	rollWithPauses(t, s, strings.Join(isolatingArgs, " "))
}

// rollWithPauses rolls a network that cannot spare validator-0, and then gives that validator flags with which it fails.
func rollWithPauses(t *testing.T, s *adoptSite, failingFlags string) {
	t.Helper()
	s.adopt(t)
	s.pauseRollout(t)
	roll := func(want fault.Code, args ...string) string {
		t.Helper()
		s.audit.haltExpected = true
		out := s.run(t, want, append([]string{"roll", "--allow-pause", "--without-argo"}, args...)...)
		t.Log(out)
		s.awaitHealthy(t)
		s.audit.haltExpected = false
		s.awaitReady(t, metav1.ConditionTrue)
		return out
	}

	pods, good := s.podUIDs(t), s.changeTemplate(t)
	require.Contains(t, s.run(t, fault.Refused, "roll", "--without-argo"), "--allow-pause")
	require.Equal(t, pods, s.podUIDs(t))
	require.Contains(t, roll(fault.OK), "Pause: no blocks")
	s.requireAllRestarted(t, pods)

	pods = s.podUIDs(t)
	s.kubectl(t, "set", "env", "statefulset/validator", "FLAGS="+failingFlags)
	require.Contains(t, roll(fault.TimedOut, roster.LayoutOf(s.resource(t)).Name(0)), "rolled back")
	s.requireOnlyRestarted(t, pods, 0)
	for i := range s.validators {
		require.Equal(t, good, revisionOf(s.pod(t, i)), validator(i))
	}
}
