// Package resync replaces the chain data on a node's volume, from an archive or for a state sync.
//
// Guarantees:
//   - The signing state is never moved, deleted or lowered, and none is taken from an archive.
//   - A request is carried out once, however often the process is killed.
//   - The previous data is moved aside, and kept until the caller has seen the new data work. It is
//     deleted earlier only if the request allows that, and the volume cannot hold both.
//   - Every report on a request states whether the previous data is deleted.
//   - The chain binary never starts on a mix of old and new data, or on a partial state sync.
//
// A journal on the volume records each stage, so that the next process can continue an interrupted resync.
//
// The package verifies that an archive belongs to the chain only if its backend is goleveldb. That check precedes
// any deletion only if the volume has room for the archive's state database. The package does not check that the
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
	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// innerDir holds the working files of a resync if the data directory is a separate mount, because a file cannot be
// renamed across mounts.
const innerDir = "data/" + join.WorkDir

// The working files of a resync. They are in the node's home or in innerDir.
const (
	journalFile = "resync.json"
	stagingDir  = "snapshot.part"
	chunksDir   = "statesync"
	oldDataDir  = "old-data"
)

// maxFinished is how many finished requests the journal keeps.
const maxFinished = 32

// stage is the progress of a replacement, from the first change to the previous data.
type stage string

const (
	clearing   stage = "clearing"   // the previous data is being removed
	installing stage = "installing" // the extracted archive is being moved into place
	cleared    stage = "cleared"    // the volume has no chain data
	syncing    stage = "syncing"    // the chain data is a partial state sync
	verifying  stage = "verifying"  // the new data is complete, and not proven to work
	discarding stage = "discarding" // the new data has failed, and is being deleted
	reverting  stage = "reverting"  // the previous data is being moved back
)

// replacement describes a resync in progress. It is saved before each stage, so that the next process can continue
// it. ID is empty if the node has started the resync without a request.
type replacement struct {
	ID    string `json:"id,omitempty"`
	Stage stage  `json:"stage"`
	// KeepAs is the directory in oldDataDir that gets the previous data; empty to delete it.
	KeepAs string `json:"keepAs,omitempty"`
	// Staged is true when stagingDir holds a verified archive.
	Staged bool `json:"staged,omitempty"`
	// Temporary is true if the previous data is deleted once the new data works. If the replacement has an ID, all
	// other data in oldDataDir is deleted then too.
	Temporary bool `json:"temporary,omitempty"`
	// Expendable is true if the previous data may be deleted earlier, when the volume is full.
	Expendable bool `json:"expendable,omitempty"`
	// Beside are the archive's directories outside of the data directory.
	Beside []string `json:"beside,omitempty"`
	// Failure is why the replacement is being rolled back.
	Failure string `json:"failure,omitempty"`
}

// revertible reports whether the previous data is kept, and is worth a rollback. That is true for a request and for
// an optional state sync. In any other case the node has moved the data aside because it had already failed.
func (r *replacement) revertible() bool {
	if r == nil || r.KeepAs == "" {
		return false
	}
	return r.ID != "" || r.optional()
}

// optional reports whether the node has moved working data aside without a request, because a state sync is faster
// than a replay of the missing blocks.
func (r *replacement) optional() bool { return r != nil && r.ID == "" && r.Temporary }

// lost reports whether a request has deleted the previous data.
func (r *replacement) lost() bool { return r != nil && r.ID != "" && r.KeepAs == "" }

// journal is the content of journalFile.
type journal struct {
	Current  *replacement   `json:"current,omitempty"`
	Finished []nodeapi.Sync `json:"finished,omitempty"`
	// Accepted is the last accepted replacement, for as long as undo can roll it back.
	Accepted *replacement `json:"accepted,omitempty"`
	// Obsolete are the directories in oldDataDir that Discard deletes.
	Obsolete []string `json:"obsolete,omitempty"`
}

// Volume is a node's home while the chain binary is stopped or restores a snapshot.
type Volume struct {
	home    string
	log     *slog.Logger
	journal journal
	// workDir is the directory with the working files, relative to home: empty or innerDir.
	workDir string
	// free returns the available bytes.
	free func(dir string) (int64, error)
}

// Open reads the volume's journal, and continues a replacement that was interrupted. It writes nothing to a volume
// without such a replacement.
func Open(home string, log *slog.Logger) (*Volume, error) {
	v := &Volume{home: home, log: log, free: freeSpace}
	if !v.isMount("data") {
		return v, v.resume()
	}
	// An earlier version kept its journal in the home directory, whatever the mounts.
	if _, err := os.Stat(v.path(journalFile)); err == nil {
		if err := v.resume(); err != nil || v.journal.Current != nil {
			return v, err
		}
	}
	v.workDir, v.journal = innerDir, journal{Finished: v.journal.Finished}
	return v, v.resume()
}

func readJournal(path string) (j journal, err error) {
	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, &j)
	}
	return j, err
}

// resume reads the journal, and continues its replacement.
func (v *Volume) resume() error {
	if j, err := readJournal(v.path(journalFile)); err == nil {
		v.journal = j
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", v.path(journalFile), err)
	}
	if v.at(syncing) {
		if v.hasConsensusWAL() {
			return v.Synced()
		}
		v.log.Warn("a state sync was interrupted: deleting its partial data")
		if err := v.removeData(""); err != nil {
			return err
		}
		return v.advance(cleared)
	}
	err := v.proceed()
	if err != nil && v.at(clearing) {
		err = v.Refuse(v.journal.Current.ID, err)
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(v.path(stagingDir))
}

// path returns the full path of a file in the node's home. The working files of a resync are resolved in workDir.
func (v *Volume) path(name ...string) string {
	if slices.Contains([]string{journalFile, stagingDir, chunksDir, oldDataDir}, name[0]) {
		return filepath.Join(v.home, v.workDir, filepath.Join(name...))
	}
	return filepath.Join(v.home, filepath.Join(name...))
}

// root returns a directory on the file system that has the chain data.
func (v *Volume) root() string { return v.path(filepath.Dir(v.workDir)) }

func (v *Volume) at(s stage) bool { return v.journal.Current != nil && v.journal.Current.Stage == s }

func (v *Volume) save() error {
	raw, err := json.Marshal(v.journal)
	if err == nil {
		err = os.MkdirAll(v.path(v.workDir), 0o700)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", v.path(journalFile), err)
	}
	return atomicfile.Write(v.path(journalFile), raw)
}

func (v *Volume) advance(to stage) error {
	if err := flush(v.root()); err != nil {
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
	if r.Staged {
		var err error
		if r.Beside, err = v.stagedBesideData(); err != nil {
			return err
		}
	}
	if err := v.checkMounts(r); err != nil {
		return err
	}
	r.Stage = clearing
	v.journal.Current = &r
	v.journal.Accepted = nil
	// On a full volume, the journal can be written only after the deletion. If the process is killed before then,
	// the request is still pending, so the next process continues it.
	freesSpace := r.KeepAs == "" && !r.Staged
	if err := v.save(); err != nil && !(isFull(err) && freesSpace) {
		v.journal.Current = nil
		return err
	}
	return v.proceed()
}

// proceed carries out the stages that only move or delete files, and need no download and no running node.
func (v *Volume) proceed() error {
	r := v.journal.Current
	if v.at(discarding) || v.at(reverting) {
		return v.moveBack()
	}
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
	if v.at(verifying) && !r.revertible() { // MakeRoom was interrupted
		return v.complete()
	}
	if !v.at(installing) {
		return nil
	}
	if err := errors.Join(v.install(), flush(v.root())); err != nil {
		return err
	}
	return v.complete()
}

// finish records and reports the end of a replacement.
func (v *Volume) finish(result nodeapi.Sync) error {
	v.journal.Current = nil
	if result.ID != "" {
		all := v.journal.Finished
		v.journal.Finished = slices.Concat(all[max(0, len(all)-maxFinished+1):], []nodeapi.Sync{result})
	}
	if err := v.save(); err != nil && !(result.Phase == nodeapi.Refused && isFull(err)) {
		return err
	}
	v.Report(result)
	return nil
}

// Report writes a resync's status to the log, where Rollcall's steps read it.
func (v *Volume) Report(s nodeapi.Sync) {
	if r := v.journal.Current; r != nil && r.ID == s.ID {
		s.DataLost, s.Revertible = r.lost(), r.revertible()
	}
	v.log.Info(nodeapi.SyncMessage, "sync", s)
}

// ReportLast repeats the result of the last request, if there was one.
func (v *Volume) ReportLast() {
	if all := v.journal.Finished; len(all) > 0 {
		v.Report(all[len(all)-1])
	}
}

// Result returns how a request has ended; false if it has not.
func (v *Volume) Result(id string) (nodeapi.Sync, bool) {
	i := slices.IndexFunc(v.journal.Finished, func(s nodeapi.Sync) bool { return s.ID == id })
	if i < 0 {
		return nodeapi.Sync{}, false
	}
	return v.journal.Finished[i], true
}

// Refuse records that a request has failed, and rolls back to the previous data if that was kept. It returns an
// error if the volume holds partial data.
func (v *Volume) Refuse(id string, cause error) error {
	if v.at(clearing) && v.Revertible() {
		return v.undoClearing(cause)
	}
	replacing := v.at(clearing) || v.at(installing)
	rollingBack := v.at(discarding) || v.at(reverting)
	if replacing || rollingBack {
		return cause
	}
	if err := os.RemoveAll(v.path(stagingDir)); err != nil {
		return errors.Join(cause, err)
	}
	r := v.journal.Current
	if r.revertible() { // also if it belongs to another request, because no rollback is possible afterwards
		if err := v.revert(cause); err != nil || r.ID == id {
			return err
		}
	}
	lost := r.lost() && r.ID == id
	return v.finish(nodeapi.Sync{ID: id, Phase: nodeapi.Refused, Detail: cause.Error(), DataLost: lost})
}

// hasConsensusWAL reports whether consensus has ever run on the chain data. CometBFT creates its WAL only then.
func (v *Volume) hasConsensusWAL() bool {
	_, err := os.Stat(v.path("data", "cs.wal"))
	return err == nil
}

// Empty reports whether the volume has no committed block.
func (v *Volume) Empty() bool {
	if v.hasConsensusWAL() {
		return false
	}
	if databases, _ := fs.Glob(os.DirFS(v.home), "data/*.db"); len(databases) == 0 {
		return true
	}
	head, err := ReadHead(v.home)
	return err == nil && head.Height == 0
}

// BeginStateSync moves the previous data aside, and marks the new data as partial until Synced is called. If r is
// empty, keepAs names the directory for the previous data, and an empty keepAs deletes that data. It returns a
// directory for the snapshot's chunks.
func (v *Volume) BeginStateSync(r nodeapi.Resync, keepAs string) (chunks string, err error) {
	if err := v.clear(r, keepAs); err != nil {
		return "", err
	}
	return v.startSyncing()
}

// BeginOptionalStateSync is like BeginStateSync, for a node that could also catch up from its current data. height
// is that data's last block, or 0 if there is no data. The data is deleted once the new data works. Until then,
// Refuse rolls back to it.
func (v *Volume) BeginOptionalStateSync(height int64) (chunks string, err error) {
	free, err := v.free(v.root())
	if err != nil {
		return "", err
	}
	if estimate := v.size(join.AppDB); free < estimate+reservedBytes {
		return "", spaceError(estimate, free)
	}
	if err := v.begin(replacement{KeepAs: fmt.Sprint("outdated-", height), Temporary: true}); err != nil {
		return "", err
	}
	return v.startSyncing()
}

func spaceError(needed, free int64) error {
	return fmt.Errorf("the new data needs up to %s, and %s is free beside the previous data", join.Size(needed), join.Size(free))
}

// startSyncing marks a cleared volume's data as partial, and returns an empty directory for the chunks.
func (v *Volume) startSyncing() (chunks string, err error) {
	chunks = v.path(chunksDir)
	if err := errors.Join(os.RemoveAll(chunks), os.MkdirAll(chunks, 0o700)); err != nil {
		return "", fmt.Errorf("create the state sync directory: %w", err)
	}
	return chunks, v.advance(syncing)
}

// clear removes the previous data, unless this request has done so already.
func (v *Volume) clear(r nodeapi.Resync, keepAs string) error {
	if v.at(cleared) && v.journal.Current.ID == r.ID {
		return nil
	}
	if r.ID == "" {
		return v.begin(replacement{KeepAs: keepAs})
	}
	free, err := v.free(v.root())
	if err != nil {
		return err
	}
	// A snapshot's size is unknown in advance. The application's database is an upper estimate.
	switch estimate := v.size(join.AppDB); {
	case r.DeleteFirst && !r.KeepOld && free < estimate+reservedBytes:
		v.log.Warn("the new data may not fit beside the previous data: deleting the previous data",
			"free", join.Size(free), "estimate", join.Size(estimate))
		return v.begin(replacement{ID: r.ID})
	case free < reservedBytes:
		return noRoom(r, spaceError(estimate, free))
	}
	return v.begin(setAside(r))
}

// KeepData records that the node starts without a state sync, so that its data counts as complete.
func (v *Volume) KeepData() error {
	if v.journal.Current == nil {
		return nil
	}
	v.journal.Current = nil
	return v.save()
}

// Synced records that the node has stored a block on top of its state sync.
func (v *Volume) Synced() error {
	if !v.at(syncing) {
		return nil
	}
	return v.complete()
}
