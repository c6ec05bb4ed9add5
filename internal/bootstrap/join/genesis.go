package join

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// maxGenesis is far above what live chains have, which is up to some hundred megabytes.
	maxGenesis  = 512 << 20
	loadTimeout = 10 * time.Minute
)

// Genesis loads a chain's genesis.json from where its people publish it. Errors are a
// fault.Config, or a fault.Transient where another try may help.
func Genesis(ctx context.Context, from, chainID string) (text []byte, err error) {
	return load(ctx, from, chainID, maxGenesis)
}

func load(ctx context.Context, from, chainID string, most int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	body, at, err := open(ctx, "genesis", from)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, most+1))
	if err != nil {
		return nil, fault.New(fault.Transient, "load the genesis from %s: %w", at, err)
	}
	if int64(len(text)) > most {
		return nil, fault.New(fault.Config, "what %s has is larger than %d MiB, which no genesis is", at, most>>20).Hint("check the address")
	}
	if err := check(text, chainID); err != nil {
		return nil, fault.New(fault.Config, "what %s has isn't the genesis of %s: %w", at, chainID, err)
	}
	return text, nil
}

// forms are what is often found in place of a genesis, by how it begins.
var forms = []struct{ begins, is, do string }{
	{"\x1f\x8b", "packed by gzip", "give the address of the unpacked file; serve it yourself if there is none"},
	{"PK\x03\x04", "packed by zip", "give the address of the unpacked file; serve it yourself if there is none"},
	{"<", "a web page", "give the address of the file itself; on GitHub that is behind the button Raw"},
	{"\ufeff", "saved with a byte order mark, which nodes don't read", "take the file as the chain's people published it"},
	{"\xff\xfe", "saved as UTF-16, which nodes don't read", "take the file as the chain's people published it"},
	{"\xfe\xff", "saved as UTF-16, which nodes don't read", "take the file as the chain's people published it"},
}

// check says why a text isn't a chain's genesis.
func check(text []byte, chainID string) error {
	for _, f := range forms {
		if bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte(f.begins)) {
			return fault.New(fault.Config, "it is %s", f.is).Hint("%s", f.do)
		}
	}
	var doc struct {
		ChainID string `json:"chain_id"`
		RPC     string `json:"jsonrpc"`
	}
	switch err := json.Unmarshal(text, &doc); {
	case err != nil:
		return fault.New(fault.Config, "it isn't JSON (%w)", err).Hint("check the address")
	case doc.RPC != "":
		return fault.New(fault.Config, "it is the answer of a node's RPC, which has the genesis inside").
			Hint("give the address of the file that the chain's people publish; or serve it yourself: curl URL | jq .result.genesis > genesis.json")
	case doc.ChainID == "":
		return fault.New(fault.Config, "it has no chain_id").Hint("check the address")
	case doc.ChainID != chainID:
		return fault.New(fault.Config, "it is that of %s", doc.ChainID).Hint("check the address and the chain id")
	}
	return nil
}

// Digest is the SHA-256 of a genesis, in hex.
func Digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// Same returns an error unless a genesis has the digest that was written down for it.
func Same(text []byte, digest string) error {
	if is := Digest(text); is != digest {
		return fault.New(fault.Config, "the genesis has the SHA-256 %.12s..., not %.12s...: it was changed since this network's file was written", is, digest).
			Hint("find out which one is right, and write the file again by kubectl rollcall new node")
	}
	return nil
}
