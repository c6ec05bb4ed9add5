package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
)

// snapshotInterval is the default number of blocks between two state sync snapshots. After an
// upgrade a new node waits at most that long.
const snapshotInterval = 100

const offerPath = "/snapshots"

// offer is what a node reports to siblings that need its state. CometBFT's RPC reports none of it.
type offer struct {
	Interval int64   `json:"interval"`
	Heights  []int64 `json:"heights"`
	// Bytes is the size of the largest of these snapshots.
	Bytes int64 `json:"bytes,omitempty"`
	// HaltedAt is the last planned halt-height that this node has reached. The chain itself has no
	// record of such an upgrade.
	HaltedAt int64 `json:"haltedAt,omitempty"`
}

// snapshotDefaults are the settings of app.toml with which a node offers snapshots to its siblings.
// Users can override them. A node that has joined a live network keeps its binary's defaults.
func (c Config) snapshotDefaults(defaults, user map[string]any) map[string]any {
	pruning, chosen := user["pruning"]
	if !chosen {
		pruning = defaults["pruning"]
	}
	// The Cosmos SDK refuses to start with snapshots and this pruning, which a flag or a variable may set, too.
	elsewhere := strings.ToLower(strings.Join(slices.Concat(c.Start, os.Environ()), "="))
	if _, supported := defaults["state-sync"]; !supported || c.Join.ChainID != "" || pruning == "everything" || strings.Contains(elsewhere, "pruning=everything") {
		return nil
	}
	return map[string]any{"state-sync": map[string]any{"snapshot-interval": int64(snapshotInterval)}}
}

// configuredInterval returns the snapshot interval in the app.toml that the chain binary gets.
func (c Config) configuredInterval() int64 {
	all, _ := readSettings(filepath.Join(c.Home, "config", "app.toml"), "app.toml") // a binary without the file offers none
	section, _ := all["state-sync"].(map[string]any)
	interval, _ := strconv.ParseInt(fmt.Sprint(section["snapshot-interval"]), 10, 64)
	return max(0, interval)
}

func haltFile(home string) string { return filepath.Join(home, "halted_at") }

func recordHalt(home string, height int64) error {
	return atomicfile.Write(haltFile(home), strconv.AppendInt(nil, height, 10))
}

func serveOffer(home string, interval int64) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		o := offer{Interval: interval}
		raw, _ := os.ReadFile(haltFile(home))
		o.HaltedAt, _ = strconv.ParseInt(string(raw), 10, 64)
		// The Cosmos SDK keeps a snapshot's chunks in HEIGHT/FORMAT/INDEX.
		dir := filepath.Join(home, "data", "snapshots")
		chunks, _ := fs.Glob(os.DirFS(dir), "*/*/0")
		for _, chunk := range chunks {
			name, _, _ := strings.Cut(chunk, "/")
			if height, err := strconv.ParseInt(name, 10, 64); err == nil {
				o.Heights = append(o.Heights, height)
				o.Bytes = max(o.Bytes, sizeOfFiles(filepath.Join(dir, filepath.Dir(chunk))))
			}
		}
		slices.Sort(o.Heights)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(o) // the sibling asks again
	}
}

// sizeOfFiles returns the bytes in a directory, which the chain binary may be deleting.
func sizeOfFiles(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// siblingClient bypasses any proxy, as the peers' P2P connections do.
var siblingClient = &http.Client{Timeout: askTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

// askOffer returns nil if a sibling does not answer, and an empty offer if its rollcall-node is too
// old to make one.
func askOffer(ctx context.Context, host string) *offer {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, strconv.Itoa(ReadyPort))+offerPath, http.NoBody)
	if err != nil {
		return nil
	}
	answer, err := siblingClient.Do(request)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	var o offer
	if answer.StatusCode != http.StatusNotFound && json.NewDecoder(io.LimitReader(answer.Body, 1<<20)).Decode(&o) != nil {
		return nil
	}
	return &o
}
