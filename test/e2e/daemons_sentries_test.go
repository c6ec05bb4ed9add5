//go:build e2e

package e2e

import "testing"

// matrixSentries is operateBehindSentries with pocketd. One release of it has no upgrade to vote for.
func matrixSentries(t *testing.T, s *sentrySite) {
	release := buildRelease(t, "pocketd", "pocketd")
	first, forked, fixed := release.image(t, "first"), release.image(t, "forked"), release.image(t, "fixed")
	s.cli, s.command, s.prefix, s.denom = release.path, release.command, release.Prefix, release.Denom
	s.start(t, first, fourBehindSentries)
	s.patchResource(t, `{"spec": {"chain": {"options": {"haltHeightVariable": "POCKETD_HALT_HEIGHT"}}}}`) // this build reports no name
	s.upgradeAtHaltHeight(t, forked, s.roll(t))
	s.recoverFrom(t, "FLAGS=--halt-height=", fixed)
}
