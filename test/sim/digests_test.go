//go:build sim

package sim

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/stretchr/testify/require"
)

var digestFile = flag.String("digests", "", "append the name and the digest of each history's trace to this file")

// storeDigest records a trace, so that two commits can be compared. Each line is one append, which
// keeps the lines of several processes apart.
func (s *suite) storeDigest(name string, trace []string) {
	s.t.Helper()
	if *digestFile == "" {
		return
	}
	file, err := os.OpenFile(*digestFile, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(s.t, err)
	_, err = fmt.Fprintf(file, "%s %x\n", name, sha256.Sum256([]byte(strings.Join(trace, "\n"))))
	require.NoError(s.t, err)
	require.NoError(s.t, file.Close())
}
