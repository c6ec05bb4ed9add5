package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// The code of contracts is in files outside the store, which a snapshot has only if the application registers a
// snapshotter for them. A node without such a file diverges when the contract is called. So a node that uses state sync
// copies the files from a sibling. Each file is named after its hash, and never changes once it is complete.

const (
	// codePath is the HTTP path of the list of code files. Each file is served below it.
	codePath = "/code/"
	// maxCodeBytes limits a code file, and the list. Chains accept contracts of a few MiB.
	maxCodeBytes = 64 << 20
)

// codePatterns match the code of CosmWasm and of IBC light clients at their usual depths, and BandChain's scripts.
var codePatterns = []string{"*/state/wasm/*", "*/*/state/wasm/*", "data/*/*/state/wasm/*", "files/*"}

// isCodeFile reports whether a path in a node's home is that of a code file.
func isCodeFile(name string) bool {
	topDir, _, _ := strings.Cut(name, "/")
	matches := slices.ContainsFunc(codePatterns, func(pattern string) bool {
		matched, _ := path.Match(pattern, name) // the patterns are valid
		return matched
	})
	return matches && fs.ValidPath(name) && (topDir == "data" || join.IsExtraChainDir(topDir))
}

// listCodeFiles returns the size of each code file, by its path in home.
func listCodeFiles(home string) map[string]int64 {
	sizes := map[string]int64{}
	for _, pattern := range codePatterns {
		names, _ := fs.Glob(os.DirFS(home), pattern)
		for _, name := range names {
			if info, err := os.Lstat(filepath.Join(home, name)); err == nil && info.Mode().IsRegular() && isCodeFile(name) {
				sizes[name] = info.Size()
			}
		}
	}
	return sizes
}

func serveCodeFiles(home string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch name := strings.TrimPrefix(r.URL.Path, codePath); {
		case name == "":
			_ = json.NewEncoder(w).Encode(listCodeFiles(home)) // after a failed write, the other node repeats its request
		case isCodeFile(name):
			http.ServeFileFS(w, r, os.DirFS(home), name)
		default:
			http.NotFound(w, r)
		}
	}
}

// copyCodeFiles copies the code files that home lacks from the first of the hosts that serves them all.
func copyCodeFiles(ctx context.Context, home string, hosts []string) error {
	var failures error
	for _, host := range hosts {
		err := copyCodeFilesFrom(ctx, home, "http://"+hostPort(host, ReadyPort)+codePath)
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, err)
	}
	if failures == nil {
		return nil
	}
	return fault.New(fault.Transient, "copy the code of contracts from a sibling: %w", failures).
		WithAdvice("if the other nodes run an earlier rollcall-node, run: %s", remedy.Roll())
}

func copyCodeFilesFrom(ctx context.Context, home, url string) error {
	list, err := download(ctx, url)
	if err != nil {
		return err
	}
	var offered map[string]int64
	if err := json.Unmarshal(list, &offered); err != nil {
		return fmt.Errorf("read %s: %w", url, err)
	}
	own := listCodeFiles(home)
	for name, size := range offered {
		if !isCodeFile(name) || own[name] >= size { // a smaller file was copied while the sibling wrote it
			continue
		}
		code, err := download(ctx, url+name)
		if err != nil {
			return err
		}
		target := filepath.Join(home, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), atomicfile.Write(target, code)); err != nil {
			return err
		}
	}
	return nil
}

// download returns the body of a sibling's response.
func download(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := siblingClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("get %s: HTTP status %s", url, response.Status)
	}
	return io.ReadAll(http.MaxBytesReader(nil, response.Body, maxCodeBytes))
}
