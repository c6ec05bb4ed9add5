//go:build e2e

package e2e

import (
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	matrixDocument = "../../docs/reference/compatibility.md"
	matrixBegin    = "<!-- the table that make test-matrix writes -->\n"
	matrixEnd      = "<!-- end of the matrix -->\n"
)

var matrixWriting sync.Mutex

// label is the first column of a row.
func (r matrixRow) label() string {
	if r.plain {
		return "| `" + r.daemon + "` without `rollcall-node` |"
	}
	return "| `" + r.daemon + "` |"
}

// write puts a row that has passed into the document, and keeps the other rows.
func (r matrixRow) write(t *testing.T) {
	t.Helper()
	matrixWriting.Lock()
	defer matrixWriting.Unlock()
	text, err := os.ReadFile(matrixDocument)
	require.NoError(t, err)
	before, rest, _ := strings.Cut(string(text), matrixBegin)
	old, after, found := strings.Cut(rest, matrixEnd)
	require.True(t, found, "%s lacks the lines around the table", matrixDocument)

	table, own := "| daemon |", r.label()
	for _, cell := range matrixCells {
		table += " " + cell.title + " |"
		if reason := r.refusals[cell.name]; reason != "" {
			own += " refused: " + reason + " |"
		} else {
			own += " passed |"
		}
	}
	table += "\n|---|" + strings.Repeat("---|", len(matrixCells)) + "\n"
	for _, row := range matrixRows {
		for line := range strings.Lines(own + "\n" + old) {
			if strings.HasPrefix(line, row.label()) {
				table += line
				break
			}
		}
	}
	require.NoError(t, os.WriteFile(matrixDocument, []byte(before+matrixBegin+"\n"+table+"\n"+matrixEnd+after), 0o644))
}
