//go:build sim

package sim

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"
)

var (
	digestFile  = flag.String("digests", "", "append the name and the digest of each history's trace to this file")
	traceDir    = flag.String("traces", "", "write the trace of each history with a violation to this directory")
	outcomeFile = flag.String("outcomes", "", "append the name and the outcome of each history to this file, as a line of JSON")
)

// storeResult records a result, so that two commits can be compared.
func (s *suite) storeResult(name string, r Result) {
	s.t.Helper()
	if *digestFile != "" {
		s.appendLine(*digestFile, fmt.Sprintf("%s %x", name, sha256.Sum256([]byte(strings.Join(r.Trace, "\n")))))
	}
	if *traceDir != "" && r.Violation != nil {
		require.NoError(s.t, os.WriteFile(filepath.Join(*traceDir, name), []byte(strings.Join(r.Trace, "\n")), 0o600))
	}
	if *outcomeFile != "" {
		line, err := json.Marshal(struct {
			Name string `json:"name"`
			Outcome
		}{name, r.Outcome})
		require.NoError(s.t, err)
		s.appendLine(*outcomeFile, string(line))
	}
}

// appendLine writes once, which keeps the lines of several processes apart.
func (s *suite) appendLine(path, line string) {
	s.t.Helper()
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(s.t, err)
	_, err = fmt.Fprintln(file, line)
	require.NoError(s.t, err)
	require.NoError(s.t, file.Close())
}
