package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/atomicfile"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// BadSettings is the exit code for a node that has failed with changed settings. The next start
// in the same pod uses the last settings that worked. It is EX_CONFIG of sysexits.h.
const BadSettings fault.Code = 78

// settingsFiles are the TOML entries of the ConfigMap chain-settings, by name.
type settingsFiles map[string]string

// savedSettings is the content of workingFile and rejectedFile.
type savedSettings struct {
	Files settingsFiles `json:"files"`
	// Startup is how long the node took to answer RPC with these settings.
	Startup time.Duration `json:"startup_nanoseconds,omitempty"`
}

// workingFile holds the last settings with which the node followed its chain. It is outside of
// the data directory, which users replace with snapshots.
func (c Config) workingFile() string { return filepath.Join(c.Home, "working_settings.json") }

// rejectedFile holds settings that have failed in this pod. The in-memory directory outlives the container but not
// the pod, so a new pod tries those settings again.
func (c Config) rejectedFile() string { return filepath.Join(c.Memory, "rejected_settings.json") }

// settingsTrial holds the settings for one start of the node. Changed settings are on trial until the node has kept
// up with its chain. If they fail, the next start in the same pod falls back to the last settings that worked.
type settingsTrial struct {
	config Config
	// mounted are the ConfigMap's settings, and working the last ones that worked.
	mounted settingsFiles
	working savedSettings
	// changed is true when the volume has working settings and the ConfigMap's differ.
	changed bool
	// fallback is true when the node runs with the working settings instead of the ConfigMap's.
	fallback bool
}

// chooseSettings reads the ConfigMap once, because the kubelet updates it at any time.
func (c Config) chooseSettings(log *slog.Logger) (t settingsTrial, err error) {
	t = settingsTrial{config: c}
	if t.mounted, err = readSettingsFiles(c.Settings); err != nil {
		return t, err
	}
	working, known := loadSettings(c.workingFile(), log)
	rejected, failed := loadSettings(c.rejectedFile(), log)
	t.working = working
	t.changed = known && !maps.Equal(working.Files, t.mounted)
	t.fallback = t.changed && failed && maps.Equal(rejected.Files, t.mounted)
	if t.fallback {
		log.Warn("the settings in ConfigMap chain-settings have failed in this pod: using the last settings that worked; "+
			"fix the ConfigMap and run "+remedy.Roll().String(), "validator", c.Name)
	}
	return t, nil
}

// files are the settings that the node runs with.
func (t settingsTrial) files() settingsFiles {
	if t.fallback {
		return t.working.Files
	}
	return t.mounted
}

// requiredBlocks returns for how many blocks the node must stay in sync to prove that its settings work.
func (t settingsTrial) requiredBlocks() int64 {
	if t.changed && !t.fallback {
		return trialBlocks
	}
	return provenBlocks
}

// succeed saves the current settings as the last settings that worked.
func (t settingsTrial) succeed(startup time.Duration) error {
	return saveSettings(t.config.workingFile(), savedSettings{Files: t.files(), Startup: startup})
}

// fail records a failure that changed settings may have caused, and returns the error that the
// process exits with. It returns nil if the node did not run with changed settings.
func (t settingsTrial) fail(cause string) error {
	switch {
	case t.fallback: // the previous settings have failed too, so the next start tries the ConfigMap again
		if err := os.Remove(t.config.rejectedFile()); err != nil {
			return fmt.Errorf("retry the ConfigMap's settings: %w", err)
		}
	case t.changed:
		if err := saveSettings(t.config.rejectedFile(), savedSettings{Files: t.mounted}); err != nil {
			return err
		}
		return fault.New(BadSettings, "%s failed with changed settings: %s", t.config.Name, cause).
			Hint("the container restarts with the last settings that worked; fix ConfigMap chain-settings and run %s", remedy.Roll())
	}
	return nil
}

func readSettingsFiles(dir string) (settingsFiles, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read ConfigMap chain-settings: %w", err)
	}
	files := settingsFiles{}
	for _, e := range entries {
		if !nodeapi.IsSetting(e.Name()) {
			continue
		}
		raw, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, fmt.Errorf("read ConfigMap chain-settings, entry %s: %w", e.Name(), err)
		}
		files[e.Name()] = string(raw)
	}
	return files, nil
}

// loadSettings treats a damaged file as absent: it must not keep a validator from starting.
func loadSettings(path string, log *slog.Logger) (s savedSettings, found bool) {
	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, &s)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignoring saved settings", "file", path, "error", err)
	}
	return s, err == nil
}

func saveSettings(path string, s savedSettings) error {
	raw, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	return atomicfile.Write(path, raw)
}
