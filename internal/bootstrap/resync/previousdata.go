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

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// A resync moves the previous chain data to oldDataDir. This file deletes that data once the new data works, or
// rolls back to it if the new data fails.

var (
	errWithdrawn = errors.New("the request was withdrawn before the new data worked")
	errAbandoned = errors.New("the state sync did not complete, so the node continues from its previous data")
)

// replacementKeepingData returns the replacement for a request that keeps the previous data in oldDataDir.
func setAside(request nodeapi.Resync) replacement {
	return replacement{
		ID:         request.ID,
		KeepAs:     request.ID,
		Temporary:  request.ID != "" && !request.KeepOld,
		Expendable: request.DeleteFirst && !request.KeepOld,
	}
}

// markDataInstalled records that the new data is in place. If a rollback is possible, the data must still be verified.
// Otherwise the replacement is finished.
func (v *Volume) complete() error {
	if current := v.journal.Current; !current.revertible() {
		return v.finish(current.successReport(v.workDir))
	}
	return v.advance(verifying)
}

// successReport returns the final report of a successful replacement.
func (r *replacement) successReport(workDir string) nodeapi.Sync {
	result := nodeapi.Sync{ID: r.ID, Phase: nodeapi.Replaced, Detail: "restored by state sync", DataLost: r.lost()}
	if r.Staged {
		result.Detail = "restored from the archive"
	}
	if r.KeepAs != "" && !r.Temporary {
		result.Detail += "; the previous data is in " + filepath.Join(workDir, oldDataDir, r.KeepAs) + " on the volume"
	}
	return result
}

// HasUnverifiedData reports whether the volume has new data that is not proven to work yet. The caller must then call
// AcceptNewData or FailRequest.
func (v *Volume) Verifying() bool { return v.at(verifying) }

// CanRollBack reports whether a replacement is in progress that FailRequest can roll back.
func (v *Volume) Revertible() bool { return v.journal.Current.revertible() }

// CancelOtherRequests cancels and rolls back the request in progress, unless its ID is currentID, which may be empty.
// It also rolls back a state sync that the node has begun only to save time (see BeginOptionalStateSync), if that sync
// is incomplete or if currentID is a new request.
func (v *Volume) Withdraw(currentID string) error {
	switch current := v.journal.Current; {
	case current.optional() && (currentID != "" || !v.at(verifying)):
		return v.Refuse("", errAbandoned)
	case current != nil && current.ID != "" && current.ID != currentID:
		return v.Refuse(current.ID, errWithdrawn)
	}
	return nil
}

// AcceptNewData finishes a replacement whose new data is in place. The previous data stays on the volume until
// DeletePreviousData is called.
func (v *Volume) Accept() error {
	current := v.journal.Current
	if !v.at(verifying) {
		return nil
	}
	v.journal.Accepted = current
	switch {
	case current.optional(): // only this backup becomes obsolete, because a user may have asked to keep the others
		v.journal.Obsolete = append(v.journal.Obsolete, current.KeepAs)
	case current.Temporary:
		entries, err := os.ReadDir(v.path(oldDataDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("list the previous chain data: %w", err)
		}
		v.journal.Obsolete = nil
		for _, entry := range entries {
			v.journal.Obsolete = append(v.journal.Obsolete, entry.Name())
		}
	}
	return v.finish(current.successReport(v.workDir))
}

// DeletePreviousData deletes the previous data of the accepted requests. The caller must have seen the node
// execute a block on the new data.
func (v *Volume) Discard() error {
	if v.journal.Current != nil || len(v.journal.Obsolete) == 0 {
		return nil
	}
	v.journal.Accepted = nil // partly deleted data must never be restored
	if err := v.save(); err != nil {
		return err
	}
	for _, name := range v.journal.Obsolete {
		if err := os.RemoveAll(v.path(oldDataDir, name)); err != nil {
			return fmt.Errorf("delete the previous chain data: %w", err)
		}
	}
	_ = os.Remove(v.path(oldDataDir)) // unless it holds other data
	v.journal.Obsolete = nil
	v.log.Info("deleted the previous data of a resync")
	return v.save()
}

// rollBackRequest rolls back to the previous data of a request, even if the request was accepted. A request that can no longer be
// rolled back keeps its result.
func (v *Volume) undo(requestID string) error {
	if accepted := v.journal.Accepted; accepted != nil && accepted.ID == requestID {
		v.journal.Current = accepted
		v.journal.Accepted = nil
		v.journal.Obsolete = nil
		v.journal.Finished = slices.DeleteFunc(v.journal.Finished, func(s nodeapi.Sync) bool { return s.ID == requestID })
	}
	if _, finished := v.Result(requestID); finished {
		return nil
	}
	return v.Refuse(requestID, errWithdrawn)
}

// ranOutOfSpace reports whether a failure is due to a full volume. It also checks the error's message, because a
// failed state sync deletes its chunks, which frees space again.
func (v *Volume) ranOutOfSpace(failure error) bool {
	free, err := v.free(v.root())
	return err == nil && free < reservedBytes || strings.Contains(failure.Error(), syscall.ENOSPC.Error())
}

// DeletePreviousDataIfFull deletes the previous data if the new data has failed on a full volume, and the request
// allows that. The next start continues with the new data.
func (v *Volume) MakeRoom(failure error) (deleted bool, err error) {
	current := v.journal.Current
	if !current.revertible() || !current.Expendable || !v.ranOutOfSpace(failure) {
		return false, nil
	}
	current.KeepAs = ""
	if err := v.save(); err != nil && !isFull(err) {
		return false, err
	}
	if err := errors.Join(os.RemoveAll(v.path(oldDataDir)), v.save()); err != nil || !v.at(verifying) {
		return true, err
	}
	return true, v.complete()
}

// rollBack deletes the new data, and moves the previous data back. It does not touch the signing state.
func (v *Volume) revert(cause error) error {
	current := v.journal.Current
	if !current.Expendable && v.ranOutOfSpace(cause) {
		cause = noRoom(nodeapi.Resync{KeepOld: !current.Temporary}, fmt.Errorf("the volume is full, and the previous data occupies %s: %w",
			join.Size(v.size(oldDataDir)), cause))
	}
	current.Stage, current.Failure = discarding, cause.Error()
	// On a full volume, the journal can be written only after the new data is deleted. If the process is killed
	// before then, the next start fails on the new data again, and repeats the rollback.
	if err := v.save(); err != nil && !isFull(err) {
		return err
	}
	return v.moveBack()
}

// rollBackClearing rolls back a request that failed while it moved the previous data to oldDataDir. Unlike rollBack, it
// deletes nothing in the data directory, which still holds a part of that data.
func (v *Volume) undoClearing(cause error) error {
	v.journal.Current.Failure = cause.Error()
	if err := v.advance(reverting); err != nil {
		return errors.Join(cause, err)
	}
	return errors.Join(os.RemoveAll(v.path(stagingDir)), v.moveBack())
}

// restorePreviousData runs the two stages of a rollback: it deletes the new data, and then moves the previous data
// back.
func (v *Volume) moveBack() error {
	current := v.journal.Current
	if v.at(discarding) {
		if err := v.removeData("", append(slices.Clone(current.Beside), chunksDir)...); err != nil {
			return err
		}
		if err := v.advance(reverting); err != nil {
			return err
		}
	}
	backupDir := v.path(oldDataDir, current.KeepAs)
	paths, err := v.chainData(backupDir)
	if err != nil {
		return err
	}
	for _, path := range append(paths, current.Beside...) {
		if err := move(v.path(oldDataDir, current.KeepAs, path), v.path(path)); err != nil {
			return fmt.Errorf("restore the previous chain data: %w", err)
		}
	}
	for _, dir := range []string{backupDir + "/data", backupDir, v.path(oldDataDir)} {
		_ = os.Remove(dir) // only if it is empty
	}
	if err := flush(v.root()); err != nil {
		return err
	}
	return v.finish(nodeapi.Sync{ID: current.ID, Phase: nodeapi.Refused, Detail: current.Failure})
}
