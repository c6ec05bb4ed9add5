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

// picture is what status shows.
type picture struct {
	Network *v1alpha1.ValidatorNetwork `json:"network"`
	// Verdict is the first line of the text.
	Verdict *verdictSummary `json:"verdict,omitempty"`
	// Lock is nil when it can't be read.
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
	// Remedies are those of the network's status and of the diagnosis, for this caller.
	Remedies []remedy.Remedy `json:"remedies,omitempty"`

	// census has the live facts; nil when none could be taken, for the reason in unread.
	census *census.Census
	unread error
	// withoutCensus is what the board could read in its place.
	withoutCensus board.Picture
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
			d, first, err := o.read(cmd)
			if err != nil {
				return err
			}
			var now *board.Board // it remembers the blocks between two pictures
			explainer := &workload.Explainer{Clients: d.Clients}
			show := func(ctx context.Context) (err error) {
				n := first
				if first = nil; n == nil {
					if n, err = d.Discover(ctx); err != nil {
						return err
					}
				}
				p := picture{Network: n, caller: callerOf(cmd), wide: output.format == formatWide}
				if l, err := d.LockView(n); err == nil {
					if info, err := l.Inspect(ctx); err == nil {
						p.Lock = &info
					}
				}
				p.census, p.unread = live.Census(ctx, d, n)
				p.diagnosis = cmp.Or(live.Diagnose(ctx, d, n, p.census, p.unread), live.DiagnoseCutOff(ctx, d, n, p.census))
				p.Failures = p.readFailures(ctx, explainer)
				if p.census != nil {
					p.StaleSettings = d.Checks(p.census.Units).StaleSettings(ctx)
				}
				if p.census == nil { // the board needs fewer permissions than a census, and only one node
					if now == nil {
						now = boardOf(cmd, d, n)
					}
					ctx, cancel := context.WithTimeout(ctx, headlineLimit)
					defer cancel()
					p.withoutCensus = now.Look(ctx)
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

// headlineLimit is how long the nodes may take to respond. The stored status is shown without them.
const headlineLimit = 3 * time.Second

// writeHeadline begins with what the board's page begins with.
func writeHeadline(w io.Writer, p board.Picture) {
	colour := cmp.Or(map[board.Severity]string{board.Fine: green, board.Bad: red}[p.Severity], yellow)
	fmt.Fprintf(w, "%s. %s\n", paint(w, colour, p.Headline), p.Detail)
}

const watchEvery = 2 * time.Second

// repeat shows something again and again; on a terminal in the same place.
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

// mood shows a condition: its word in the colour of its status.
func (p picture) mood(w io.Writer, c *metav1.Condition, yes, no string) string {
	colour := no
	if c.Status == metav1.ConditionTrue {
		colour = yes
	}
	return paint(w, colour, string(c.Status)) + ": " + p.stored(c.Message)
}

// stored renders a message of the network's status.
func (p picture) stored(message string) string {
	return p.caller.Render(network.Advice(p.Network, message))
}

func (p picture) lock() string {
	switch {
	case p.Lock == nil:
		return "never acquired, or not readable"
	case !p.Lock.Held:
		return fmt.Sprintf("free (last token %d)", p.Lock.Token)
	}
	h := p.Lock.Holder
	return fmt.Sprintf("%s, held by %s for %s in step %s (%s)", p.Lock.ID, h.User, h.Operation, h.Step, strings.TrimSpace(h.Run.Kind+" "+h.Run.Name))
}

func ago(op *v1alpha1.Operation) string {
	if op.FinishedAt == nil {
		return ""
	}
	return ", " + duration.HumanDuration(time.Since(op.FinishedAt.Time)) + " ago"
}

func dash(height int64) string {
	if height == 0 {
		return "-"
	}
	return fmt.Sprint(height)
}
