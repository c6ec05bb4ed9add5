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

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/wrapper/atomicfile"
)

// This file rolls back a change of the node's settings that makes the node fail. The volume keeps a copy of the last
// settings that worked. If the node fails with different settings from ConfigMap chain-settings, its container exits,
// and the next start in the same pod uses that copy.

// settingsFiles are the TOML entries of the ConfigMap chain-settings, by name.
type settingsFiles map[string]string

// savedSettings is the content of the files at Config.lastGoodSettingsFile and Config.rejectedSettingsFile.
type savedSettings struct {
	Files settingsFiles `json:"files"`
	// StartupTime is how long the node took to answer RPC with these settings.
	StartupTime time.Duration `json:"startup_nanoseconds,omitempty"`
}

// lastGoodSettingsFile returns the path of the last settings with which the node kept up with its chain. The file is outside of
// the data directory, which users replace with snapshots.
func (c Config) lastGoodSettingsFile() string { return filepath.Join(c.Home, "working_settings.json") }

// rejectedSettingsFile returns the path of the settings that have failed in this pod. The in-memory directory outlives the
// container but not the pod, so a new pod tries those settings again.
func (c Config) rejectedSettingsFile() string {
	return filepath.Join(c.MemoryDir, "rejected_settings.json")
}

// settingsTrial holds the settings for one start of the node, and records whether they work. Changed settings count as
// working once the node has kept up with its chain.
type settingsTrial struct {
	config Config
	// configMapFiles are the settings in the ConfigMap. lastGood are the last settings that worked.
	configMapFiles settingsFiles
	lastGood       savedSettings
	// hasChanged is true if the volume has settings that worked, and the ConfigMap's settings differ from them.
	hasChanged bool
	// usesLastGood is true if the node runs with lastGood, because the ConfigMap's settings have failed in this pod.
	usesLastGood bool
}

// chooseSettings decides whether the node starts with the ConfigMap's settings or with the last settings that worked.
// It keeps a copy of the ConfigMap's files, because the kubelet may update them at any time.
func (c Config) chooseSettings(log *slog.Logger) (trial settingsTrial, err error) {
	trial = settingsTrial{config: c}
	if trial.configMapFiles, err = readSettingsFiles(c.SettingsDir); err != nil {
		return trial, err
	}
	lastGood, hasLastGood := loadSettings(c.lastGoodSettingsFile(), log)
	rejected, hasRejected := loadSettings(c.rejectedSettingsFile(), log)
	trial.lastGood = lastGood
	trial.hasChanged = hasLastGood && !maps.Equal(lastGood.Files, trial.configMapFiles)
	trial.usesLastGood = trial.hasChanged && hasRejected && maps.Equal(rejected.Files, trial.configMapFiles)
	if trial.usesLastGood {
		log.Warn("the settings in ConfigMap chain-settings have failed in this pod: using the last settings that worked; "+
			"fix the ConfigMap and run "+remedy.RollOutdated().String(), "validator", c.Name)
	}
	return trial, nil
}

// activeFiles returns the settings that the node runs with.
func (t settingsTrial) activeFiles() settingsFiles {
	if t.usesLastGood {
		return t.lastGood.Files
	}
	return t.configMapFiles
}

// requiredBlocks returns for how many blocks the node must stay in sync to prove that its settings work.
func (t settingsTrial) requiredBlocks() int64 {
	if t.hasChanged && !t.usesLastGood {
		return blocksToProveChangedSettings
	}
	return blocksToProveSettings
}

// recordSuccess saves the current settings as the last settings that worked.
func (t settingsTrial) recordSuccess(startup time.Duration) error {
	return saveSettings(t.config.lastGoodSettingsFile(), savedSettings{Files: t.activeFiles(), StartupTime: startup})
}

// recordFailure records a failure that changed settings may have caused, and returns the error that the
// process exits with. It returns nil if the node did not run with changed settings.
func (t settingsTrial) recordFailure(cause string) error {
	switch {
	case t.usesLastGood: // the previous settings have failed too, so the next start tries the ConfigMap again
		if err := os.Remove(t.config.rejectedSettingsFile()); err != nil {
			return fmt.Errorf("retry the ConfigMap's settings: %w", err)
		}
	case t.hasChanged:
		if err := saveSettings(t.config.rejectedSettingsFile(), savedSettings{Files: t.configMapFiles}); err != nil {
			return err
		}
		return fault.New(nodeapi.ExitCodeBadSettings, "%s failed with changed settings: %s", t.config.Name, cause).
			WithAdvice("the container restarts with the last settings that worked; fix ConfigMap chain-settings and run %s", remedy.RollOutdated())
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

// loadSettings reads saved settings. It treats a damaged file as absent, because such a file must not keep a validator
// from starting.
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
