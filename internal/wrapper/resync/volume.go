// Package resync replaces the chain data on a node's volume, from an archive or for a state sync.
//
// Such a replacement is called a resync. A user requests it, or a node starts it because its data is too old.
//
// Guarantees:
//   - The signing state (priv_validator_state.json) is never moved, deleted, lowered, or taken from an archive.
//   - A request is carried out only once, no matter how often the process is killed.
//   - The previous data is moved aside, and kept until the caller has seen the new data work. It is
//     deleted earlier only if the request allows that, and the volume cannot hold both.
//   - Every report on a request states whether the previous data is deleted.
//   - The chain binary never starts on a mix of old and new data, or on a partial state sync.
//
// A journal on the volume records each stage, so that the next process can continue an interrupted resync.
//
// The package can verify that an archive belongs to the chain only if the archive's database backend is goleveldb. If
// the volume has no room for even the archive's state.db, the previous data may be deleted before that check. The
// package does not check that the chain binary has stopped.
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

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// workDirInData holds the bookkeeping files of a resync if the data directory is a separate mount, because a file cannot be
// renamed across mounts.
const workDirInData = "data/" + join.WorkDir

// The files and directories that a resync creates for its own use, here called bookkeeping files.
// They are in the node's home or in workDirInData.
const (
	journalFile = "resync.json"   // records the progress; see journal
	stagingDir  = "snapshot.part" // the extracted archive, until it is moved into place
	chunksDir   = "statesync"     // the chunks that a state sync downloads
	oldDataDir  = "old-data"      // backups of the previous chain data, one subdirectory for each resync
)

// maxFinishedRequests is how many finished requests the journal keeps.
const maxFinishedRequests = 32

// stage is the step that a resync has reached. The stages begin when the previous data is first moved or deleted, so
// the download of an archive is not a stage.
type stage string

const (
	stageClearing   stage = "clearing"   // the previous data is being removed
	stageInstalling stage = "installing" // the extracted archive is being moved into place
	stageCleared    stage = "cleared"    // the volume has no chain data
	stageSyncing    stage = "syncing"    // the chain data is a partial state sync
	stageVerifying  stage = "verifying"  // the new data is complete, and not proven to work
	stageDiscarding stage = "discarding" // the new data has failed, and is being deleted
	stageReverting  stage = "reverting"  // the previous data is being moved back
)

// replacement describes a resync in progress. It is saved before each stage, so that the next process can continue
// it. ID is empty if the node has started the resync without a request.
type replacement struct {
	ID    string `json:"id,omitempty"`
	Stage stage  `json:"stage"`
	// BackupName is the directory in oldDataDir to which the previous data is moved. If it is empty, that data is
	// deleted.
	BackupName string `json:"keepAs,omitempty"`
	// HasArchive is true when stagingDir holds a verified archive.
	HasArchive bool `json:"staged,omitempty"`
	// DeleteOnSuccess is true if the previous data is deleted once the new data works. If the replacement has an ID, all
	// other data in oldDataDir is deleted then too.
	DeleteOnSuccess bool `json:"temporary,omitempty"`
	// DeleteIfFull is true if the previous data may be deleted earlier, when the volume is full.
	DeleteIfFull bool `json:"expendable,omitempty"`
	// ExtraDirs are the archive's directories next to the data directory, such as wasm.
	ExtraDirs []string `json:"beside,omitempty"`
	// Failure is why the replacement is being rolled back.
	Failure string `json:"failure,omitempty"`
}

// canRollBack reports whether a failed resync can return to the previous data. That data must have been moved aside
// rather than deleted. The answer then depends on why the resync has started:
//   - A user has requested it: yes.
//   - The node has started it only to catch up faster (see isOptionalSync): yes.
//   - The node has started it because it cannot run on the previous data: no, because that data would fail again.
func (r *replacement) canRollBack() bool {
	if r == nil || r.BackupName == "" {
		return false
	}
	return r.ID != "" || r.isOptionalSync()
}

// isOptionalSync reports whether the node has started a state sync only to save time. Its previous data is usable, but
// is so far behind that a state sync is faster than a replay of the missing blocks. Such a resync has no ID, because no
// user has requested it. Among the resyncs without an ID, only this kind sets DeleteOnSuccess.
func (r *replacement) isOptionalSync() bool { return r != nil && r.ID == "" && r.DeleteOnSuccess }

// deletedPreviousData reports whether a request has deleted the previous data.
func (r *replacement) deletedPreviousData() bool { return r != nil && r.ID != "" && r.BackupName == "" }

// journal is the content of journalFile.
type journal struct {
	Current  *replacement           `json:"current,omitempty"`
	Finished []nodeapi.ResyncStatus `json:"finished,omitempty"`
	// LastAccepted is the last replacement that AcceptNewData has finished. It is cleared once rollBackRequest can no
	// longer roll it back.
	LastAccepted *replacement `json:"accepted,omitempty"`
	// ObsoleteBackups are the directories in oldDataDir that DeletePreviousData deletes.
	ObsoleteBackups []string `json:"obsolete,omitempty"`
}

// Volume replaces the chain data in a node's home directory. The chain binary must be stopped while data is moved.
type Volume struct {
	home    string
	log     *slog.Logger
	journal journal
	// workDir is the directory with the bookkeeping files, relative to home: empty or workDirInData.
	workDir string
	// freeBytes returns the free space on the file system of dir, and writeFile replaces a file. They are fields so that
	// tests can imitate a full volume.
	freeBytes func(dir string) (int64, error)
	writeFile func(path string, content []byte) error
}

// Open reads the volume's journal, and continues a replacement that was interrupted. It writes nothing to a volume
// without such a replacement.
func Open(home string, log *slog.Logger) (*Volume, error) {
	v := &Volume{home: home, log: log, freeBytes: freeSpace, writeFile: atomicfile.Write}
	if !v.isMount("data") {
		return v, v.resume()
	}
	// The data directory is a separate mount, so the bookkeeping files belong inside it.
	if inProgress, err := v.resumeInHome(); inProgress || err != nil {
		return v, err
	}
	v.workDir, v.journal = workDirInData, journal{Finished: v.journal.Finished}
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
	if v.isAtStage(stageSyncing) {
		if v.hasConsensusWAL() {
			return v.MarkSynced()
		}
		v.log.Warn("a state sync was interrupted: deleting its partial data")
		if err := v.removeData(""); err != nil {
			return err
		}
		return v.advanceStage(stageCleared)
	}
	err := v.runFileStages()
	if err != nil && v.isAtStage(stageClearing) {
		err = v.FailRequest(v.journal.Current.ID, err)
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(v.path(stagingDir))
}

// path returns the full path of a file in the node's home. The bookkeeping files of a resync are resolved in workDir.
func (v *Volume) path(name ...string) string {
	if slices.Contains([]string{journalFile, stagingDir, chunksDir, oldDataDir}, name[0]) {
		return filepath.Join(v.home, v.workDir, filepath.Join(name...))
	}
	return filepath.Join(v.home, filepath.Join(name...))
}

// dataFileSystemDir returns a directory on the file system that has the chain data.
// That is the data directory if it is a separate mount, and otherwise the node's home.
func (v *Volume) dataFileSystemDir() string { return v.path(filepath.Dir(v.workDir)) }

func (v *Volume) isAtStage(s stage) bool {
	return v.journal.Current != nil && v.journal.Current.Stage == s
}

func (v *Volume) saveJournal() error {
	raw, err := json.Marshal(v.journal)
	if err == nil {
		err = os.MkdirAll(v.path(v.workDir), 0o700)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", v.path(journalFile), err)
	}
	return v.writeFile(v.path(journalFile), raw)
}

func (v *Volume) advanceStage(to stage) error {
	if err := syncFileSystem(v.dataFileSystemDir()); err != nil {
		return err
	}
	v.journal.Current.Stage = to
	return v.saveJournal()
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// beginReplacement records a replacement and removes the previous data.
func (v *Volume) beginReplacement(r replacement) error {
	if _, err := v.protectedEntries(); err != nil {
		return err
	}
	if r.HasArchive {
		var err error
		if r.ExtraDirs, err = v.listStagedExtraDirs(); err != nil {
			return err
		}
	}
	if err := v.checkMounts(r); err != nil {
		return err
	}
	r.Stage = stageClearing
	v.journal.Current = &r
	v.journal.LastAccepted = nil
	// On a full volume the journal cannot be written until the previous data is deleted, so that error is ignored if
	// the data is about to be deleted. If the process is killed before the journal is written, the request is still
	// pending, so the next process continues it.
	freesSpace := r.BackupName == "" && !r.HasArchive
	if err := v.saveJournal(); err != nil && !(isDiskFull(err) && freesSpace) {
		v.journal.Current = nil
		return err
	}
	return v.runFileStages()
}

// runFileStages carries out the stages that only move or delete files, and need no download and no running node.
func (v *Volume) runFileStages() error {
	current := v.journal.Current
	if v.isAtStage(stageDiscarding) || v.isAtStage(stageReverting) {
		return v.restorePreviousData()
	}
	if v.isAtStage(stageClearing) {
		if err := v.removePreviousData(*current); err != nil {
			return err
		}
		next := stageCleared
		if current.HasArchive {
			next = stageInstalling
		}
		if err := v.advanceStage(next); err != nil {
			return err
		}
	}
	if v.isAtStage(stageVerifying) && !current.canRollBack() { // DeletePreviousDataIfFull was interrupted
		return v.markDataInstalled()
	}
	if !v.isAtStage(stageInstalling) {
		return nil
	}
	if err := errors.Join(v.installStagedData(), syncFileSystem(v.dataFileSystemDir())); err != nil {
		return err
	}
	return v.markDataInstalled()
}

// finishReplacement records and reports the end of a replacement.
func (v *Volume) finishReplacement(result nodeapi.ResyncStatus) error {
	v.journal.Current = nil
	if result.ID != "" {
		all := v.journal.Finished
		v.journal.Finished = slices.Concat(all[max(0, len(all)-maxFinishedRequests+1):], []nodeapi.ResyncStatus{result})
	}
	if err := v.saveJournal(); err != nil && !(result.Phase == nodeapi.ResyncFailed && isDiskFull(err)) {
		return err
	}
	v.LogStatus(result)
	return nil
}

// LogStatus writes a resync's status to the log, where the Rollcall operation that has made the request reads it.
func (v *Volume) LogStatus(status nodeapi.ResyncStatus) {
	if current := v.journal.Current; current != nil && current.ID == status.ID {
		status.DataLost, status.CanRollBack = current.deletedPreviousData(), current.canRollBack()
	}
	v.log.Info(nodeapi.ResyncStatusMessage, "sync", status)
}

// LogLastResult repeats the result of the last request, if there was one.
func (v *Volume) LogLastResult() {
	if all := v.journal.Finished; len(all) > 0 {
		v.LogStatus(all[len(all)-1])
	}
}

// Result returns the final status of a request. The second result is false if the request has not finished.
func (v *Volume) Result(requestID string) (nodeapi.ResyncStatus, bool) {
	i := slices.IndexFunc(v.journal.Finished, func(s nodeapi.ResyncStatus) bool { return s.ID == requestID })
	if i < 0 {
		return nodeapi.ResyncStatus{}, false
	}
	return v.journal.Finished[i], true
}

// FailRequest records that a request has failed, and rolls back to the previous data if that was kept. Normally it then
// returns nil. It returns cause if the volume is left with partly moved data, on which the node must not start.
func (v *Volume) FailRequest(requestID string, cause error) error {
	if v.isAtStage(stageClearing) && v.CanRollBack() {
		return v.rollBackClearing(cause)
	}
	replacing := v.isAtStage(stageClearing) || v.isAtStage(stageInstalling)
	rollingBack := v.isAtStage(stageDiscarding) || v.isAtStage(stageReverting)
	if replacing || rollingBack {
		return cause
	}
	if err := os.RemoveAll(v.path(stagingDir)); err != nil {
		return errors.Join(cause, err)
	}
	current := v.journal.Current
	// The replacement in progress is rolled back even if it belongs to another request. This is the last chance,
	// because the call of finishReplacement below removes it from the journal.
	if current.canRollBack() {
		if err := v.rollBack(cause); err != nil || current.ID == requestID {
			return err
		}
	}
	dataLost := current.deletedPreviousData() && current.ID == requestID
	return v.finishReplacement(nodeapi.ResyncStatus{ID: requestID, Phase: nodeapi.ResyncFailed, Detail: cause.Error(), DataLost: dataLost})
}

// hasConsensusWAL reports whether consensus has ever run on the chain data. CometBFT creates its WAL only then.
func (v *Volume) hasConsensusWAL() bool {
	_, err := os.Stat(v.path("data", "cs.wal"))
	return err == nil
}

// IsEmpty reports whether the volume has no committed block.
func (v *Volume) IsEmpty() bool {
	if v.hasConsensusWAL() {
		return false
	}
	if databases, _ := fs.Glob(os.DirFS(v.home), "data/*.db"); len(databases) == 0 {
		return true
	}
	head, err := ReadHead(v.home)
	return err == nil && head.Height == 0
}

// BeginStateSync moves the previous data aside, and marks the new data as partial until MarkSynced is called. It
// returns a directory for the snapshot's chunks. backupName is used only if the node syncs without a request
// (request.ID is empty). The previous data is then moved to that subdirectory of oldDataDir, or deleted if backupName
// is empty.
func (v *Volume) BeginStateSync(request nodeapi.ResyncRequest, backupName string) (chunkDir string, err error) {
	if err := v.clearForStateSync(request, backupName); err != nil {
		return "", err
	}
	return v.startSyncing()
}

// BeginOptionalStateSync is like BeginStateSync, for a node that could also catch up from its current data. height is
// that data's last block, or 0 if there is no data. The current data is moved aside, and is deleted once the new data
// works. Until then, FailRequest restores it.
func (v *Volume) BeginOptionalStateSync(height int64) (chunkDir string, err error) {
	free, err := v.freeBytes(v.dataFileSystemDir())
	if err != nil {
		return "", err
	}
	if estimatedSize := v.diskUsage(join.AppDB); free < estimatedSize+reservedBytes {
		return "", spaceError(estimatedSize, free)
	}
	if err := v.beginReplacement(replacement{BackupName: fmt.Sprint("outdated-", height), DeleteOnSuccess: true}); err != nil {
		return "", err
	}
	return v.startSyncing()
}

func spaceError(needed, free int64) error {
	return fmt.Errorf("the new data needs up to %s, and %s is free beside the previous data", join.FormatSize(needed), join.FormatSize(free))
}

// startSyncing marks a cleared volume's data as partial, and returns an empty directory for the chunks.
func (v *Volume) startSyncing() (chunkDir string, err error) {
	chunkDir = v.path(chunksDir)
	if err := errors.Join(os.RemoveAll(chunkDir), os.MkdirAll(chunkDir, 0o700)); err != nil {
		return "", fmt.Errorf("create the state sync directory: %w", err)
	}
	return chunkDir, v.advanceStage(stageSyncing)
}

// clearForStateSync removes the previous data, unless this request has done so already.
func (v *Volume) clearForStateSync(request nodeapi.ResyncRequest, backupName string) error {
	if v.isAtStage(stageCleared) && v.journal.Current.ID == request.ID {
		return nil
	}
	if request.ID == "" {
		return v.beginReplacement(replacement{BackupName: backupName})
	}
	free, err := v.freeBytes(v.dataFileSystemDir())
	if err != nil {
		return err
	}
	// A snapshot's size is unknown in advance. The application's database is an upper estimate.
	switch estimatedSize := v.diskUsage(join.AppDB); {
	case request.DeleteFirst && !request.KeepOldData && free < estimatedSize+reservedBytes:
		v.log.Warn("the new data may not fit beside the previous data: deleting the previous data",
			"free", join.FormatSize(free), "estimate", join.FormatSize(estimatedSize))
		return v.beginReplacement(replacement{ID: request.ID})
	case free < reservedBytes:
		return noRoomError(request, spaceError(estimatedSize, free))
	}
	return v.beginReplacement(replacementKeepingData(request))
}

// KeepCurrentData records that the node starts without a state sync, so that the next start does not take its data for a
// partial state sync and delete it.
func (v *Volume) KeepCurrentData() error {
	if v.journal.Current == nil {
		return nil
	}
	v.journal.Current = nil
	return v.saveJournal()
}

// MarkSynced records that the state sync is complete, because the node has stored a block on top of the snapshot.
func (v *Volume) MarkSynced() error {
	if !v.isAtStage(stageSyncing) {
		return nil
	}
	return v.markDataInstalled()
}
