package history

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Format returns the text from which Parse restores a history: the seed, the network, and a line for each action.
// Arguments that the text of an action does not show follow it in brackets.
func Format(h History) string {
	text := fmt.Sprintf("seed: %d\nnetwork: %s\n", h.Seed, h.Setup.summary())
	for _, a := range h.Actions {
		text += "- " + formatAction(a) + "\n"
	}
	return text
}

// Parse reads the text of Format. It ignores empty lines and lines that start with #.
func Parse(text string) (History, error) {
	var h History
	for i, line := range strings.Split(text, "\n") {
		var err error
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case key == "" || key[0] == '#':
		case key == "seed:":
			h.Seed, err = strconv.ParseUint(value, 10, 64)
		case key == "network:":
			h.Setup, err = parseSetup(value)
		case key == "-":
			var a Action
			a, err = parseAction(value)
			h.Actions = append(h.Actions, a)
		default:
			err = errors.New(`a line must start with "seed:", "network:", "-" or "#"`)
		}
		if err != nil {
			return History{}, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return h, nil
}

var validatorsText = regexp.MustCompile(`^(?:five validators|validators with the stakes \[([\d ]+)\])(?: in (\d) clusters)?$`)

func parseSetup(text string) (s Setup, err error) {
	parts := strings.Split(text, ", ")
	match := validatorsText.FindStringSubmatch(parts[0])
	if len(match) < 2 || len(strings.Fields(match[1])) > MaxValidators {
		return s, fmt.Errorf("%q does not describe 1 to %d validators", parts[0], MaxValidators)
	}
	for i, stake := range strings.Fields(match[1]) {
		s.Stakes[i] = int64(number(stake))
	}
	s.Clusters = number(match[2])
	for _, part := range parts[1:] {
		if !s.set(part) {
			return s, fmt.Errorf("unknown property of a network: %q", part)
		}
	}
	return s, nil
}

// set applies one property of a network, and reports whether the property exists.
func (s *Setup) set(property string) bool {
	for _, o := range s.Options() {
		if o.Name == property {
			*o.On = true
			return true
		}
	}
	for _, q := range s.Quantities() {
		if value, ok := strings.CutPrefix(property, q.Name+"="); ok {
			*q.Value = number(value)
			return strconv.Itoa(*q.Value) == value
		}
	}
	switch property {
	case string(Star), string(Line), string(PodNames):
		s.Topology = Topology(property)
	case string(HiddenHome), string(WrongMount), string(HiddenWrongMount), string(ResettingScript):
		s.Storage = Storage(property)
	case string(SentriesTogether), string(SentriesApart), string(SentriesAsReplicas):
		s.Sentries = Sentries(property)
	case string(FollowersTogether), string(FollowersApart):
		s.Followers = Followers(property)
	default:
		return false
	}
	return true
}

func (a *Action) arguments() []Quantity {
	return []Quantity{{"validator", &a.Validator}, {"n", &a.N}, {"cluster", &a.Cluster}, {"other", &a.Other}, {"during", &a.During}, {"at", &a.At}}
}

func formatAction(a Action) string {
	text := a.String()
	for i, argument := range a.arguments() {
		without := a
		*without.arguments()[i].Value = 0
		if without != a && without.String() == a.String() {
			text += fmt.Sprintf(" [%s=%d]", argument.Name, *argument.Value)
		}
	}
	return text
}

var (
	// actionText matches what formatAction puts around the text of a kind.
	actionText = regexp.MustCompile(`^(?:after effect (?P<during>\d+) of the previous command: |after "(?P<duringEffect>[^"]+)": )?` +
		`(?:wait (?P<delay>\S+); )?(?:in cluster (?P<cluster>[a-z]): )?` +
		`(?P<kind>.*?)(?P<dry> --dry-run)?(?P<pause> --allow-pause)?(?P<once>, without a retry)?` +
		`(?: \((?P<interruption>[a-z ]+) (?:effect (?P<at>\d+)|"(?P<atEffect>[^"]+)")\))?(?P<hidden>(?: \[\w+=\d+\])*)$`)

	kindTexts = sync.OnceValue(func() map[Kind]*regexp.Regexp {
		placeholders := strings.NewReplacer(
			"NAME", `validator-(?P<validator>\d+)`, "for N s", `(?:for (?P<n>\d+) s|until the commands have ended)`, "N", `(?P<n>\d+)`,
			"CLUSTER", `(?P<cluster>[a-z])`, "OTHER", `(?P<other>[a-z])`,
		)
		texts := map[Kind]*regexp.Regexp{}
		for _, k := range append(Kinds(), UpgradeProposed, RollCrashingOne, RollStarved, RollOneKept, RollOutdated, ReorderAndForget, BreakImage, ResetManagers, SetWrongProbe, Nothing) {
			pattern := placeholders.Replace(regexp.QuoteMeta(string(k)))
			if strings.Contains(string(k), "NAME") {
				pattern += `(?P<next> validator-\d+)?`
			}
			texts[k] = regexp.MustCompile("^" + pattern + "$")
		}
		return texts
	})
)

func parseAction(text string) (a Action, err error) {
	parts := map[string]string{}
	capture(actionText, text, parts)
	for k, pattern := range kindTexts() {
		if capture(pattern, parts["kind"], parts) {
			a.Kind = k
		}
	}
	if a.Kind == "" {
		return a, fmt.Errorf("unknown action %q", parts["kind"])
	}
	for hidden := range strings.FieldsSeq(parts["hidden"]) {
		name, value, _ := strings.Cut(strings.Trim(hidden, "[]"), "=")
		parts[name] = value
	}
	for _, argument := range a.arguments() {
		*argument.Value = number(parts[argument.Name])
	}
	a.AndNext, a.DryRun, a.AllowPause = parts["next"] != "", parts["dry"] != "", parts["pause"] != ""
	a.NoRetry = parts["once"] != ""
	a.DuringEffect, a.AtEffect = Effect(parts["duringEffect"]), Effect(parts["atEffect"])
	a.Interruption = Interruption(parts["interruption"])
	if a.Interruption != "" && !slices.Contains(interruptions, a.Interruption) {
		return a, fmt.Errorf("unknown interruption %q", a.Interruption)
	}
	if parts["delay"] != "" {
		if a.Delay, err = time.ParseDuration(parts["delay"]); err != nil {
			return a, err
		}
	}
	// No part of the text may be ignored.
	if understood := formatAction(a); understood != text {
		return a, fmt.Errorf("%q would be played as %q", text, understood)
	}
	return a, nil
}

// capture reports whether a pattern matches, and adds its named groups to parts.
func capture(pattern *regexp.Regexp, text string, parts map[string]string) bool {
	match := pattern.FindStringSubmatch(text)
	for i, group := range match {
		parts[pattern.SubexpNames()[i]] = group
	}
	return match != nil
}

// number returns the value of digits, the index of a ClusterName, or 0 for any other text.
func number(text string) int {
	if len(text) == 1 && text[0] >= 'a' {
		return int(text[0] - 'a')
	}
	n, _ := strconv.Atoi(text)
	return n
}
