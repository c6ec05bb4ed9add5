package node

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file warns of keys in the user's config.toml and app.toml that the chain binary probably ignores, such as a
// misspelled key, and suggests the key that the user may have meant.

// These limits keep the warnings within the first 256 KiB of the log, which is all that Rollcall reads.
const (
	maxUnknownSettingWarnings = 20
	maxNameLength             = 100
)

// setting is a key of a TOML file, with its sections joined by dots.
type setting struct{ file, key string }

func (s setting) matches(other setting) bool {
	return s.file == other.file && normalizeKey(s.key) == normalizeKey(other.key)
}

// warnOfUnknownSettings logs and returns a warning for each of the user's settings that the binary's default files lack. Such a
// setting is not an error, because some binaries read keys that their default files do not list.
func (c Config) warnOfUnknownSettings(userFiles settingsFiles, log *slog.Logger) []string {
	defaults, err := readSettingsFiles(c.defaultsDir() + "/config")
	if err != nil {
		log.Warn("the settings are not checked for unknown keys", "error", err)
		return nil
	}
	warnings := unknownSettings(userFiles, defaults)
	for _, text := range warnings {
		log.Warn(text)
	}
	return warnings
}

// unknownSettings returns a warning for each key of userFiles that defaults lacks. The warnings quote no value, because
// a value may be a credential.
func unknownSettings(userFiles, defaults settingsFiles) (warnings []string) {
	known, omitted := defaults.listKeys(), 0
	for _, s := range userFiles.listKeys() {
		if slices.ContainsFunc(known, s.matches) {
			continue
		}
		switch {
		case len(warnings) == maxUnknownSettingWarnings:
			omitted++
		default:
			s.key = fault.Truncate(s.key, maxNameLength)
			effect := "may have no effect"
			if _, exists := defaults[s.file]; !exists {
				effect = "is ignored, because the binary has no such file"
			}
			warnings = append(warnings, fmt.Sprintf("unknown setting %q in %s %s%s", s.key, s.file, effect, s.suggestCorrection(known)))
		}
	}
	if omitted > 0 {
		warnings = append(warnings, fmt.Sprintf("further unknown settings: %d", omitted))
	}
	return warnings
}

// listKeys lists the keys of all files in order. It skips a file with invalid TOML, because Config.writeConfigFiles
// reports that error.
func (f settingsFiles) listKeys() (all []setting) {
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

// suggestCorrection returns a clause to append to the warning about s. The clause names the most similar known setting,
// and is empty if none is similar. The key's name counts more than its section and file, so that a key in the wrong
// section or file is found.
func (s setting) suggestCorrection(known []setting) (clause string) {
	baseName := func(key string) string { return key[strings.LastIndex(key, ".")+1:] }
	key := normalizeKey(strings.ToLower(s.key))
	var bestDistances []int
	for _, candidate := range known {
		candidateKey := normalizeKey(strings.ToLower(candidate.key))
		distances := []int{ // in order of importance
			levenshtein.ComputeDistance(baseName(key), baseName(candidateKey)),
			levenshtein.ComputeDistance(key, candidateKey),
			levenshtein.ComputeDistance(s.file, candidate.file),
		}
		if distances[0] > len(baseName(key))/3 { // more than a third of the name differs
			continue
		}
		if strings.TrimSuffix(key, baseName(key)) == strings.TrimSuffix(candidateKey, baseName(candidateKey)) {
			// Prefer a key of the same section: for api.enabled, suggest api.enable and not telemetry.enabled.
			distances[0] = 0
		}
		if bestDistances == nil || slices.Compare(distances, bestDistances) < 0 {
			bestDistances, clause = distances, fmt.Sprintf("; the nearest known key is %q in %s", candidate.key, candidate.file)
		}
	}
	return clause
}
