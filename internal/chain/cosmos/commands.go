package cosmos

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/operation"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// SigningCommands returns three command lines for a chain's CLI, without the binary's name. The first signs a
// transaction with a single key. The second signs it as one signer of a multisig. The third combines the signatures of
// a multisig. They use the amino sign mode, the only mode that both multisig accounts and hardware wallets support.
func SigningCommands(chainID string, tx chain.UnsignedTx) [3]string {
	flags := fmt.Sprintf("--offline --sign-mode amino-json --chain-id %s --account-number %s --sequence %s --output-document",
		operation.ShellJoin(chainID), operation.ShellJoin(tx.AccountNumber), operation.ShellJoin(tx.Sequence))
	return [3]string{
		"tx sign unsigned.json --from KEY " + flags + " signed.json",
		"tx sign unsigned.json --from MEMBER --multisig MULTISIG " + flags + " MEMBER.json",
		"tx multisign unsigned.json MULTISIG MEMBER.json... " + flags + " signed.json",
	}
}
