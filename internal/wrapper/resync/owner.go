package resync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// checkOwner returns an error unless the chain data belongs to uid, which is the user of this process. If the node ran
// as another user, it could not read the files that this process writes. The check is skipped if the resync request
// requestID has already changed the volume, because a resync must not be left half done. checkOwner writes nothing.
func checkOwner(home, requestID string, uid int) error {
	// The journal, which records the resyncs of this volume, is in one of two places.
	for _, dir := range []string{"", workDirInData} {
		saved, _ := readJournal(filepath.Join(home, dir, journalFile)) // Open reports an unreadable journal later
		inProgress := saved.Current != nil && saved.Current.ID == requestID
		finished := slices.ContainsFunc(saved.Finished, func(s nodeapi.ResyncStatus) bool { return s.ID == requestID })
		if inProgress || finished {
			return nil
		}
	}
	// The owner of a directory proves nothing, because an init container may have created it. The files below are a
	// better test, because the node itself rewrites them. If a file is not accessible, its nearest accessible parent is
	// checked.
	for _, name := range []string{join.StateDB + "/CURRENT", join.AppDB + "/CURRENT", defaultSigningStatePath} {
		path := filepath.Join(home, name)
		info, err := os.Stat(path)
		for errors.Is(err, fs.ErrPermission) && path != filepath.Dir(path) {
			path = filepath.Dir(path)
			info, err = os.Stat(path)
		}
		if err != nil {
			continue
		}
		if ownerUID(info) == uid {
			break
		}
		return fault.New(fault.Refused, "%s belongs to user %d, not to user %d", path, ownerUID(info), uid).
			WithAdvice("specify the node's user with --run-as %d", ownerUID(info))
	}
	return nil
}
