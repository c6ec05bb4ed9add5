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
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/storedgenesis"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// statusView is the output of the command status. It combines the stored ValidatorNetwork with a census. The exported fields are the JSON
// and YAML output.
type statusView struct {
	Network *v1alpha1.ValidatorNetwork `json:"network"`
	// Verdict summarizes the network's health. It is the first line of the text output.
	Verdict *verdictSummary `json:"verdict,omitempty"`
	// Lock is nil if the lock cannot be read.
	Lock *lock.Info `json:"lock,omitempty"`
	// Live is what the chain nodes report now. It is nil if they could not be queried, and NotLive then has the reason.
	Live    *liveStatus `json:"live,omitempty"`
	NotLive string      `json:"notLive,omitempty"`
	// Diagnosis is the likely cause of an outage. It is set while the chain is halted, the chain nodes are down, or a validator is
	// disconnected because its peers have failed.
	Diagnosis *haltCause `json:"diagnosis,omitempty"`
	// Failures explain the first few pods whose chain nodes do not work.
	Failures []podFailure `json:"failures,omitempty"`
	// StaleSettings are the ConfigMaps that have changed since the chain nodes that use them were started.
	StaleSettings []restartcheck.StaleSetting `json:"staleSettings,omitempty"`
	// BlockedDrains are the reasons why the drain of a Kubernetes node cannot succeed until a user acts.
	BlockedDrains []blockedDrain `json:"blockedDrains,omitempty"`
	// Remedies are the commands that the conditions and the diagnosis suggest, with the user's connection flags.
	Remedies []remedy.Remedy `json:"remedies,omitempty"`

	// census is nil if the pods and the chain could not be observed. censusErr then has the reason.
	census    *census.Census
	censusErr error
	// fallbackView is used if there is no census. It is the view of Rollcall's web dashboard, which is based on recent blocks.
	fallbackView board.View
	// fullDiagnosis is the full diagnosis, which the text output uses. The exported field Diagnosis is its summary for JSON and YAML.
	fullDiagnosis *census.Diagnosis
	caller        remedy.Caller
	wide          bool // adds columns to the text
}

func (o *globalOptions) statusCommand() *cobra.Command {
	var output *outputFlag
	var watch bool
	cmd := &cobra.Command{
		Use:   "status [NETWORK]",
		Short: "Show which validators are signing, and the state of the network",
		Long: `Queries the nodes for the validators that are signing now, and shows which Kubernetes node
or zone the chain cannot lose. The lock, the last operation, drift, transitions and upgrades
come from the ValidatorNetwork's status. The json and yaml formats have the stored
ValidatorNetwork in network, the first line and its state in verdict, the lock in lock, and
the nodes' answers in live. If the nodes cannot be queried, live is absent and notLive has the
reason. A halted chain adds diagnosis, and so does a validator whose sentries have failed.
live.followers has the sentries and RPC nodes. blockedDrains has why no node drain can succeed.
remedies has the commands that the conditions and the diagnosis advise.`,
		Example: `  kubectl rollcall status
  kubectl rollcall status -w           # until Ctrl-C
  kubectl rollcall status -o jsonpath='{.verdict.state}'
  kubectl rollcall status -o json | jq -r '.live.validators[] | select(.signing | not) | .name'`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				if o.network != "" && o.network != args[0] {
					return usageError(cmd, fault.Config, fmt.Errorf("the argument %q differs from --network %q", args[0], o.network))
				}
				if err := cmd.Flags().Set("network", args[0]); err != nil { // the advised commands then name the network too
					return err
				}
			}
			session, preloaded, err := o.loadNetwork(cmd)
			if err != nil {
				return err
			}
			var fallback *board.Board // reused with --watch, because it caches blocks
			explainer := &workload.Explainer{Clients: session.Clients}
			show := func(ctx context.Context) (err error) {
				n := preloaded
				preloaded = nil
				if n == nil {
					if n, err = session.ReadAcrossClusters(ctx); err != nil {
						return err
					}
				}
				session.Network = n
				view := statusView{Network: n, caller: callerFromFlags(cmd), wide: output.format == formatWide || isVerbose(cmd)}
				if networkLock, err := session.NewReadOnlyLock(n); err == nil {
					if info, err := networkLock.Inspect(ctx); err == nil {
						view.Lock = &info
					}
				}
				view.census, view.censusErr = live.Census(ctx, session, n)
				view.fullDiagnosis = cmp.Or(live.Diagnose(ctx, session, n, view.census, view.censusErr), live.DiagnoseCutOff(ctx, session, n, view.census))
				if view.censusErr != nil && len(n.Status.Roster) == 0 && storedgenesis.Read(ctx, session.Clients, n.Name).IsPending() {
					view.censusErr = fault.New(fault.Transient, "the genesis Job has not generated the keys yet").
						WithAdvice("if that lasts, find the cause with: %s", remedy.Doctor())
				}
				if view.census != nil {
					checker := session.RestartChecker(view.census.NodeStates)
					view.StaleSettings, view.BlockedDrains = checker.StaleSettings(ctx), view.readBlockedDrains(ctx, checker)
				}
				view.Failures = view.readFailures(ctx, explainer)
				if view.census == nil { // the dashboard needs fewer permissions than a census, and only one reachable chain node
					if fallback == nil {
						fallback = newBoard(cmd, session, n, remedy.Command{})
					}
					ctx, cancel := context.WithTimeout(ctx, fallbackTimeout)
					defer cancel()
					view.fallbackView = fallback.PollOnce(ctx)
				}
				if output.isStructured() {
					return output.print(cmd.OutOrStdout(), view.withLiveValues())
				}
				writeHeadline(cmd.OutOrStdout(), view.dashboardView())
				return output.print(cmd.OutOrStdout(), view)
			}
			if !watch {
				return show(cmd.Context())
			}
			return refreshUntilCanceled(cmd.Context(), cmd.OutOrStdout(), show)
		},
	}
	output = addOutputFlag(cmd, formatWide)
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every 2 seconds until Ctrl-C")
	return cmd
}

// fallbackTimeout is how long status waits for the dashboard's view of the chain. After that, only the stored status is shown.
const fallbackTimeout = 3 * time.Second

// writeHeadline prints the same headline as the dashboard.
func writeHeadline(w io.Writer, view board.View) {
	colour := cmp.Or(map[board.Severity]string{board.SeverityHealthy: green, board.SeverityCritical: red}[view.Severity], yellow)
	fmt.Fprintf(w, "%s. %s\n", colourize(w, colour, view.Headline), view.Detail)
}

const watchInterval = 2 * time.Second

// refreshUntilCanceled calls show once per watchInterval until ctx ends. On a terminal, it clears the screen before each call.
func refreshUntilCanceled(ctx context.Context, w io.Writer, show func(context.Context) error) error {
	tick := time.NewTicker(watchInterval)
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
func (view statusView) conditionText(w io.Writer, c *metav1.Condition, trueColour, otherColour string) string {
	colour := otherColour
	if c.Status == metav1.ConditionTrue {
		colour = trueColour
	}
	return colourize(w, colour, string(c.Status)) + ": " + view.renderStoredMessage(c.Message)
}

// renderStoredMessage formats a message from the ValidatorNetwork's status. It adds the user's connection flags to the commands that the
// message suggests.
func (view statusView) renderStoredMessage(message string) string {
	return view.caller.Render(network.AdviceFromMessage(view.Network, message))
}

func (view statusView) lockText() string {
	switch {
	case view.Lock == nil:
		return "never acquired, or not readable"
	case !view.Lock.IsHeld:
		return fmt.Sprintf("free (last token %d)", view.Lock.Token)
	}
	holder := view.Lock.Holder
	return fmt.Sprintf("%s, held by %s for %s in step %s (%s)", view.Lock.ID, holder.User,
		holder.Operation, holder.Step, strings.TrimSpace(holder.Run.Kind+" "+holder.Run.Name))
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
