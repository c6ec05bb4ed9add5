package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/live"
	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
)

// picture is what status shows.
type picture struct {
	Network *v1alpha1.ValidatorNetwork `json:"network"`
	// Lock is nil when it can't be read.
	Lock *lock.Info `json:"lock,omitempty"`

	// census has the live facts; nil when none could be taken, for the reason in unread.
	census *census.Census
	unread error
}

func (o *options) status() *cobra.Command {
	var output string
	var watch bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show who signs now, and what is recorded: lock, last operation, drift, transitions and upgrades",
		Example: `  kubectl rollcall status
  kubectl rollcall status -w           # until Ctrl-C
  kubectl rollcall status -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch output {
			case "", "wide", "json", "yaml":
			default:
				return fault.New(fault.Config, "unknown output %q", output).Hint("use wide, json or yaml")
			}
			d, err := o.find(cmd, "")
			if err != nil {
				return err
			}
			var now *board.Board // it remembers the blocks between two pictures
			show := func(ctx context.Context) error {
				n, err := d.Store.Get(ctx)
				if err != nil {
					return err
				}
				p := picture{Network: n}
				var standing *lock.Standing
				if l, err := d.LockView(n); err == nil {
					if info, err := l.Inspect(ctx); err == nil {
						p.Lock, standing = &info, &lock.Standing{Info: info, Alive: info.Held}
					}
				}
				if output == "json" || output == "yaml" {
					return p.write(cmd.OutOrStdout(), output)
				}
				if p.census, p.unread = live.Census(ctx, d, n); p.unread == nil {
					writeHeadline(cmd.OutOrStdout(), p.headline(standing))
					return p.write(cmd.OutOrStdout(), output)
				}
				// The board needs fewer permissions than a census, and only one node.
				if now == nil {
					now = o.boardOf(d, n)
				}
				ctx, cancel := context.WithTimeout(ctx, headlineLimit)
				defer cancel()
				writeHeadline(cmd.OutOrStdout(), now.Look(ctx))
				return p.write(cmd.OutOrStdout(), output)
			}
			if !watch {
				return show(cmd.Context())
			}
			return repeat(cmd.Context(), cmd.OutOrStdout(), show)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "wide, json or yaml")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "show it again every 2 seconds, until Ctrl-C")
	return cmd
}

// headlineLimit is how long the nodes may take to tell who signs. The record below needs none.
const headlineLimit = 3 * time.Second

// writeHeadline begins with what the board's page begins with.
func writeHeadline(w io.Writer, p board.Picture) {
	colour := cmp.Or(map[board.Mood]string{board.Fine: green, board.Bad: red}[p.Mood], yellow)
	fmt.Fprintf(w, "%s. %s\n", paint(w, colour, p.Headline), p.Detail)
}

const watchEvery = 2 * time.Second

// repeat shows something again and again; on a terminal in the same place.
func repeat(ctx context.Context, w io.Writer, show func(context.Context) error) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		if terminal(w) {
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
			if !terminal(w) {
				fmt.Fprintln(w)
			}
		}
	}
}

// terminal reports whether a person looks at w, who can see colours.
func terminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && os.Getenv("NO_COLOR") == "" && term.IsTerminal(int(f.Fd()))
}

// colours of a terminal.
const (
	green  = "32"
	yellow = "33"
	red    = "31"
)

// paint colours text, on a terminal only.
func paint(w io.Writer, colour, text string) string {
	if !terminal(w) {
		return text
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}

func (p picture) write(w io.Writer, output string) error {
	switch output {
	case "json":
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(p)
	case "yaml":
		b, err := yaml.Marshal(p)
		if err != nil {
			return err
		}
		_, err = w.Write(b)
		return err
	}
	return p.writeText(w, output == "wide")
}

// mood shows a condition: its word in the colour of its status.
func mood(w io.Writer, c *metav1.Condition, yes, no string) string {
	colour := no
	if c.Status == metav1.ConditionTrue {
		colour = yes
	}
	return paint(w, colour, string(c.Status)) + ": " + c.Message
}

func (p picture) lock() string {
	switch {
	case p.Lock == nil:
		return "never taken, or not readable"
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

func (o *options) history() *cobra.Command {
	return &cobra.Command{
		Use:   "history",
		Short: "Show the last operations, the newest first",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, n, err := o.read(cmd)
			if err != nil {
				return err
			}
			return writeHistory(cmd.OutOrStdout(), n)
		},
	}
}

func writeHistory(w io.Writer, n *v1alpha1.ValidatorNetwork) error {
	ops := n.Status.History
	if op := n.Status.LastOperation; op != nil {
		ops = append([]v1alpha1.Operation{*op}, ops...)
	}
	if len(ops) == 0 {
		_, err := fmt.Fprintln(w, "no operation is recorded")
		return err
	}
	t := tabwriter.NewWriter(w, 2, 4, 2, ' ', 0)
	fmt.Fprintln(t, "TOKEN\tOPERATION\tTO\tPHASE\tSTEP\tUSER\tRUN\tSTARTED\tTOOK\tMESSAGE")
	for _, op := range ops {
		started, took := "-", "-"
		if op.StartedAt != nil {
			started = op.StartedAt.UTC().Format(time.RFC3339)
			if op.FinishedAt != nil {
				took = duration.HumanDuration(op.FinishedAt.Sub(op.StartedAt.Time))
			}
		}
		fmt.Fprintf(t, "%d\t%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", op.Token, op.Type, op.Validators, op.Phase, op.Step, op.User,
			strings.TrimSpace(op.Run.Kind+" "+op.Run.Name), started, took, op.Message)
	}
	return t.Flush()
}
