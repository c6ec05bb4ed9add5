package chain_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAnEndpointIsPrintedWithoutItsPassword(t *testing.T) {
	t.Parallel()
	for e, want := range map[chain.Endpoint]string{
		"http://validator-0.validator:26657":    "http://validator-0.validator:26657",
		"https://ana:hunter2@node.example:443/": "https://ana:xxxxx@node.example:443/",
		"http://ana:hunter2@node example":       "the node",
		"https://rpc.example/v1/hunter2":        "https://rpc.example/...",
		"https://rpc.example/?key=hunter2":      "https://rpc.example/...",
		"https://rpc.example?hunter2":           "https://rpc.example/...",
		"https://rpc.example/#hunter2":          "https://rpc.example/...",
		"https://rpc.example/%68unter2/hunter2": "https://rpc.example/...",
		"https://hunter2@rpc.example":           "https://xxxxx@rpc.example",
		"validator-0:26657/hunter2":             "validator-0:26657/...",
		"validator-0:hunter2@host":              "the node",
		"rpc.example/hunter2":                   "/...",
	} {
		assert.Equal(t, "ask "+want, fmt.Sprintf("ask %s", e))
		assert.NotContains(t, fmt.Sprintf("%v %q", e, e), "hunter2")
	}
}
