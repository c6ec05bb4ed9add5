package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// statusView is the output of status.
type statusView struct {
	Network *v1alpha1.ValidatorNetwork `json:"network"`
	// Verdict summarizes the network's health. It is the first line of the text output.
	Verdict *verdictSummary `json:"verdict,omitempty"`
	// Lock is nil if the lock cannot be read.
	Lock *lock.Info `json:"lock,omitempty"`
	// Live is nil if the nodes could not be queried. NotLive then has the reason.
	Live    *liveStatus `json:"live,omitempty"`
	NotLive string      `json:"notLive,omitempty"`
	// Diagnosis is set while the chain is halted, its nodes are down, or failed peers cut off a validator.
	Diagnosis *haltCause `json:"diagnosis,omitempty"`
	// Failures explain the first few pods whose nodes do not work.
	Failures []podFailure `json:"failures,omitempty"`
	// StaleSettings are the ConfigMaps that have changed since nodes started with them.
	StaleSettings []restartcheck.StaleSetting `json:"staleSettings,omitempty"`
	// Remedies are the commands that the conditions and the diagnosis advise, with the caller's connection flags.
	Remedies []remedy.Remedy `json:"remedies,omitempty"`

	// census is a live snapshot of all validators. If it could not be taken, it is nil and censusErr has the reason.
	census    *census.Census
	censusErr error
	// withoutCensus is the fallback for a failed census: the dashboard's view, which is based on recent blocks.
	withoutCensus board.View
	// diagnosis is the source of Diagnosis.
	diagnosis *census.Diagnosis
	caller    remedy.Caller
	wide      bool // adds columns to the text
}

func (o *options) status() *cobra.Command {
	var output *output
	var watch bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which validators are signing, and the state of the network",
		Long: `Queries the nodes for the validators that are signing now, and shows which Kubernetes node
or zone the chain cannot lose. The lock, the last operation, drift, transitions and upgrades
come from the ValidatorNetwork's status. The json and yaml formats have the stored
ValidatorNetwork in network, the first line and its state in verdict, the lock in lock, and
the nodes' answers in live. If the nodes cannot be queried, live is absent and notLive has the
reason. A halted chain adds diagnosis, and so does a validator whose sentries have failed.
live.followers has the sentries and RPC nodes. remedies has the commands that the conditions
and the diagnosis advise.`,
		Example: `  kubectl rollcall status
  kubectl rollcall status -w           # until Ctrl-C
  kubectl rollcall status -o json | jq -r '.live.validators[] | select(.signing | not) | .name'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, first, err := o.read(cmd)
			if err != nil {
				return err
			}
			var fallback *board.Board // reused with --watch, because it caches blocks
			explainer := &workload.Explainer{Clients: s.Clients}
			show := func(ctx context.Context) (err error) {
				n := first
				first = nil
				if n == nil {
					if n, err = s.Discover(ctx); err != nil {
						return err
					}
				}
				p := statusView{Network: n, caller: callerOf(cmd), wide: output.format == formatWide}
				if l, err := s.LockView(n); err == nil {
					if info, err := l.Inspect(ctx); err == nil {
						p.Lock = &info
					}
				}
				p.census, p.censusErr = live.Census(ctx, s, n)
				p.diagnosis = cmp.Or(live.Diagnose(ctx, s, n, p.census, p.censusErr), live.DiagnoseCutOff(ctx, s, n, p.census))
				p.Failures = p.readFailures(ctx, explainer)
				if p.census != nil {
					p.StaleSettings = s.Checks(p.census.Units).StaleSettings(ctx)
				}
				if p.census == nil { // the board needs fewer permissions than a census, and only one node
					if fallback == nil {
						fallback = boardOf(cmd, s, n)
					}
					ctx, cancel := context.WithTimeout(ctx, fallbackTimeout)
					defer cancel()
					p.withoutCensus = fallback.PollOnce(ctx)
				}
				if output.structured() {
					return output.print(cmd.OutOrStdout(), p.withLiveValues())
				}
				writeHeadline(cmd.OutOrStdout(), p.headline())
				return output.print(cmd.OutOrStdout(), p)
			}
			if !watch {
				return show(cmd.Context())
			}
			return repeat(cmd.Context(), cmd.OutOrStdout(), show)
		},
	}
	output = addOutputFlag(cmd, formatWide)
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every 2 seconds until Ctrl-C")
	return cmd
}

// fallbackTimeout is how long the fallback waits for the nodes. After that, only the stored status is shown.
const fallbackTimeout = 3 * time.Second

// writeHeadline prints the same headline as the dashboard.
func writeHeadline(w io.Writer, p board.View) {
	colour := cmp.Or(map[board.Severity]string{board.Fine: green, board.Bad: red}[p.Severity], yellow)
	fmt.Fprintf(w, "%s. %s\n", paint(w, colour, p.Headline), p.Detail)
}

const watchEvery = 2 * time.Second

// repeat calls show every watchEvery until ctx ends. On a terminal, it clears the screen first.
func repeat(ctx context.Context, w io.Writer, show func(context.Context) error) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		if terminalWidth(w) > 0 {
			fmt.Fprint(w, "\x1b[H\x1b[2J")
		}
		if err := show(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if terminalWidth(w) == 0 {
				fmt.Fprintln(w)
			}
		}
	}
}

// conditionText formats a condition. Its status is coloured with trueColour if it is True, and otherwise with
// otherColour.
func (p statusView) conditionText(w io.Writer, c *metav1.Condition, trueColour, otherColour string) string {
	colour := otherColour
	if c.Status == metav1.ConditionTrue {
		colour = trueColour
	}
	return paint(w, colour, string(c.Status)) + ": " + p.storedMessage(c.Message)
}

// storedMessage renders a message from the ValidatorNetwork's status, with the caller's flags in its commands.
func (p statusView) storedMessage(message string) string {
	return p.caller.Render(network.Advice(p.Network, message))
}

func (p statusView) lock() string {
	switch {
	case p.Lock == nil:
		return "never acquired, or not readable"
	case !p.Lock.Held:
		return fmt.Sprintf("free (last token %d)", p.Lock.Token)
	}
	h := p.Lock.Holder
	return fmt.Sprintf("%s, held by %s for %s in step %s (%s)", p.Lock.ID, h.User,
		h.Operation, h.Step, strings.TrimSpace(h.Run.Kind+" "+h.Run.Name))
}

func finishedAgo(op *v1alpha1.Operation) string {
	if op.FinishedAt == nil {
		return ""
	}
	return ", " + duration.HumanDuration(time.Since(op.FinishedAt.Time)) + " ago"
}

func heightOrDash(height int64) string {
	if height == 0 {
		return "-"
	}
	return fmt.Sprint(height)
}
