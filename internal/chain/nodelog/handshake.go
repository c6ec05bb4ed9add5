package nodelog

import (
	"regexp"
	"strconv"
	"strings"
)

// storeHeight matches the field storeHeight of "ABCI Replay Blocks", an info message that CometBFT logs at startup. It
// accepts the plain, the colored and the JSON log format.
var storeHeight = regexp.MustCompile(`storeHeight(?:\x1b\[[0-9;]*m|[":= ])+(\d+)`)

// HeightAtStartup returns the last block that a node had in its block store when it started. It reads the height from
// the log of the ABCI handshake.
func HeightAtStartup(log string) (height int64, found bool) {
	for line := range strings.Lines(log) {
		if !strings.Contains(line, "ABCI Replay Blocks") {
			continue
		}
		if m := storeHeight.FindStringSubmatch(line); m != nil {
			height, err := strconv.ParseInt(m[1], 10, 64)
			return height, err == nil
		}
	}
	return 0, false
}
