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

// setAside returns the replacement for a request that keeps the previous data in oldDataDir.
func setAside(r nodeapi.Resync) replacement {
	return replacement{
		ID:         r.ID,
		KeepAs:     r.ID,
		Temporary:  r.ID != "" && !r.KeepOld,
		Expendable: r.DeleteFirst && !r.KeepOld,
	}
}

// complete records that the new data is in place.
func (v *Volume) complete() error {
	if r := v.journal.Current; !r.revertible() {
		return v.finish(r.successReport(v.workDir))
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

// Verifying reports whether the volume has new data that must be accepted or refused.
func (v *Volume) Verifying() bool { return v.at(verifying) }

// Revertible reports whether a replacement is in progress that Refuse can roll back.
func (v *Volume) Revertible() bool { return v.journal.Current.revertible() }

// Withdraw cancels the request in progress, unless its ID is except. It also rolls back an optional state sync (see
// BeginOptionalStateSync) that is incomplete, or that the request except supersedes.
func (v *Volume) Withdraw(except string) error {
	switch r := v.journal.Current; {
	case r.optional() && (except != "" || !v.at(verifying)):
		return v.Refuse("", errAbandoned)
	case r != nil && r.ID != "" && r.ID != except:
		return v.Refuse(r.ID, errWithdrawn)
	}
	return nil
}

// Accept ends a request whose new data is complete. The previous data stays until Discard.
func (v *Volume) Accept() error {
	r := v.journal.Current
	if !v.at(verifying) {
		return nil
	}
	v.journal.Accepted = r
	switch {
	case r.optional(): // delete only this directory, because a user may have asked to keep the others
		v.journal.Obsolete = append(v.journal.Obsolete, r.KeepAs)
	case r.Temporary:
		entries, err := os.ReadDir(v.path(oldDataDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("list the previous chain data: %w", err)
		}
		v.journal.Obsolete = nil
		for _, e := range entries {
			v.journal.Obsolete = append(v.journal.Obsolete, e.Name())
		}
	}
	return v.finish(r.successReport(v.workDir))
}

// Discard deletes the previous data of the accepted requests. The caller must have seen the node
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

// undo rolls back to the previous data of a request, even if the request was accepted. A request that cannot be
// undone keeps its result.
func (v *Volume) undo(id string) error {
	if r := v.journal.Accepted; r != nil && r.ID == id {
		v.journal.Current = r
		v.journal.Accepted = nil
		v.journal.Obsolete = nil
		v.journal.Finished = slices.DeleteFunc(v.journal.Finished, func(s nodeapi.Sync) bool { return s.ID == id })
	}
	if _, finished := v.Result(id); finished {
		return nil
	}
	return v.Refuse(id, errWithdrawn)
}

// ranOutOfSpace reports whether a failure is due to a full volume. It also checks the error's message, because a
// failed state sync deletes its chunks, which frees space again.
func (v *Volume) ranOutOfSpace(failure error) bool {
	free, err := v.free(v.root())
	return err == nil && free < reservedBytes || strings.Contains(failure.Error(), syscall.ENOSPC.Error())
}

// MakeRoom deletes the previous data if the new data has failed on a full volume, and the request
// allows that. The next start continues with the new data.
func (v *Volume) MakeRoom(failure error) (deleted bool, err error) {
	r := v.journal.Current
	if !r.revertible() || !r.Expendable || !v.ranOutOfSpace(failure) {
		return false, nil
	}
	r.KeepAs = ""
	if err := v.save(); err != nil && !isFull(err) {
		return false, err
	}
	if err := errors.Join(os.RemoveAll(v.path(oldDataDir)), v.save()); err != nil || !v.at(verifying) {
		return true, err
	}
	return true, v.complete()
}

// revert deletes the new data, and moves the previous data back. The signing state is part of neither.
func (v *Volume) revert(cause error) error {
	r := v.journal.Current
	if !r.Expendable && v.ranOutOfSpace(cause) {
		cause = noRoom(nodeapi.Resync{KeepOld: !r.Temporary}, fmt.Errorf("the volume is full, and the previous data occupies %s: %w",
			join.Size(v.size(oldDataDir)), cause))
	}
	r.Stage, r.Failure = discarding, cause.Error()
	// On a full volume, the journal can be written only after the new data is deleted. If the process is killed
	// before then, the next start fails on the new data again, and repeats the rollback.
	if err := v.save(); err != nil && !isFull(err) {
		return err
	}
	return v.moveBack()
}

// undoClearing rolls back a request that failed while it moved the previous data to oldDataDir. Unlike revert, it
// deletes nothing in the data directory, which still holds a part of that data.
func (v *Volume) undoClearing(cause error) error {
	v.journal.Current.Failure = cause.Error()
	if err := v.advance(reverting); err != nil {
		return errors.Join(cause, err)
	}
	return errors.Join(os.RemoveAll(v.path(stagingDir)), v.moveBack())
}

// moveBack carries out the stages discarding and reverting: it deletes the new data, and restores the previous
// data.
func (v *Volume) moveBack() error {
	r := v.journal.Current
	if v.at(discarding) {
		if err := v.removeData("", append(slices.Clone(r.Beside), chunksDir)...); err != nil {
			return err
		}
		if err := v.advance(reverting); err != nil {
			return err
		}
	}
	aside := v.path(oldDataDir, r.KeepAs)
	paths, err := v.chainData(aside)
	if err != nil {
		return err
	}
	for _, path := range append(paths, r.Beside...) {
		if err := move(v.path(oldDataDir, r.KeepAs, path), v.path(path)); err != nil {
			return fmt.Errorf("restore the previous chain data: %w", err)
		}
	}
	for _, dir := range []string{aside + "/data", aside, v.path(oldDataDir)} {
		_ = os.Remove(dir) // only if it is empty
	}
	if err := flush(v.root()); err != nil {
		return err
	}
	return v.finish(nodeapi.Sync{ID: r.ID, Phase: nodeapi.Refused, Detail: r.Failure})
}
