//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/observe"
)

// table is printed at the end of its test, if it has got a row.
type table struct{ rows observe.Output }

func newTable(t *testing.T, columns ...string) *table {
	b := &table{}
	t.Cleanup(func() {
		if rows := b.rows.String(); rows != "" {
			w := tabwriter.NewWriter(os.Stdout, 2, 4, 2, ' ', 0)
			fmt.Fprintf(w, "\n%s\n%s", strings.Join(columns, "\t"), rows)
			require.NoError(t, w.Flush())
		}
	})
	return b
}

// add a row, whose last column is a time.
func (b *table) add(took time.Duration, cells ...string) {
	fmt.Fprintf(&b.rows, "%s\t%s\n", strings.Join(cells, "\t"), took.Round(100*time.Millisecond))
}

// tell writes down what a failure may have come from, before the next scene changes it.
func (d *demo) tell(t *testing.T) {
	t.Helper()
	for _, c := range [][]string{
		{"kubectl", "rollcall", "-n", namespace, "--network", networkName, "status"}, {"kubectl", "rollcall", "-n", namespace, "--network", networkName, "history"},
		{"kubectl", "-n", namespace, "get", "workflows,jobs,pods", "-o", "wide"},
		{"kubectl", "-n", namespace, "events"},
		{"kubectl", "-n", namespace, "logs", "--prefix", "--tail=60", "-l", "app.kubernetes.io/part-of=rollcall", "--all-containers"},
	} {
		out, _, err := d.try(context.WithoutCancel(t.Context()), c[0], c[1:]...)
		t.Logf("%s (%v)\n%s", strings.Join(c, " "), err, out)
	}
}

// scene runs one case as a subtest and adds its row to the table: what f
// returns is what was seen.
func (d *demo) scene(t *testing.T, name string, f func(t *testing.T) (seen string)) bool {
	t.Helper()
	title := d.scenario + ": " + name
	return t.Run(name, func(t *testing.T) {
		start := time.Now()
		seen := "see the log above"
		defer func() {
			mark := "ok"
			if t.Failed() {
				mark = "FAILED"
				d.tell(t)
			}
			d.results.add(time.Since(start), mark, title, seen)
			d.save(t, title, !t.Failed())
		}()
		seen = f(t)
		t.Log(seen)
	})
}
