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
		return nil, fault.New(fault.Transient, "download the genesis from %s: %w", at, err)
	}
	if int64(len(text)) > most {
		return nil, fault.New(fault.Config, "the file at %s is larger than %d MiB, the limit for a genesis", at, most>>20).Hint("check the URL")
	}
	if err := check(text, chainID); err != nil {
		return nil, fault.New(fault.Config, "the file at %s is not the genesis of %s: %w", at, chainID, err)
	}
	return text, nil
}

// forms are what is often found in place of a genesis, by how it begins.
var forms = []struct{ begins, is, do string }{
	{"\x1f\x8b", "compressed with gzip", "specify the URL of the uncompressed file; host the file yourself if none is published"},
	{"PK\x03\x04", "a zip archive", "specify the URL of the uncompressed file; host the file yourself if none is published"},
	{"<", "a web page", "specify the URL of the raw file; on GitHub, use the Raw button"},
	{"\ufeff", "saved with a byte order mark, which chain nodes cannot read", "use the unmodified file that the chain's maintainers published"},
	{"\xff\xfe", "saved as UTF-16, which chain nodes cannot read", "use the unmodified file that the chain's maintainers published"},
	{"\xfe\xff", "saved as UTF-16, which chain nodes cannot read", "use the unmodified file that the chain's maintainers published"},
}

// check says why a text isn't a chain's genesis.
func check(text []byte, chainID string) error {
	for _, f := range forms {
		if bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte(f.begins)) {
			return fault.New(fault.Config, "the file is %s", f.is).Hint("%s", f.do)
		}
	}
	var doc struct {
		ChainID string `json:"chain_id"`
		RPC     string `json:"jsonrpc"`
	}
	switch err := json.Unmarshal(text, &doc); {
	case err != nil:
		return fault.New(fault.Config, "the file is not valid JSON (%w)", err).Hint("check the URL")
	case doc.RPC != "":
		return fault.New(fault.Config, "the file is an RPC response that wraps the genesis").
			Hint("specify the URL of the published genesis file, or extract and host the file yourself: curl URL | jq .result.genesis > genesis.json")
	case doc.ChainID == "":
		return fault.New(fault.Config, "the file has no chain_id").Hint("check the URL")
	case doc.ChainID != chainID:
		return fault.New(fault.Config, "the file has chain ID %s", doc.ChainID).Hint("check the URL and the chain ID")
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
		return fault.New(fault.Config, "the genesis has SHA-256 %.12s..., expected %.12s...: "+
			"the genesis has changed since this network's manifest was generated", is, digest).
			Hint("verify which genesis is correct, then regenerate the manifest with kubectl rollcall new node")
	}
	return nil
}
