package cosmos

import (
	"encoding/base64"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// offlineFile reads a file of the demo chain's tx sign, tx multisign or tx encode, or their input.
func offlineFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", "offline", name))
	require.NoError(t, err)
	return string(content)
}

func preparedFile(t *testing.T, account string) chain.UnsignedTx {
	t.Helper()
	return chain.UnsignedTx{JSON: offlineFile(t, account+"-unsigned.json"), AccountNumber: "7", Sequence: "3"}
}

func TestASignedFileGivesTheBytesOfTheChainsCLI(t *testing.T) {
	for _, account := range []string{"one", "multi"} {
		file, err := ParseSignedFile([]byte(offlineFile(t, account+"-signed.json")))
		require.NoError(t, err)
		tx, changes, err := rebuildPrepared(preparedFile(t, account), []message{msgUnjail(operator{valoper: file.Operator()})})
		require.NoError(t, err)
		require.Empty(t, changes)
		raw := txRaw(tx.body(), tx.authInfo(file.signer), file.tx.Signatures[0])
		require.Equal(t, strings.TrimSpace(offlineFile(t, account+"-encoded.txt")), base64.StdEncoding.EncodeToString(raw), account)
	}
}

func TestSignedFiles(t *testing.T) {
	good := offlineFile(t, "multi-signed.json")
	edit := func(from, to string) string {
		require.Contains(t, good, from)
		return strings.Replace(good, from, to, 1)
	}
	wide, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+good)))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		content string
		code    fault.Code
		cause   string
	}{
		"as written":       {content: good},
		"Windows":          {content: "\ufeff" + strings.ReplaceAll(good, ",\"", ",\r\n  \"") + "\r\n"},
		"UTF-16":           {content: string(wide)},
		"a newer SDK":      {content: edit(`"unordered":false`, `"unordered":false,"future":null`)},
		"empty":            {" \n", fault.Config, "it is empty"},
		"truncated":        {good[:200], fault.Config, "not JSON"},
		"a mnemonic":       {"abandon ability about", fault.Config, "not JSON"},
		"too large":        {good + strings.Repeat(" ", MaxSignedFileSize), fault.Config, "larger than"},
		"unsigned":         {offlineFile(t, "multi-unsigned.json"), fault.Config, "no signature"},
		"one member":       {offlineFile(t, "multi-member.json"), fault.Config, "tx multisign"},
		"too few members":  {offlineFile(t, "multi-incomplete.json"), fault.Config, "1 of the 2 signatures"},
		"another operator": {offlineFile(t, "one-signed.json"), fault.Refused, "validator_addr"},
		"another fee":      {edit(`"250"`, `"2500"`), fault.Refused, `is "2500" instead of "250"`},
		"a granter":        {edit(`"granter":""`, `"granter":"cosmos1"`), fault.Refused, "was altered"},
		"a second message": {edit(`}],"memo"`, `},{"@type":"/cosmos.bank.v1beta1.MsgSend"}],"memo"`), fault.Refused, "was altered"},
		"unordered":        {edit(`"unordered":false`, `"unordered":true`), fault.Refused, "was altered"},
		"another sequence": {edit(`"sequence":"3"`, `"sequence":"4"`), fault.Refused, "signed for sequence 4"},
		"an earlier run":   {edit("token=4", "token=2"), fault.Refused, "is stale"},
		"another chain":    {edit("chain=test-1", "chain=test-2"), fault.Refused, "for another chain"},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := ParseSignedFile([]byte(c.content))
			if err == nil {
				err = file.CheckChainID("test-1")
			}
			if err == nil {
				err = file.CheckMatches(preparedFile(t, "multi"))
			}
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			if err != nil {
				require.ErrorContains(t, err, c.cause)
				require.NotContains(t, err.Error(), "abandon", "the file could hold a key")
			}
		})
	}
}

func TestSigningCommandsQuoteTheirValues(t *testing.T) {
	for _, command := range SigningCommands("a'; rm $HOME", chain.UnsignedTx{AccountNumber: "7", Sequence: "`id`"}) {
		require.Contains(t, command, ` --chain-id 'a'\''; rm $HOME' --account-number 7 --sequence '`+"`id`' ")
	}
}
