//go:build e2e

package e2e

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rollcall-dev/rollcall/test/chainview"
)

// storeContract instantiates the contract "queue" from the test data of wasmd's module.
func (s *matrixSite) storeContract(t *testing.T) {
	t.Helper()
	const dir, module = "../daemons/wasmd", "github.com/CosmWasm/wasmd"
	execute(t, "", "go", "-C", dir, "mod", "download", module) // the binary may come from the cache
	sources := strings.TrimSpace(execute(t, "", "go", "-C", dir, "list", "-m", "-f", "{{.Dir}}", module))
	code, account := execute(t, "", "gzip", "-c", sources+"/x/wasm/keeper/testdata/queue.wasm"), s.operatorAddress(t)
	s.broadcast(t, account, fmt.Sprintf(`
		{"@type": "/cosmwasm.wasm.v1.MsgStoreCode", "sender": %[1]q, "wasm_byte_code": %[2]q},
		{"@type": "/cosmwasm.wasm.v1.MsgInstantiateContract", "sender": %[1]q, "code_id": "1", "label": "queue", "msg": {}}`,
		account, base64.StdEncoding.EncodeToString([]byte(code))))
	s.query(t, "the contract", func(ctx context.Context, node chainview.Node) error {
		var answer struct{ Contracts []string }
		if err := node.REST(ctx, "cosmwasm/wasm/v1/code/1/contracts", &answer); len(answer.Contracts) == 0 {
			return errors.Join(err, errors.New("the code has no instance"))
		}
		s.contract = answer.Contracts[0]
		return nil
	})
	s.executeContract(t, 0)
	// A node that restored an older snapshot would get the code from the blocks.
	after := s.height(t) + recoveryInterval + 4
	s.until(t, "a snapshot with the contract", func() bool { return s.audit.height > after })
}

// executeContract adds an item to the queue, and has the contract count the items on a validator's node.
func (s *matrixSite) executeContract(t *testing.T, ordinal int) {
	t.Helper()
	s.executions++
	account := s.operatorAddress(t)
	s.broadcast(t, account, fmt.Sprintf(`{"@type": "/cosmwasm.wasm.v1.MsgExecuteContract", "sender": %q, "contract": %q, "msg": {"enqueue": {"value": 1}}}`, account, s.contract))
	path := "cosmwasm/wasm/v1/contract/" + s.contract + "/smart/" + base64.URLEncoding.EncodeToString([]byte(`{"count":{}}`))
	s.query(t, "the contract's result", func(ctx context.Context, _ chainview.Node) error {
		var answer struct{ Data struct{ Count int } }
		err := s.node(s.podName(ordinal)).REST(ctx, path, &answer)
		if err == nil && answer.Data.Count != s.executions {
			err = fmt.Errorf("the queue has %d items, not %d", answer.Data.Count, s.executions)
		}
		return err
	})
}
