package nodelog

import (
	"regexp"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/redact"
)

var (
	// noSpace matches ENOSPC and EDQUOT, as Go and the C library print them.
	noSpace      = regexp.MustCompile(`[Nn]o space left on device|[Dd]isk quota exceeded`)
	absolutePath = regexp.MustCompile(`(?:^|[\s"'=])(/[^\s"':\\]+)`)
)

// FindFullDiskError returns the last line of a log that reports a full disk, redacted; empty if there is none.
// path is the file that could not be written; empty if the line has no absolute path.
func FindFullDiskError(log string) (line, path string) {
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		if !noSpace.MatchString(line) {
			continue
		}
		line = CleanLine(line)
		if paths := absolutePath.FindAllStringSubmatch(noSpace.Split(line, 2)[0], -1); paths != nil {
			path = paths[len(paths)-1][1]
		}
		return redact.Line(line), path
	}
	return "", ""
}
