package resync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// A resync moves the previous chain data to oldDataDir. This file deletes that data once the new data works, or
// rolls back to it if the new data fails.

var (
	errWithdrawn = errors.New("the request was withdrawn before the new data worked")
	errAbandoned = errors.New("the state sync did not complete, so the node continues from its previous data")
)

// replacementKeepingData describes a resync that carries out request, and moves the previous data to oldDataDir instead
// of deleting it.
func replacementKeepingData(request nodeapi.ResyncRequest) replacement {
	return replacement{
		ID:              request.ID,
		BackupName:      request.ID,
		DeleteOnSuccess: request.ID != "" && !request.KeepOldData,
		DeleteIfFull:    request.DeleteFirst && !request.KeepOldData,
	}
}

// markDataInstalled records that the new data is in place. If a rollback is possible, the data must still be verified.
// Otherwise the replacement is finished.
func (v *Volume) markDataInstalled() error {
	if current := v.journal.Current; !current.canRollBack() {
		return v.finishReplacement(current.successReport(v.workDir))
	}
	return v.advanceStage(stageVerifying)
}

// successReport returns the final report of a successful replacement.
func (r *replacement) successReport(workDir string) nodeapi.ResyncStatus {
	result := nodeapi.ResyncStatus{ID: r.ID, Phase: nodeapi.Replaced, Detail: "restored by state sync", DataLost: r.deletedPreviousData()}
	if r.HasArchive {
		result.Detail = "restored from the archive"
	}
	if r.BackupName != "" && !r.DeleteOnSuccess {
		result.Detail += "; the previous data is in " + filepath.Join(workDir, oldDataDir, r.BackupName) + " on the volume"
	}
	return result
}

// HasUnverifiedData reports whether the volume has new data that is not proven to work yet. The caller must then call
// AcceptNewData or FailRequest.
func (v *Volume) HasUnverifiedData() bool { return v.isAtStage(stageVerifying) }

// CanRollBack reports whether a replacement is in progress that FailRequest can roll back.
func (v *Volume) CanRollBack() bool { return v.journal.Current.canRollBack() }

// CancelOtherRequests cancels and rolls back the request in progress if the user has withdrawn or replaced it.
// currentID is the ID of the request that the user wants now, or empty if there is none. It also rolls back a state
// sync that the node has begun only to save time (see BeginOptionalStateSync), if that sync is incomplete or if the
// user has made a request.
func (v *Volume) CancelOtherRequests(currentID string) error {
	switch current := v.journal.Current; {
	case current.isOptionalSync() && (currentID != "" || !v.isAtStage(stageVerifying)):
		return v.FailRequest("", errAbandoned)
	case current != nil && current.ID != "" && current.ID != currentID:
		return v.FailRequest(current.ID, errWithdrawn)
	}
	return nil
}

// AcceptNewData finishes a replacement whose new data is in place. The previous data stays on the volume until
// DeletePreviousData is called.
func (v *Volume) AcceptNewData() error {
	current := v.journal.Current
	if !v.isAtStage(stageVerifying) {
		return nil
	}
	v.journal.LastAccepted = current
	switch {
	case current.isOptionalSync(): // only its own backup is obsolete: a user may have asked to keep those of earlier resyncs
		v.journal.ObsoleteBackups = append(v.journal.ObsoleteBackups, current.BackupName)
	case current.DeleteOnSuccess:
		entries, err := os.ReadDir(v.path(oldDataDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("list the previous chain data: %w", err)
		}
		v.journal.ObsoleteBackups = nil
		for _, entry := range entries {
			v.journal.ObsoleteBackups = append(v.journal.ObsoleteBackups, entry.Name())
		}
	}
	return v.finishReplacement(current.successReport(v.workDir))
}

// DeletePreviousData deletes the previous data of the accepted requests. The caller must have seen the node
// execute a block on the new data.
func (v *Volume) DeletePreviousData() error {
	if v.journal.Current != nil || len(v.journal.ObsoleteBackups) == 0 {
		return nil
	}
	v.journal.LastAccepted = nil // partly deleted data must never be restored
	if err := v.saveJournal(); err != nil {
		return err
	}
	for _, name := range v.journal.ObsoleteBackups {
		if err := os.RemoveAll(v.path(oldDataDir, name)); err != nil {
			return fmt.Errorf("delete the previous chain data: %w", err)
		}
	}
	_ = os.Remove(v.path(oldDataDir)) // succeeds only if the directory is empty
	v.journal.ObsoleteBackups = nil
	v.log.Info("deleted the previous data of a resync")
	return v.saveJournal()
}

// rollBackRequest restores the data from before a request, even if AcceptNewData has already finished that request. It
// does nothing for a finished request that can no longer be rolled back.
func (v *Volume) rollBackRequest(requestID string) error {
	if accepted := v.journal.LastAccepted; accepted != nil && accepted.ID == requestID {
		v.journal.Current = accepted
		v.journal.LastAccepted = nil
		v.journal.ObsoleteBackups = nil
		v.journal.Finished = slices.DeleteFunc(v.journal.Finished, func(s nodeapi.ResyncStatus) bool { return s.ID == requestID })
	}
	if _, finished := v.Result(requestID); finished {
		return nil
	}
	return v.FailRequest(requestID, errWithdrawn)
}

// ranOutOfSpace reports whether a failure is due to a full volume. The free space alone does not show that, because a
// failed state sync deletes its chunks. So the error's message is checked too.
func (v *Volume) ranOutOfSpace(failure error) bool {
	free, err := v.freeBytes(v.dataFileSystemDir())
	return err == nil && free < reservedBytes || strings.Contains(failure.Error(), syscall.ENOSPC.Error())
}

// DeletePreviousDataIfFull deletes the previous data if the new data has failed on a full volume, and the request
// allows that. The next start continues with the new data.
func (v *Volume) DeletePreviousDataIfFull(failure error) (deleted bool, err error) {
	current := v.journal.Current
	if !current.canRollBack() || !current.DeleteIfFull || !v.ranOutOfSpace(failure) {
		return false, nil
	}
	current.BackupName = ""
	if err := v.saveJournal(); err != nil && !isDiskFull(err) {
		return false, err
	}
	if err := errors.Join(os.RemoveAll(v.path(oldDataDir)), v.saveJournal()); err != nil || !v.isAtStage(stageVerifying) {
		return true, err
	}
	return true, v.markDataInstalled()
}

// rollBack deletes the new data, and moves the previous data back. It does not touch the signing state.
func (v *Volume) rollBack(cause error) error {
	current := v.journal.Current
	if !current.DeleteIfFull && v.ranOutOfSpace(cause) {
		cause = noRoomError(nodeapi.ResyncRequest{KeepOldData: !current.DeleteOnSuccess},
			fmt.Errorf("the volume is full, and the previous data occupies %s: %w", join.FormatSize(v.diskUsage(oldDataDir)), cause))
	}
	current.Stage, current.Failure = stageDiscarding, cause.Error()
	// On a full volume, the journal can be written only after the new data is deleted. If the process is killed
	// before then, the next start fails on the new data again, and repeats the rollback.
	if err := v.saveJournal(); err != nil && !isDiskFull(err) {
		return err
	}
	return v.restorePreviousData()
}

// rollBackClearing rolls back a request that failed in stageClearing, while it moved the previous data to oldDataDir.
// Unlike rollBack, it deletes nothing in the data directory, which still holds a part of that data.
func (v *Volume) rollBackClearing(cause error) error {
	v.journal.Current.Failure = cause.Error()
	if err := v.advanceStage(stageReverting); err != nil {
		return errors.Join(cause, err)
	}
	return errors.Join(os.RemoveAll(v.path(stagingDir)), v.restorePreviousData())
}

// restorePreviousData runs the two stages of a rollback: it deletes the new data, and then moves the previous data
// back.
func (v *Volume) restorePreviousData() error {
	current := v.journal.Current
	if v.isAtStage(stageDiscarding) {
		if err := v.removeData("", append(slices.Clone(current.ExtraDirs), chunksDir)...); err != nil {
			return err
		}
		if err := v.advanceStage(stageReverting); err != nil {
			return err
		}
	}
	backupDir := v.path(oldDataDir, current.BackupName)
	paths, err := v.listChainData(backupDir)
	if err != nil {
		return err
	}
	for _, path := range append(paths, current.ExtraDirs...) {
		if err := move(v.path(oldDataDir, current.BackupName, path), v.path(path)); err != nil {
			return fmt.Errorf("restore the previous chain data: %w", err)
		}
	}
	for _, dir := range []string{backupDir + "/data", backupDir, v.path(oldDataDir)} {
		_ = os.Remove(dir) // succeeds only if the directory is empty
	}
	if err := syncFileSystem(v.dataFileSystemDir()); err != nil {
		return err
	}
	return v.finishReplacement(nodeapi.ResyncStatus{ID: current.ID, Phase: nodeapi.ResyncFailed, Detail: current.Failure})
}
