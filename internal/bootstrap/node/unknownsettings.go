package node

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/spelling"
)

// These limits keep the warnings within the first 256 KiB of the log, which is all that Rollcall's steps read.
const (
	maxUnknown    = 20
	maxNameLength = 100
)

// setting is a key of a TOML file, with its sections joined by dots.
type setting struct{ file, key string }

func (s setting) matches(other setting) bool {
	return s.file == other.file && normalizeKey(s.key) == normalizeKey(other.key)
}

// warnOfUnknown logs and returns a warning for each of the user's settings that the binary's default
// files lack. Binaries also read keys that they do not write, so such a setting is not refused.
func (c Config) warnOfUnknown(user settingsFiles, log *slog.Logger) []string {
	defaults, err := readSettingsFiles(c.defaultsDir() + "/config")
	if err != nil {
		log.Warn("the settings are not checked for unknown keys", "error", err)
		return nil
	}
	warnings := unknownSettings(user, defaults)
	for _, text := range warnings {
		log.Warn(text)
	}
	return warnings
}

// unknownSettings returns the warnings. They quote no value, because a value may be a credential.
func unknownSettings(user, defaults settingsFiles) (warnings []string) {
	known, more := defaults.settings(), 0
	for _, s := range user.settings() {
		if slices.ContainsFunc(known, s.matches) {
			continue
		}
		switch {
		case len(warnings) == maxUnknown:
			more++
		default:
			s.key = fault.Clip(s.key, maxNameLength)
			effect := "may have no effect"
			if _, exists := defaults[s.file]; !exists {
				effect = "is ignored, because the binary has no such file"
			}
			warnings = append(warnings, fmt.Sprintf("unknown setting %q in %s %s%s", s.key, s.file, effect, s.suggest(known)))
		}
	}
	if more > 0 {
		warnings = append(warnings, fmt.Sprintf("further unknown settings: %d", more))
	}
	return warnings
}

// settings lists the keys of all files in order. It skips a file with invalid TOML, which configure reports.
func (f settingsFiles) settings() (all []setting) {
	var walk func(file, prefix string, table map[string]any)
	walk = func(file, prefix string, table map[string]any) {
		for _, name := range slices.Sorted(maps.Keys(table)) {
			if section, ok := table[name].(map[string]any); ok {
				walk(file, prefix+name+".", section)
			} else {
				all = append(all, setting{file, prefix + name})
			}
		}
	}
	for _, file := range slices.Sorted(maps.Keys(f)) {
		table, _ := f.parse(file)
		walk(file, "", table)
	}
	return all
}

// suggest returns a clause that names the nearest known setting; empty if none is near. The name
// without its section counts most, so that a key in the wrong section or file is found.
func (s setting) suggest(known []setting) (clause string) {
	last := func(key string) string { return key[strings.LastIndex(key, ".")+1:] }
	key := normalizeKey(strings.ToLower(s.key))
	var nearest []int
	for _, k := range known {
		other := normalizeKey(strings.ToLower(k.key))
		distances := []int{ // in order of importance
			spelling.Distance(last(key), last(other)),
			spelling.Distance(key, other),
			spelling.Distance(s.file, k.file),
		}
		if distances[0] > len(last(key))/3 {
			continue
		}
		if strings.TrimSuffix(key, last(key)) == strings.TrimSuffix(other, last(other)) {
			distances[0] = 0 // api.enabled is nearer to api.enable than to telemetry.enabled
		}
		if nearest == nil || slices.Compare(distances, nearest) < 0 {
			nearest, clause = distances, fmt.Sprintf("; the nearest known key is %q in %s", k.key, k.file)
		}
	}
	return clause
}
