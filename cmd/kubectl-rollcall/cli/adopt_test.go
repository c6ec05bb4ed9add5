package cli

import "testing"

// The flags are checked before the first request. An operator key that is typed in place of a file
// name is not repeated.
func TestAdoptRefusesBadFlags(t *testing.T) {
	t.Parallel()
	requireTranscripts(t, "adopt-flags", nowhere(t),
		"adopt --operator-key erin.mnemonic",
		"adopt --operator-key erin=0xdeadbeef",
		"adopt --operator-key erin=testdata",
		"adopt --operator-key erin=/dev/zero",
		"adopt --chain-option coinType",
		"adopt --selector app:node",
		"adopt --rpc-port 70000",
	)
}
