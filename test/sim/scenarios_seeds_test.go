//go:build sim

package sim

import "github.com/rollcall-dev/rollcall/test/history"

// Seeds beyond the sample of CI. Each reaches a rule that no other scenario needs.
var _ = addScenarios(map[string]history.History{
	"foreign-operator":                      history.Worlds(2133),
	"halt-height-removal":                   history.Worlds(2556),
	"halt-height-removal-with-bad-settings": history.Worlds(2611),
	"lock-expiry-with-failed-reads":         history.Worlds(2398),
	"stalled-handover-of-a-jailed-node":     history.Worlds(2178),
	"halt-after-a-halt":                     history.Worlds(2193),
	"advice-of-a-repair":                    history.Worlds(2308),
	"advice-on-a-halted-chain":              history.Worlds(2359),
	"advice-after-a-pause":                  history.Pauses(37),
	"arrival-of-a-relay":                    history.Worlds(2651),
	"scale-up-behind-a-moved-key":           history.Worlds(2833),
	"two-stalled-restarts":                  history.Worlds(253),
	"panic-after-a-stalled-upgrade":         history.Worlds(488),
	"new-pod-with-an-outdated-template":     history.Worlds(575),
	"handover-beside-a-supermajority":       history.Worlds(4433),
	"restart-after-missed-votes":            history.Worlds(4231),
	"stalled-handover-below-an-upgrade":     history.Worlds(4199),
	"rotation-with-a-slow-stop":             history.Worlds(4295),
	"scale-down-of-a-jailed-validator":      history.Worlds(3608),
	"halt-just-before-an-upgrade":           history.Worlds(3055),
	"late-deadline":                         history.Worlds(4867),
	"trial-of-a-returning-pod":              history.Worlds(4563),
	"early-binary-of-another-template":      history.Worlds(4278),
	"new-validator-with-old-data":           history.Worlds(3438),
	"members-beside-an-unreleased-key":      history.Worlds(898),
	"drain-of-a-relay":                      history.Worlds(4503),
	"template-edit-before-a-redial":         history.Worlds(3565),
	"shared-template-edit-before-a-redial":  history.Worlds(2777),
	"upgrade-without-any-node":              history.Worlds(4400),
	"new-validator-that-diverges":           history.Worlds(4737),
	"reapplied-template-before-the-image":   history.Worlds(4532),
	"new-validator-without-peers":           history.Pauses(68),
	"recovery-after-a-rotation":             history.Worlds(3325),
	"standby-of-a-silent-validator":         history.Worlds(3887),
	"halt-height-with-a-hub":                history.Worlds(4257),
	"pod-behind-a-stalled-handover":         history.Worlds(4591),
	"copy-that-missed-the-release":          history.Clusters(2394),
})
