package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// This file makes a node take state sync snapshots, and exchanges the list of those snapshots with the other nodes of
// the same ValidatorNetwork. A new node uses the lists to choose a snapshot before it starts its state sync.

// defaultSnapshotInterval is the default number of blocks between two state sync snapshots. A new node cannot use a snapshot
// from before an upgrade, so it may have to wait this many blocks after an upgrade.
const defaultSnapshotInterval = 100

// snapshotOfferPath is the HTTP path at which a node serves its snapshotOffer.
const snapshotOfferPath = "/snapshots"

// snapshotOffer lists a node's state sync snapshots. CometBFT's RPC does not report snapshots, so rollcall-node, the
// wrapper of the chain binary, serves this list to the siblings. Siblings are the other nodes of the same
// ValidatorNetwork.
type snapshotOffer struct {
	// Interval is the number of blocks between two snapshots, or 0 if the node takes none.
	Interval int64   `json:"interval"`
	Heights  []int64 `json:"heights"`
	// Bytes is the size of the largest of these snapshots.
	Bytes int64 `json:"bytes,omitempty"`
	// HaltedAt is the last planned halt-height that this node has reached. It tells the siblings of an upgrade that was
	// done with halt-height, of which the chain itself has no record.
	HaltedAt int64 `json:"haltedAt,omitempty"`
}

// snapshotDefaults returns the settings of app.toml that make a node take state sync snapshots. Users can override
// them. The result is nil for a node that has joined an existing chain, which keeps the defaults of its binary.
// defaults and userSettings are the binary's and the user's app.toml.
func (c Config) snapshotDefaults(defaults, userSettings map[string]any) map[string]any {
	pruning, userSetsPruning := userSettings["pruning"]
	if !userSetsPruning {
		pruning = defaults["pruning"]
	}
	// The Cosmos SDK refuses to start with snapshots and pruning "everything". A flag or an environment variable
	// can select that pruning too.
	overrides := strings.ToLower(strings.Join(slices.Concat(c.StartArgs, os.Environ()), "="))
	prunesEverything := pruning == "everything" || strings.Contains(overrides, "pruning=everything")
	_, supported := defaults["state-sync"]
	if !supported || c.Join.ChainID != "" || prunesEverything {
		return nil
	}
	return map[string]any{"state-sync": map[string]any{"snapshot-interval": int64(defaultSnapshotInterval)}}
}

// configuredSnapshotInterval returns the snapshot interval in the app.toml that the chain binary gets.
func (c Config) configuredSnapshotInterval() int64 {
	settings, _ := readSettings(filepath.Join(c.Home, "config", "app.toml"), "app.toml") // a node without app.toml takes no snapshots
	section, _ := settings["state-sync"].(map[string]any)
	interval, _ := strconv.ParseInt(fmt.Sprint(section["snapshot-interval"]), 10, 64)
	return max(0, interval)
}

// haltFile returns the path of the file that stores snapshotOffer.HaltedAt.
func haltFile(home string) string { return filepath.Join(home, "halted_at") }

func recordHalt(home string, height int64) error {
	return atomicfile.Write(haltFile(home), strconv.AppendInt(nil, height, 10))
}

func serveSnapshotOffer(home string, interval int64) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		offer := snapshotOffer{Interval: interval}
		raw, _ := os.ReadFile(haltFile(home))
		offer.HaltedAt, _ = strconv.ParseInt(string(raw), 10, 64)
		// The Cosmos SDK keeps a snapshot's chunks in HEIGHT/FORMAT/INDEX.
		dir := filepath.Join(home, "data", "snapshots")
		chunks, _ := fs.Glob(os.DirFS(dir), "*/*/0")
		for _, chunk := range chunks {
			name, _, _ := strings.Cut(chunk, "/")
			if height, err := strconv.ParseInt(name, 10, 64); err == nil {
				offer.Heights = append(offer.Heights, height)
				offer.Bytes = max(offer.Bytes, sizeOfFiles(filepath.Join(dir, filepath.Dir(chunk))))
			}
		}
		slices.Sort(offer.Heights)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(offer) // after a failed write, the other node repeats its request
	}
}

// sizeOfFiles returns the total size of the files in a directory. It ignores errors, because the chain binary may
// be deleting the directory.
func sizeOfFiles(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// siblingClient ignores the HTTP proxy of the environment. It connects to a sibling directly, as the P2P connections
// do.
var siblingClient = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

// fetchSnapshotOffer requests a sibling's snapshots. It returns nil if the sibling does not respond, and an empty offer if
// the sibling's rollcall-node is too old to list snapshots.
func fetchSnapshotOffer(ctx context.Context, host string) *snapshotOffer {
	url := "http://" + hostPort(host, ReadyPort) + snapshotOfferPath
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil
	}
	response, err := siblingClient.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	var offer snapshotOffer
	if response.StatusCode != http.StatusNotFound && json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&offer) != nil {
		return nil
	}
	return &offer
}
