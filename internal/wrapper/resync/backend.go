package resync

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pelletier/go-toml/v2"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// ConfiguredBackends returns the database backends, such as goleveldb, that config.toml and app.toml specify. It reads
// both files from each of dirs, and a later directory overrides an earlier one.
func ConfiguredBackends(dirs ...string) join.Backends {
	var settings struct {
		Comet join.Backend `toml:"db_backend"`
		App   join.Backend `toml:"app-db-backend"`
	}
	for _, dir := range dirs {
		for _, name := range []string{"config.toml", "app.toml"} {
			if raw, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
				_ = toml.Unmarshal(raw, &settings) // the chain binary reports a damaged file
			}
		}
	}
	return join.Backends{Comet: settings.Comet, App: cmp.Or(settings.App, settings.Comet)}
}

// backendsIn returns the backends of the databases in a node's home.
func backendsIn(home string) (backends join.Backends) {
	for _, database := range []string{join.StateDB, join.AppDB} {
		_ = fs.WalkDir(os.DirFS(home), database, func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				backends.DetectFromFile(name)
			}
			return err
		}) // a missing database has no backend
	}
	return backends
}

// checkBackends returns an error if the node cannot open the archive's databases. It accepts the configured backend.
// It also accepts the backend of the previous data, because a flag or the binary itself may override the configuration
// files.
func (c ExpectedChain) checkBackends(archive join.Backends) error {
	for _, db := range []struct {
		name, setting                 string
		archive, configured, existing join.Backend
	}{
		{"state.db", "db_backend in config.toml", archive.Comet, c.Backends.Comet, c.previousBackends.Comet},
		{"application.db", "app-db-backend in app.toml", archive.App, c.Backends.App, c.previousBackends.App},
	} {
		if db.configured == "cleveldb" { // uses the same file format as goleveldb
			db.configured = join.GoLevelDB
		}
		nodeBackend := cmp.Or(db.configured, db.existing)
		supported := db.archive == db.configured || db.archive == db.existing
		if nodeBackend != "" && db.archive != "" && !supported {
			return fault.New(fault.Config, "the snapshot's %s has the database backend %s, but the node uses %s", db.name, db.archive, nodeBackend).
				WithAdvice("use a snapshot for %s, or change %s", nodeBackend, db.setting)
		}
	}
	return nil
}
