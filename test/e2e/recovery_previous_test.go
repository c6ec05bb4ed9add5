//go:build e2e

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// recoveryRolledBack runs a resync of a signing validator that must fail with a cause, and leave the
// validator signing on its previous data. The audit of the blocks finds a jailing.
func recoveryRolledBack(t *testing.T, n *network, ordinal int, cause string, flags ...string) {
	t.Helper()
	recoveryShell(t, n, ordinal, "touch data/application.db/previous")
	p := recoveryResync(t, n, ordinal, flags...)
	require.Contains(t, []fault.Code{fault.Refused, fault.TimedOut}, n.exitCode(t, p))
	require.Contains(t, p.output.String(), cause)
	require.Contains(t, p.output.String(), "the node has its previous chain data")
	recoveryShell(t, n, ordinal, "test -e data/application.db/previous && test ! -e old-data && test ! -e snapshot.part")
	recoveryRequireRebuilt(t, n, ordinal)
}

func resyncFromProvidersArchives(t *testing.T, n *network) {
	const subject = 3
	good := recoveryArchive(t, n, 0)
	published := recoveryPublish(t, map[string][]byte{
		"broken": recoveryBroken(t, good),
		"pebble": recoveryRepack(t, good, func(name string) string { return name }, "data/state.db/OPTIONS-000003"), // a file that only PebbleDB has
		"top":    recoveryRepack(t, good, func(name string) string { return ".gaia/" + name }, ".gaia/files/script"),
		"inside": recoveryRepack(t, good, func(name string) string { return strings.TrimPrefix(name, "data/") }, "wasm/contract"),
	})
	recoveryKeepsState(t, n, subject)

	recoveryRolledBack(t, n, subject, "failed to initialize database", "--snapshot", published+"broken")
	recoveryRolledBack(t, n, subject, "backend pebbledb, but the node uses goleveldb", "--snapshot", published+"pebble")
	for name, file := range map[string]string{"top": "files/script", "inside": "data/wasm/contract"} {
		n.requireExit(t, recoveryResync(t, n, subject, "--snapshot", published+name), fault.OK)
		recoveryShell(t, n, subject, "test -e "+file+" && test ! -e data/application.db/previous && test ! -e old-data && test ! -e wasm")
		recoveryRequireRebuilt(t, n, subject)
	}
}

// As on a public chain, the node learns only after its start that no peer serves a snapshot: a file
// makes a sibling's rollcall-node announce one that its chain binary does not have.
func unservedStateSync(t *testing.T, n *network) {
	const subject = 3
	recoveryShell(t, n, 0, fmt.Sprintf("mkdir -p data/snapshots/%[1]d/3 && touch data/snapshots/%[1]d/3/0", n.height(t)))
	recoveryKeepsState(t, n, subject)
	recoveryRolledBack(t, n, subject, "snapshot")
	require.EqualValues(t, 1, recoveryEarliest(t, n, subject))
}

const evenSplitHeight = 60

var evenSplitOptions = options{
	name: "even-split", jailAfter: 270, appSettings: snapshotsEvery(evenSplitHeight + 10),
	env: map[string]string{"DEMO_CHAIN_DIVERGE": fmt.Sprintf("%s,%s:%d", validator(2), validator(3), evenSplitHeight)},
}

// Two of four validators compute another app hash, and no snapshot exists.
func evenAppHashSplit(t *testing.T, n *network) {
	const height = evenSplitHeight
	n.audit.haltExpected = true
	n.until(t, "the height of the defect", func() bool { return n.audit.height >= height })
	recoveryKeepsState(t, n, 2)
	// typeAdvice runs the resync that doctor prints. The flags only choose how the test runs it.
	typeAdvice := func(text string, flags ...string) {
		command := regexp.MustCompile(`kubectl rollcall ([a-z0-9 -]*resync [a-z0-9 -]+)`).FindStringSubmatch(recoveryOutput(t, n, text, "doctor"))
		require.NotNil(t, command)
		n.rollcall(t, append(strings.Fields(command[1]), flags...)...)
	}

	typeAdvice("AppHashMismatch", "--without-argo")
	require.Greater(t, n.height(t), int64(height))
	typeAdvice("resync "+validator(3), "--without-argo", "--yes")
	recoveryRequireRebuilt(t, n, 2)
	recoveryRequireRebuilt(t, n, 3)
}
