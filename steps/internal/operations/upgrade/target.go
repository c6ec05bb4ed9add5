package upgrade

import (
	"context"
	"errors"
	"regexp"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// ErrHaltHeightUnset reports that some nodes lack the upgrade's halt height. A rolling restart must set the height
// first.
var ErrHaltHeightUnset = errors.New("the nodes do not have the halt height yet")

// Target holds the parameters of the upgrade that a user has requested.
type Target struct {
	Image      string `desc:"upgrade and recover only: image of the new binary; if empty, the image in the pod template is used"`
	Height     int    `desc:"upgrade only: height at which the upgrade must be planned when the run starts; if empty, any height is accepted"`
	HaltHeight int    `split_words:"true" desc:"upgrade only: for an upgrade without a vote, the first block that the new binary executes"`
	Propose    string `desc:"upgrade only: name of the upgrade that the run proposes and votes for, unless the chain already plans it"`
}

// upgradeNamePattern matches the upgrade names that fit into a proposal's title. It rejects a leading or trailing
// space: such a name would match no handler in the new binary, and the chain would stay halted.
var upgradeNamePattern = regexp.MustCompile(`^[[:graph:]]([[:print:]]{0,126}[[:graph:]])?$`)

func (t Target) checkProposal() error {
	switch {
	case t.Propose == "":
	case !upgradeNamePattern.MatchString(t.Propose):
		return fault.New(fault.Config, "invalid upgrade name %+.140q: must be at most 128 printable ASCII characters, without a space at either end",
			t.Propose).
			WithAdvice("specify the name of the new binary's upgrade handler")
	case t.HaltHeight != 0:
		return fault.New(fault.Config, "an upgrade at a halt height has no proposal").WithAdvice("omit either --propose or --halt-height")
	}
	return nil
}

// addHaltHeightEntry adds an upgrade at a halt height to the session's in-memory copy of spec.upgrades, so that the
// upgrade can be planned and checked before it is stored. It returns the target with Height set to the halt height.
func (t Target) addHaltHeightEntry(session *step.Session) (Target, error) {
	if t.HaltHeight == 0 {
		return t, nil
	}
	entry := plan.HaltHeightUpgradeSpec(int64(t.HaltHeight), t.Image)
	switch existingHeight := plan.NextHaltHeight(session.Network, session.Network.Status.Height); {
	case t.HaltHeight < 0 || t.Image == "" || t.Height != 0:
		return t, fault.New(fault.Config, "an upgrade without a vote takes an image and a positive halt height, and no expected height").
			WithAdvice("run: %s", remedy.UpgradeTo("IMAGE").WithParameter(operation.ParamHaltHeight, "HEIGHT"))
	case existingHeight != 0 && existingHeight != entry.HaltHeight:
		return t, fault.New(fault.Refused, "spec.upgrades already has an upgrade at halt height %d", existingHeight).
			WithAdvice("wait for that upgrade, or %s: %s", remedy.RemoveUpgrade.WithText("remove its entry"), edit.Network(session.Network))
	case session.LockHold == nil && network.UpgradeEntry(session.Network, entry.Name) == nil:
		session.Network.Spec.Upgrades = append(session.Network.Spec.Upgrades, entry)
	}
	t.Height = t.HaltHeight
	return t, nil
}

// adviseSignalling replaces cause, the error for a missing x/upgrade plan, with better advice if the chain upgrades by
// signalling. On such a chain, such as Celestia, the validators announce the new version, and the chain does not halt.
func adviseSignalling(ctx context.Context, session *step.Session, observed *Observation, cause error) error {
	reporter, ok := session.Adapter.(chain.UpgradeSignalReporter)
	if !ok || cause == nil || observed.Head == 0 || observed.Planned.Height > 0 {
		return cause
	}
	signal, err := reporter.SignalledUpgrade(ctx, observed.HeadEndpoint)
	advice := remedy.New("put the new image into the pod template, and deploy it before that height: %s", remedy.RollOutdated())
	if session.Layout.HasDeployments() && !session.Network.PausesRollouts() {
		advice = remedy.New("%s; an edit restarts a Deployment immediately, so edit one at a time, and after each run: %s",
			advice, remedy.Verify())
	}
	switch {
	case err != nil:
		return cause
	case signal.Height > 0:
		return fault.New(fault.Config,
			"the chain upgrades by signalling, without a halt: app version %d takes effect at height %d, and the chain is at height %d",
			signal.Version, signal.Height, observed.Head).
			WithAdvice("%s", advice)
	}
	return fault.New(fault.Config, "the chain upgrades by signalling, without a halt, and has not scheduled a height yet").WithAdvice("%s", advice)
}
