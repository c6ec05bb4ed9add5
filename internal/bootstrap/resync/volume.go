// Package resync replaces the chain data on a node's volume, from an archive or for a state sync.
//
// Guarantees:
//   - The signing state is never moved, deleted or lowered, and none is taken from an archive.
//   - A request is carried out once, however often the process is killed.
//   - The previous data is removed only after the archive's checksums have matched.
//   - The chain binary never starts on a mix of old and new data, or on a partial state sync.
//
// The archive's chain is verified only for goleveldb, and before the previous data is deleted only
// if the volume has room for the archive's state database. The package does not check that the
// chain binary has stopped.
package resync

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/nodeapi"
)

// Names in the node's home.
const (
	journalFile = "resync.json"
	stagingDir  = "snapshot.part"
	chunksDir   = "statesync"
	oldDataDir  = "old-data"
)

// remembered is how many finished requests a volume knows.
const remembered = 32

// stage is how far a replacement has come once it has touched the previous data.
type stage string

const (
	clearing   stage = "clearing"   // the previous data is being removed
	installing stage = "installing" // the extracted archive is being moved into place
	cleared    stage = "cleared"    // the volume has no chain data
	syncing    stage = "syncing"    // the chain data is a partial state sync
)

// replacement is written before each stage, so that the next process can continue it.
type replacement struct {
	ID    string `json:"id,omitempty"`
	Stage stage  `json:"stage"`
	// KeepAs is the directory in oldDataDir that gets the previous data; empty to delete it.
	KeepAs string `json:"keepAs,omitempty"`
	// Staged is true when stagingDir holds a verified archive.
	Staged bool `json:"staged,omitempty"`
}

type journal struct {
	Current  *replacement   `json:"current,omitempty"`
	Finished []nodeapi.Sync `json:"finished,omitempty"`
}

// Volume is a node's home while the chain binary is stopped or restores a snapshot.
type Volume struct {
	home    string
	log     *slog.Logger
	journal journal
	// free returns the available bytes.
	free func(dir string) (int64, error)
}

// Open finishes what an interrupted process has left on a volume. It writes nothing to any other.
func Open(home string, log *slog.Logger) (*Volume, error) {
	v := &Volume{home: home, log: log, free: freeSpace}
	raw, err := os.ReadFile(v.path(journalFile))
	if err == nil {
		err = json.Unmarshal(raw, &v.journal)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w", v.path(journalFile), err)
	}
	if v.at(syncing) {
		if v.followed() {
			return v, v.Synced()
		}
		log.Warn("a state sync was interrupted: deleting its partial data")
		if err := v.removeData(""); err != nil {
			return nil, err
		}
		return v, v.advance(cleared)
	}
	if err := v.proceed(); err != nil {
		return nil, err
	}
	return v, os.RemoveAll(v.path(stagingDir))
}

func (v *Volume) path(name ...string) string {
	return filepath.Join(append([]string{v.home}, name...)...)
}

func (v *Volume) at(s stage) bool { return v.journal.Current != nil && v.journal.Current.Stage == s }

func (v *Volume) save() error {
	raw, err := json.Marshal(v.journal)
	if err == nil {
		err = os.MkdirAll(v.home, 0o700)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", v.path(journalFile), err)
	}
	return atomicfile.Write(v.path(journalFile), raw)
}

func (v *Volume) advance(to stage) error {
	if err := flush(v.home); err != nil {
		return err
	}
	v.journal.Current.Stage = to
	return v.save()
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// begin records a replacement and removes the previous data.
func (v *Volume) begin(r replacement) error {
	if _, err := v.protected(); err != nil {
		return err
	}
	r.Stage, v.journal.Current = clearing, &r
	// A full volume has room for the journal only after the deletion. Until then the request itself
	// makes the next process continue.
	if err := v.save(); err != nil && !(isFull(err) && r.KeepAs == "" && !r.Staged) {
		v.journal.Current = nil
		return err
	}
	return v.proceed()
}

// proceed carries out the stages that need nothing but the volume.
func (v *Volume) proceed() error {
	r := v.journal.Current
	if v.at(clearing) {
		if err := v.removePrevious(*r); err != nil {
			return err
		}
		next := cleared
		if r.Staged {
			next = installing
		}
		if err := v.advance(next); err != nil {
			return err
		}
	}
	if !v.at(installing) {
		return nil
	}
	if err := errors.Join(v.install(), flush(v.home)); err != nil {
		return err
	}
	return v.finish(nodeapi.Sync{ID: r.ID, Phase: nodeapi.Replaced, Detail: "restored from the archive" + r.kept()})
}

func (r replacement) kept() string {
	if r.KeepAs == "" {
		return ""
	}
	return "; the previous data is in " + oldDataDir + "/" + r.KeepAs + " on the volume"
}

// finish records and reports the end of a replacement.
func (v *Volume) finish(end nodeapi.Sync) error {
	v.journal.Current = nil
	if end.ID != "" {
		all := v.journal.Finished
		v.journal.Finished = slices.Concat(all[max(0, len(all)-remembered+1):], []nodeapi.Sync{end})
	}
	if err := v.save(); err != nil && !(end.Phase == nodeapi.Refused && isFull(err)) {
		return err
	}
	v.Report(end)
	return nil
}

// Report logs a report for the steps.
func (v *Volume) Report(s nodeapi.Sync) { v.log.Info(nodeapi.SyncMessage, "sync", s) }

// Result returns how a request has ended; false if it has not.
func (v *Volume) Result(id string) (nodeapi.Sync, bool) {
	i := slices.IndexFunc(v.journal.Finished, func(s nodeapi.Sync) bool { return s.ID == id })
	if i < 0 {
		return nodeapi.Sync{}, false
	}
	return v.journal.Finished[i], true
}

// Refuse ends a request that has failed. It returns an error if the volume holds partial data.
func (v *Volume) Refuse(id string, cause error) error {
	if v.at(clearing) || v.at(installing) {
		return cause
	}
	if err := os.RemoveAll(v.path(stagingDir)); err != nil {
		return errors.Join(cause, err)
	}
	lost := v.at(cleared) && v.journal.Current.ID == id && v.journal.Current.KeepAs == ""
	return v.finish(nodeapi.Sync{ID: id, Phase: nodeapi.Refused, Detail: cause.Error(), DataLost: lost})
}

// followed reports whether consensus has ever run on the chain data: only then does it begin its log.
func (v *Volume) followed() bool {
	_, err := os.Stat(v.path("data", "cs.wal"))
	return err == nil
}

// Empty reports whether the volume has no committed block.
func (v *Volume) Empty() bool {
	if v.followed() {
		return false
	}
	if databases, _ := fs.Glob(os.DirFS(v.home), "data/*.db"); len(databases) == 0 {
		return true
	}
	head, err := ReadHead(v.home)
	return err == nil && head.Height == 0
}

// BeginStateSync removes the previous data for a request, and marks what follows as partial until
// Synced. keepAs names the directory for the previous data; empty deletes it. It returns a directory
// for the snapshot's chunks.
func (v *Volume) BeginStateSync(id, keepAs string) (chunks string, err error) {
	if err := v.clear(id, keepAs); err != nil {
		return "", err
	}
	chunks = v.path(chunksDir)
	if err := errors.Join(os.RemoveAll(chunks), os.MkdirAll(chunks, 0o700)); err != nil {
		return "", fmt.Errorf("create the state sync directory: %w", err)
	}
	return chunks, v.advance(syncing)
}

// clear removes the previous data, unless this request has done so already.
func (v *Volume) clear(id, keepAs string) error {
	if v.at(cleared) && v.journal.Current.ID == id {
		return nil
	}
	return v.begin(replacement{ID: id, KeepAs: keepAs})
}

// KeepData records that the node starts without a state sync, so that its data counts as complete.
func (v *Volume) KeepData() error {
	if v.journal.Current == nil {
		return nil
	}
	v.journal.Current = nil
	return v.save()
}

// Synced records that the node has committed a block on top of its state sync.
func (v *Volume) Synced() error {
	if !v.at(syncing) {
		return nil
	}
	r := v.journal.Current
	return v.finish(nodeapi.Sync{ID: r.ID, Phase: nodeapi.Replaced, Detail: "restored by state sync" + r.kept()})
}
