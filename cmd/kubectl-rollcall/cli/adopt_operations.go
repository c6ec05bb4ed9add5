package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// footnote is a note below the table in which the command adopt shows which operations each chain node supports. A footnote has one piece
// of advice (fix), and the reasons why chain nodes need that advice.
type footnote struct {
	fix     remedy.Advice
	reasons []finding
}

type footnotes []footnote

// addReason adds a reason to the footnote with the given fix, and creates that footnote if needed. It returns the footnote's reference, such
// as " [1]", or an empty string if reason is empty.
func (notes *footnotes) addReason(reason string, fix remedy.Advice) string {
	if reason == "" {
		return ""
	}
	i := slices.IndexFunc(*notes, func(f footnote) bool { return f.fix == fix })
	if i < 0 {
		i = len(*notes)
		*notes = append(*notes, footnote{fix: fix})
	}
	(*notes)[i].reasons = append((*notes)[i].reasons, finding{message: reason})
	return fmt.Sprintf(" [%d]", i+1)
}

// writeSupportedOperations prints for each chain node whether the operations roll, upgrade and resync will work. Footnotes explain what the
// user must change first.
func writeSupportedOperations(w io.Writer, caller remedy.Caller, nodes []adopt.Node) error {
	var notes footnotes
	answers := map[diag.Severity]string{diag.Failed: "no", diag.Unknown: "unknown"}
	fmt.Fprintln(w)
	table := newTable(w)
	fmt.Fprintln(table, "NAME\tROLL\tUPGRADE\tRESYNC")
	for _, node := range nodes {
		supported := node.Operations
		if supported == nil {
			continue
		}
		fmt.Fprint(table, node.Name)
		for _, prediction := range []diag.Finding{supported.Roll, supported.Upgrade, supported.Resync} {
			fmt.Fprintf(table, "\t%s%s", cmp.Or(answers[prediction.Severity], "yes"), notes.addReason(prediction.Message, prediction.Advice))
		}
		if supported.ResyncByJob {
			fmt.Fprint(table, notes.addReason("without rollcall-node, a Job restores the data from an archive",
				remedy.Text("set resyncJob.enabled=true in Rollcall's chart, and add --snapshot URL to the operation")))
		}
		fmt.Fprintln(table)
	}
	if err := table.Flush(); err != nil || len(notes) == 0 {
		return err
	}
	fmt.Fprintln(w)
	for i, note := range notes {
		var reasons []string
		for _, merged := range mergeSimilar(note.reasons) {
			reasons = append(reasons, merged.text())
		}
		fmt.Fprintf(w, "[%d] %s\n", i+1, strings.Join(reasons, "\n    "))
		if !note.fix.IsEmpty() {
			fmt.Fprintf(w, "    fix: %s\n", caller.Render(note.fix))
		}
	}
	return nil
}
