package join

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"path"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// maxGenesis is far above what live chains have, which is up to some hundred megabytes.
	maxGenesis  = 512 << 20
	loadTimeout = 10 * time.Minute
)

// Genesis downloads a chain's genesis.json, and unpacks it if it is compressed or in a tar archive.
// Errors are a fault.Config, or a fault.Transient where another try may help.
func Genesis(ctx context.Context, from, chainID string) (text []byte, err error) {
	return load(ctx, from, chainID, maxGenesis)
}

func load(ctx context.Context, from, chainID string, most int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	d, err := open(ctx, "genesis", from, usualPatience)
	if err != nil {
		return nil, err
	}
	text, err := unpackGenesis(d, most)
	d.close()
	switch {
	case int64(len(text)) > most:
		return nil, fault.New(fault.Config, "the file at %s is larger than %d MiB, the limit for a genesis", d.at, most>>20).Hint("check the URL")
	case d.err != nil && errors.Is(err, d.err):
		return nil, d.err
	case err != nil:
		return nil, fault.New(fault.Config, "unpack the genesis from %s: %w", d.at, err).
			Hint("use an intact JSON file or a tar archive with one, plain or compressed with gzip, zstd or lz4")
	}
	if err := check(text, chainID); err != nil {
		return nil, fault.New(fault.Config, "the file at %s is not the genesis of %s: %w", d.at, chainID, err)
	}
	return text, nil
}

// unpackGenesis returns at most one byte more than most.
func unpackGenesis(d *download, most int64) ([]byte, error) {
	plain, stop, err := decompress(bufio.NewReader(d))
	defer stop()
	defer d.cancel() // the decoder may be waiting for the network
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(plain, most+1))
	const magicAt = 257
	if err != nil || int64(len(text)) > most || len(text) < magicAt || text[0] == '{' || !bytes.HasPrefix(text[magicAt:], []byte("ustar")) {
		return text, err
	}
	var found []byte
	for files := tar.NewReader(bytes.NewReader(text)); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		// macOS adds a hidden file with the extended attributes.
		if name := path.Base(h.Name); h.Typeflag != tar.TypeReg || path.Ext(name) != ".json" || name[0] == '.' || found != nil && !strings.Contains(name, "genesis") {
			continue
		}
		if found, err = io.ReadAll(io.LimitReader(files, most+1)); err != nil {
			return nil, err
		}
	}
	if found == nil {
		return nil, errors.New("the archive contains no JSON file")
	}
	return found, nil
}

// forms are what is often found in place of a genesis, by how it begins.
var forms = []struct{ begins, is, do string }{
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
			Hint("verify which genesis is correct, then regenerate the manifest with %s", remedy.NewNode())
	}
	return nil
}
