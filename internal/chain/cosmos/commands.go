package cosmos

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// SigningCommands returns three command lines for a chain's CLI, without the binary's name. The first signs a
// transaction with a single key. The second signs it as one signer of a multisig. The third combines the signatures of
// a multisig. They use the amino sign mode, the only mode that both multisig accounts and hardware wallets support.
func SigningCommands(chainID string, tx chain.UnsignedTx) [3]string {
	flags := fmt.Sprintf("--offline --sign-mode amino-json --chain-id %s --account-number %s --sequence %s --output-document",
		shellQuote(chainID), shellQuote(tx.AccountNumber), shellQuote(tx.Sequence))
	return [3]string{
		"tx sign unsigned.json --from KEY " + flags + " signed.json",
		"tx sign unsigned.json --from MEMBER --multisig MULTISIG " + flags + " MEMBER.json",
		"tx multisign unsigned.json MULTISIG MEMBER.json... " + flags + " signed.json",
	}
}

var safeShellWord = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]*$`)

// shellQuote quotes text for a POSIX shell.
func shellQuote(text string) string {
	if safeShellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
