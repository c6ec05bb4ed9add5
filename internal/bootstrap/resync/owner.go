package resync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// checkOwner returns an error unless the chain data belongs to the given user ID. Otherwise the node could not read
// the files that this process writes. It does not check a request that has already changed the volume, because that
// request must continue. It writes nothing.
func checkOwner(home, id string, user int) error {
	for _, dir := range []string{"", innerDir} {
		j, _ := readJournal(filepath.Join(home, dir, journalFile)) // Open reports an error
		inProgress := j.Current != nil && j.Current.ID == id
		finished := slices.ContainsFunc(j.Finished, func(s nodeapi.Sync) bool { return s.ID == id })
		if inProgress || finished {
			return nil
		}
	}
	// The node replaces these files, so its user owns them even if an init container has created the directories.
	for _, name := range []string{join.StateDB + "/CURRENT", join.AppDB + "/CURRENT", defaultState} {
		path := filepath.Join(home, name)
		info, err := os.Stat(path)
		for errors.Is(err, fs.ErrPermission) && path != filepath.Dir(path) {
			path = filepath.Dir(path)
			info, err = os.Stat(path)
		}
		if err != nil {
			continue
		}
		if owner(info) == user {
			break
		}
		return fault.New(fault.Refused, "%s belongs to user %d, not to user %d", path, owner(info), user).
			Hint("specify the node's user with --run-as %d", owner(info))
	}
	return nil
}
