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

// This file decides between the new data and the previous data that a request has set aside.

var (
	errWithdrawn = errors.New("the request was withdrawn before the new data worked")
	errAbandoned = errors.New("the state sync did not complete, so the node continues from its previous data")
)

// setAside is the replacement that keeps a request's previous data.
func setAside(r nodeapi.Resync) replacement {
	return replacement{ID: r.ID, KeepAs: r.ID, Temporary: r.ID != "" && !r.KeepOld, Expendable: r.DeleteFirst && !r.KeepOld}
}

// complete records that the new data is in place.
func (v *Volume) complete() error {
	if r := v.journal.Current; !r.revertible() {
		return v.finish(r.replaced(v.work))
	}
	return v.advance(verifying)
}

func (r *replacement) replaced(work string) nodeapi.Sync {
	end := nodeapi.Sync{ID: r.ID, Phase: nodeapi.Replaced, Detail: "restored by state sync", DataLost: r.lost()}
	if r.Staged {
		end.Detail = "restored from the archive"
	}
	if r.KeepAs != "" && !r.Temporary {
		end.Detail += "; the previous data is in " + filepath.Join(work, oldDataDir, r.KeepAs) + " on the volume"
	}
	return end
}

// Verifying reports whether the volume has new data that must be accepted or refused.
func (v *Volume) Verifying() bool { return v.at(verifying) }

// Revertible reports whether a replacement is in progress whose refusal restores the previous data.
func (v *Volume) Revertible() bool { return v.journal.Current.revertible() }

// Withdraw refuses the request that is in progress, unless it has this ID. It also restores the data from before an
// optional state sync that is incomplete, or that a request supersedes.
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
	case r.optional(): // a user may have asked to keep the other directories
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
	return v.finish(r.replaced(v.work))
}

// Discard deletes the previous data of the accepted requests. The caller must have seen the node
// execute a block on the new data.
func (v *Volume) Discard() error {
	if v.journal.Current != nil || len(v.journal.Obsolete) == 0 {
		return nil
	}
	v.journal.Accepted = nil // partial data must never come back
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

// undo returns to the previous data of a request, even if the request was accepted. A request that
// cannot be undone keeps its result.
func (v *Volume) undo(id string) error {
	if r := v.journal.Accepted; r != nil && r.ID == id {
		v.journal.Current, v.journal.Accepted, v.journal.Obsolete = r, nil, nil
		v.journal.Finished = slices.DeleteFunc(v.journal.Finished, func(s nodeapi.Sync) bool { return s.ID == id })
	}
	if _, finished := v.Result(id); finished {
		return nil
	}
	return v.Refuse(id, errWithdrawn)
}

// filled reports whether a failure is due to a full volume. A failed state sync has deleted its
// chunks, so only its message may show that.
func (v *Volume) filled(failure error) bool {
	free, err := v.free(v.root())
	return err == nil && free < reserve || strings.Contains(failure.Error(), syscall.ENOSPC.Error())
}

// MakeRoom deletes the previous data if the new data has failed on a full volume, and the request
// allows that. The next start continues with the new data.
func (v *Volume) MakeRoom(failure error) (deleted bool, err error) {
	r := v.journal.Current
	if !r.revertible() || !r.Expendable || !v.filled(failure) {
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
	if !r.Expendable && v.filled(cause) {
		cause = noRoom(nodeapi.Resync{KeepOld: !r.Temporary}, fmt.Errorf("the volume is full, and the previous data occupies %s: %w", join.Size(v.size(oldDataDir)), cause))
	}
	r.Stage, r.Failure = discarding, cause.Error()
	// A full volume has room for the journal only after the deletion. If that is interrupted, the
	// new data fails again.
	if err := v.save(); err != nil && !isFull(err) {
		return err
	}
	return v.moveBack()
}

// undoClearing refuses a request whose previous data could not be set aside. Unlike revert, it deletes
// nothing in the data directory, which still holds a part of that data.
func (v *Volume) undoClearing(cause error) error {
	v.journal.Current.Failure = cause.Error()
	if err := v.advance(reverting); err != nil {
		return errors.Join(cause, err)
	}
	return errors.Join(os.RemoveAll(v.path(stagingDir)), v.moveBack())
}

// moveBack carries out the stages of revert.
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
