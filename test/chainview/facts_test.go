package chainview

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABlockThatWasNotStoredIsNoEvidence(t *testing.T) {
	t.Parallel()
	node := Node(func(context.Context, string, string, map[string]string) ([]byte, error) {
		return []byte(`{"result":{"block_metas":[null,{"header":{"height":"15"}}]}}`), nil
	})
	_, err := node.Blocks(t.Context(), 15, 16)
	require.EqualError(t, err, "the node has not stored block 16")
}
