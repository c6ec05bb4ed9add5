package localnet

import (
	"context"
	"fmt"
	"os"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

const (
	// BinaryEnv names a demo-chain binary to use instead of building one.
	BinaryEnv = "ROLLCALL_DEMO_CHAIN"

	sourceDir = "images/demo-chain"
)

// Binary returns the path of a demo-chain binary built from this checkout's
// sources, statically linked. Only a change builds again.
func Binary(ctx context.Context) (string, error) {
	if path := os.Getenv(BinaryEnv); path != "" {
		if _, err := os.Stat(path); err != nil {
			return "", fmt.Errorf("find demo-chain binary named by %s: %w", BinaryEnv, err)
		}
		return path, nil
	}
	return gobuild.Build(ctx, gobuild.Target{Name: "demo-chain", Dir: sourceDir, Package: "."})
}
