package release

import (
	"errors"
	"fmt"
	"strings"
)

// Release is a release of Argo Workflows that can be built.
type Release struct {
	// Line is the line of releases that it stands for, as people ask for it.
	Line string
	// Module and Version name the published Go module, and Sum is its checksum as
	// in a go.sum.
	Module, Version, Sum string

	commit, date string // what the module proxy reports as the version's origin, if anything
	additions    []addition
}

// releases are those that can be built, the demo's first.
var releases = []Release{
	{
		Line: "3.7", Module: "github.com/argoproj/argo-workflows/v3", Version: "v3.7.18",
		Sum:    "h1:B8v2GIBCqUATiqrI3NaLGDplT2Id18bIruebwSXkFZI=",
		commit: "66e32e5cc367f223e2ecf4fbe852b95eaed83034", date: "2026-08-14T07:11:57Z",
		additions: []addition{linuxSignals("osspecific"), webUI},
	},
	{
		Line: "3.6", Module: "github.com/argoproj/argo-workflows/v3", Version: "v3.6.18",
		Sum:    "h1:sj6C/9f1zN5FeL9auprHFNo2w6J8b/dMzqV81YNNdhY=",
		commit: "4f91e5d7e3a97c8e660d07d95a1fceea01fe9f72", date: "2026-01-28T13:58:02Z",
		additions: []addition{linuxSignals("os-specific")},
	},
	{
		Line: "4.1", Module: "github.com/argoproj/argo-workflows/v4", Version: "v4.1.8",
		Sum:    "h1:VhvPER/w6nD3QL1gEsXMY25duqGc2JsZhQQ+dBD3PQw=",
		commit: "unknown", date: "2026-12-18T15:28:41Z",
		additions: []addition{linuxSignals("osspecific"), webUI},
	},
}

// ErrUnknown is returned for a release that can't be built.
var ErrUnknown = errors.New("unknown release of Argo Workflows")

// Find returns the release that a person asks for: by its line ("3.6"), by the
// number that the line begins with ("4", "4.x"), or by its whole version. Nothing
// asks for the demo's lean build.
func Find(asked string) (Release, error) {
	want := strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(asked)), "v"), ".x")
	if want == "" || want == leanLine {
		return releases[0].lean(), nil
	}
	for _, r := range releases {
		if strings.HasPrefix(r.Version+".", "v"+want+".") {
			return r, nil
		}
	}
	return Release{}, fmt.Errorf("%w: %q: use %s", ErrUnknown, asked, strings.Join(Lines(), ", "))
}

// Of returns the release with the line of a Name; the patches may differ.
func Of(version string) (Release, bool) {
	if strings.HasSuffix(version, "-"+leanLine) {
		return releases[0].lean(), true
	}
	for _, r := range releases {
		if strings.HasPrefix(version, "v"+r.Line+".") {
			return r, true
		}
	}
	return Release{}, false
}

// Lines lists the releases without their patches, the demo's first.
func Lines() []string {
	var lines []string
	for _, r := range releases {
		lines = append(lines, r.Line)
	}
	return lines
}
