package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/census/capability"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// footnote is a note below the table of operations. It has one fix, and the reasons why nodes need that fix.
type footnote struct {
	fix     remedy.Advice
	reasons []finding
}

type footnotes []footnote

// mark adds a reason to the footnote of a fix, and returns the footnote's reference, such as " [1]". It returns an
// empty string if reason is empty.
func (all *footnotes) mark(reason string, fix remedy.Advice) string {
	if reason == "" {
		return ""
	}
	i := slices.IndexFunc(*all, func(f footnote) bool { return f.fix == fix })
	if i < 0 {
		i = len(*all)
		*all = append(*all, footnote{fix: fix})
	}
	(*all)[i].reasons = append((*all)[i].reasons, finding{message: reason})
	return fmt.Sprintf(" [%d]", i+1)
}

// writeOperations prints for each node whether roll, upgrade and resync will work, and what they need.
func writeOperations(w io.Writer, to remedy.Caller, nodes []adopt.Node) error {
	var notes footnotes
	fmt.Fprintln(w)
	t := newTable(w)
	fmt.Fprintln(t, "NAME\tROLL\tUPGRADE\tRESYNC")
	for _, v := range nodes {
		o := v.Operations
		if o == nil {
			continue
		}
		fmt.Fprint(t, v.Name)
		for _, verdict := range []capability.Verdict{o.Roll, o.Upgrade, o.Resync} {
			fmt.Fprintf(t, "\t%s%s", verdict.Answer, notes.mark(verdict.Reason, verdict.Fix))
		}
		if o.ResyncByJob {
			fmt.Fprint(t, notes.mark("without rollcall-node, a Job restores the data from an archive",
				remedy.Text("set resyncJob.enabled=true in Rollcall's chart, and add --snapshot URL to the operation")))
		}
		fmt.Fprintln(t)
	}
	if err := t.Flush(); err != nil || len(notes) == 0 {
		return err
	}
	fmt.Fprintln(w)
	for i, f := range notes {
		var reasons []string
		for _, s := range mergeSimilar(f.reasons) {
			reasons = append(reasons, s.text())
		}
		fmt.Fprintf(w, "[%d] %s\n", i+1, strings.Join(reasons, "\n    "))
		if !f.fix.Empty() {
			fmt.Fprintf(w, "    fix: %s\n", to.Render(f.fix))
		}
	}
	return nil
}
