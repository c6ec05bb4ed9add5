package cli

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/steplog"
)

// followed returns what a user with connection flags sees of a step's log.
func followed(run func(*step.Session)) string {
	var log, out strings.Builder
	run(&step.Session{Log: step.NewLogger(&log), Out: &log, Now: time.Now})
	l := steplog.NewPrinter(newProgress(&out, &out), userWithFlags)
	l.Print(strings.NewReader(log.String()), "main")
	return out.String()
}

var userWithFlags = remedy.Caller{Via: remedy.ViaPlugin, Context: "c", Namespace: "ns", Network: "net"}

const rollWithFlags = "kubectl rollcall roll --context c -n ns --network net"

func TestTheWarningsOfAPlanHaveTheUsersFlags(t *testing.T) {
	t.Parallel()
	warnings := []remedy.Advice{remedy.New("run: %s", remedy.Roll()), remedy.New("see: %s", remedy.Kubectl("logs a").InCluster("b"))}
	for _, p := range []*plan.Plan{
		{Operation: operation.Roll, RollingRestart: &plan.RollingRestart{}, Warnings: warnings},
		{Operation: operation.Upgrade, RollingRestart: &plan.RollingRestart{Upgrade: &plan.Upgrade{Warnings: warnings}}},
		{Operation: operation.Recover, Recovery: &plan.Recovery{Warnings: warnings}},
	} {
		p.Changes = []plan.Change{{Pod: "a"}}
		out := followed(func(s *step.Session) { require.NoError(t, s.PrintPlan(p)) })
		require.Regexp(t, "^Plan: ", out)
		require.Contains(t, out, "\nWarning: run: "+rollWithFlags+"\nWarning: see: kubectl --context b logs a -n ns\n")

		var local strings.Builder
		require.NoError(t, (&step.Session{Log: slog.New(slog.DiscardHandler), Out: &local, Caller: userWithFlags}).PrintPlan(p))
		require.Equal(t, out, local.String(), "a dry run in the plugin's process")
	}
}

func TestALoggedWarningHasItsCauseAndTheUsersFlags(t *testing.T) {
	t.Parallel()
	refusal := fault.New(fault.Refused, "outdated").WithAdvice("run: %s", remedy.Roll())
	timeout := fault.New(fault.TimedOut, "timed out").WithDefaultAdvice()
	advice := remedy.New("slow; run: %s", remedy.Roll())
	for want, run := range map[string]func(*step.Session){
		"slow; run: " + rollWithFlags:              func(s *step.Session) { s.Warn(advice) },
		"timed out; slow; run: " + rollWithFlags:   func(s *step.Session) { s.Warn(advice, "error", timeout) },
		"skipped: outdated; run: " + rollWithFlags: func(s *step.Session) { s.Log.Warn("skipped", "error", refusal) },
		"not pulled: timed out":                    func(s *step.Session) { s.Log.Warn("not pulled", "error", timeout) },
		"rolling back":                             func(s *step.Session) { s.Log.Warn("rolling back", "error", refusal, step.AlsoReturnedAttr) },
	} {
		require.Equal(t, steplog.FormatLine("main", want)+"\n", followed(run))
	}
}

func TestARefusalInAWaitHasTheUsersFlags(t *testing.T) {
	t.Parallel()
	polls := 0
	poll := func(ctx context.Context) (step.PollResult, error) {
		polls++
		return step.DoneIf(polls > 1, step.QuoteError(ctx, fault.New(fault.Refused, "outdated").WithAdvice("run: %s", remedy.Roll()))), nil
	}
	out := followed(func(s *step.Session) {
		require.NoError(t, s.Wait(t.Context(), "a quorum", time.Minute, time.Millisecond, poll))
	})
	require.Contains(t, out, "(outdated; run: "+rollWithFlags+")")
}
