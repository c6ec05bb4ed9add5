package plan

import "github.com/rollcall-dev/rollcall/internal/operation"

// This file reads the plans that earlier releases have stored.

// storedOperation returns the operation's name for a stored plan; empty if it cannot be determined. Earlier Rollcall
// releases stored plans without the name, so it is inferred from the fields that are set. No other code may infer it in
// this way.
func storedOperation(p Plan) string {
	switch {
	case p.Operation != "":
		return p.Operation
	case p.RollingRestart != nil && p.RollingRestart.Upgrade != nil:
		return operation.Upgrade
	case p.NewKeyAddress != "":
		return operation.Rotate
	case p.RollingRestart != nil:
		return operation.Roll
	case p.Handover != nil:
		return operation.Handover
	case p.Resync != nil:
		return operation.Resync
	case p.Recovery != nil:
		return operation.Recover
	}
	return ""
}

// UndeclaredImage returns the image of an upgrade that was planned by a release without spec.upgrades. ok is false for any
// other plan, whose image is in that list.
func (p *Plan) UndeclaredImage(upgradeName string) (image string, ok bool) {
	switch rolling := p.RollingRestart; {
	case p.Request != nil && !p.Request.UsesSpecUpgrades:
		return p.Request.Image, true
	case rolling != nil && rolling.Upgrade != nil && rolling.Upgrade.Name == upgradeName && !rolling.Upgrade.UsesSpecUpgrades:
		return rolling.Upgrade.Image, true
	}
	return "", false
}
