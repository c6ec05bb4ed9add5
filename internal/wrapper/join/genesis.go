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
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// maxGenesisBytes is the size limit in bytes. The genesis of a public chain has up to a few hundred megabytes.
	maxGenesisBytes        = 512 << 20
	genesisDownloadTimeout = 10 * time.Minute
)

// DownloadGenesis downloads a chain's genesis.json, and unpacks it if it is compressed or in a tar archive.
// Errors are a fault.Config, or a fault.Transient if a retry may help.
func DownloadGenesis(ctx context.Context, address, chainID string) (text []byte, err error) {
	return downloadGenesis(ctx, address, chainID, maxGenesisBytes)
}

// downloadGenesis is DownloadGenesis with a size limit in bytes, which tests lower.
func downloadGenesis(ctx context.Context, address, chainID string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, genesisDownloadTimeout)
	defer cancel()
	d, err := openDownload(ctx, "genesis", address, defaultTimeouts)
	if err != nil {
		return nil, err
	}
	text, err := unpackGenesis(d, limit)
	d.close()
	switch {
	case int64(len(text)) > limit:
		return nil, fault.New(fault.Config, "the file at %s is larger than %d MiB, the limit for a genesis", d.safeURL, limit>>20).
			WithAdvice("check the URL")
	case d.err != nil && errors.Is(err, d.err):
		return nil, d.err
	case err != nil:
		return nil, fault.New(fault.Config, "unpack the genesis from %s: %w", d.safeURL, err).
			WithAdvice("use an intact JSON file or a tar archive with one, plain or compressed with gzip, zstd or lz4")
	}
	if err := validateGenesis(text, chainID); err != nil {
		return nil, fault.New(fault.Config, "the file at %s is not the genesis of %s: %w", d.safeURL, chainID, err)
	}
	return text, nil
}

// unpackGenesis decompresses a download, and extracts the JSON file if it is a tar archive. It reads at most
// limit+1 bytes, so that the caller can detect a file that is too large.
func unpackGenesis(d *download, limit int64) ([]byte, error) {
	plain, stop, err := decompress(bufio.NewReader(d))
	defer stop()
	defer d.cancel() // the decoder may be waiting for the network
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(plain, limit+1))
	if err != nil || int64(len(text)) > limit || !isTar(text) {
		return text, err
	}
	return genesisInArchive(text, limit)
}

// genesisInArchive returns the JSON file of a tar archive whose name marks it most clearly as the genesis.
func genesisInArchive(archive []byte, limit int64) (content []byte, _ error) {
	var best []string
	bestRank := 0
	for files := tar.NewReader(bytes.NewReader(archive)); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		switch rank := genesisRank(header); {
		case rank > bestRank:
			best, bestRank = []string{header.Name}, rank
			if content, err = io.ReadAll(io.LimitReader(files, limit+1)); err != nil {
				return nil, err
			}
		case rank == bestRank && rank > 0:
			best = append(best, header.Name)
		}
	}
	switch len(best) {
	case 0:
		return nil, errors.New("the archive contains no JSON file")
	case 1:
		return content, nil
	default:
		return nil, fmt.Errorf("the archive has several files that may be the genesis, such as %q and %q", best[0], best[1])
	}
}

// genesisRank rates a file of an archive by its name; 0 if the file cannot be a genesis.
func genesisRank(file *tar.Header) int {
	switch name := strings.ToLower(path.Base(file.Name)); {
	case file.Typeflag != tar.TypeReg, path.Ext(name) != ".json", name[0] == '.': // macOS adds a hidden file with each file's attributes
		return 0
	case name == "genesis.json":
		return 3
	case strings.Contains(name, "genesis"):
		return 2
	default:
		return 1
	}
}

// isTar reports whether content has the magic bytes of a tar header, and is not a JSON object.
func isTar(content []byte) bool {
	const magicOffset = 257
	return len(content) >= magicOffset && content[0] != '{' && bytes.HasPrefix(content[magicOffset:], []byte("ustar"))
}

// commonMistakes describes files that users often specify instead of a valid genesis, by their first bytes.
var commonMistakes = []struct{ prefix, problem, advice string }{
	{"<", "a web page", "specify the URL of the raw file; on GitHub, use the Raw button"},
	{"\ufeff", "saved with a byte order mark, which chain nodes cannot read", "use the unmodified file that the chain's maintainers published"},
	{"\xff\xfe", "saved as UTF-16, which chain nodes cannot read", "use the unmodified file that the chain's maintainers published"},
	{"\xfe\xff", "saved as UTF-16, which chain nodes cannot read", "use the unmodified file that the chain's maintainers published"},
}

// validateGenesis returns an error unless text is a genesis with the given chain ID.
func validateGenesis(text []byte, chainID string) error {
	for _, mistake := range commonMistakes {
		if bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte(mistake.prefix)) {
			return fault.New(fault.Config, "the file is %s", mistake.problem).WithAdvice("%s", mistake.advice)
		}
	}
	var doc struct {
		ChainID string `json:"chain_id"`
		RPC     string `json:"jsonrpc"`
	}
	switch err := json.Unmarshal(text, &doc); {
	case err != nil:
		return fault.New(fault.Config, "the file is not valid JSON (%w)", err).WithAdvice("check the URL")
	case doc.RPC != "":
		return fault.New(fault.Config, "the file is an RPC response that wraps the genesis").
			WithAdvice("specify the URL of the published genesis file, or extract and host the file yourself: curl URL | jq .result.genesis > genesis.json")
	case doc.ChainID == "":
		return fault.New(fault.Config, "the file has no chain_id").WithAdvice("check the URL")
	case doc.ChainID != chainID:
		return fault.New(fault.Config, "the file has chain ID %s", doc.ChainID).WithAdvice("check the URL and the chain ID")
	}
	return nil
}

// Digest is the SHA-256 of a genesis, in hex.
func Digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// CheckDigest returns an error unless the genesis has the expected SHA-256 digest.
func CheckDigest(text []byte, digest string) error {
	if actual := Digest(text); actual != digest {
		return fault.New(fault.Config, "the genesis has SHA-256 %.12s..., expected %.12s...: "+
			"the genesis has changed since this network's manifest was generated", actual, digest).
			WithAdvice("verify which genesis is correct, then regenerate the manifest with %s", remedy.NewNode())
	}
	return nil
}
