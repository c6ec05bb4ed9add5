package plan

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Upgrade describes a chain upgrade. It is stored in the status, because x/upgrade no longer reports an upgrade once
// the chain has passed its height.
type Upgrade struct {
	chain.Upgrade
	// Image is the image to write into the pod template; empty if the template already has it.
	Image         string `json:"image,omitempty"`
	PreviousImage string `json:"from,omitempty"` // the template's image before the upgrade
	// RequestedImage is the image of the entry in spec.upgrades. UsesSpecUpgrades is true if there is one; see Plan.UndeclaredImage.
	RequestedImage   string `json:"requested,omitempty"`
	UsesSpecUpgrades bool   `json:"entered,omitempty"`
	// SwitchesInPlace is true if the nodes switch binaries themselves, as with Cosmovisor, and no pod is replaced.
	SwitchesInPlace bool  `json:"itself,omitempty"`
	ManagedPower    int64 `json:"ours"`  // voting power of this network's validators
	TotalPower      int64 `json:"total"` // power of the whole set; 0 if it is unknown
	// LockSeconds is a shorter TTL for the network's lock during this run; 0 keeps the usual TTL.
	LockSeconds int32 `json:"lockSeconds,omitempty"`
	// Vote describes the governance proposal and the votes that the run sends first; empty if the chain already has the
	// upgrade plan.
	Vote string `json:"vote,omitempty"`
	// HeightRule describes how the upgrade's height relates to the voting period; empty unless the run submits the
	// proposal.
	HeightRule string `json:"heightRule,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
	// cosmovisorWarnings is the result of CosmovisorWarnings.
	cosmovisorWarnings []remedy.Advice
}

// UpgradeSelection has the inputs for selecting the upgrade that a run performs.
type UpgradeSelection struct {
	Height     int64         // the requested height; 0 for the next upgrade
	Planned    chain.Upgrade // the chain's plan; zero if there is none, or no node responds
	Unfinished chain.Upgrade // the upgrade of the last run, if that run did not succeed
	Head       int64         // the highest block; 0 if no node responds
}

// Select returns the upgrade to perform. That can be an upgrade whose height has passed, because some validators may
// still be stopped at that height. Such an upgrade is selected only if the user specifies its height, or if an earlier
// run has started it.
func (a UpgradeSelection) Select() (chain.Upgrade, error) {
	isPast := func(u chain.Upgrade) bool { return u.Height > 0 && (a.Head == 0 || a.Head >= u.Height) }
	switch {
	case a.Planned.Height > 0 && a.Height > 0 && a.Height != a.Planned.Height:
		return chain.Upgrade{}, fault.New(fault.Config, "the chain plans upgrade %s at height %d, not at %d",
			strconv.Quote(a.Planned.Name), a.Planned.Height, a.Height).
			WithAdvice("omit the height, or specify the planned height")
	case a.Planned.Height > 0:
		return a.Planned, nil
	case isPast(a.Unfinished) && (a.Height == 0 || a.Height == a.Unfinished.Height):
		return a.Unfinished, nil
	case a.Height > 0 && (a.Head == 0 || a.Head > a.Height):
		return chain.Upgrade{Height: a.Height}, nil
	}
	return chain.Upgrade{}, fault.New(fault.Config, "the chain has no upgrade planned; it is at height %d", a.Head).
		WithAdvice("wait until the proposal has passed, add --propose NAME to vote with your own validators, or add --halt-height for an upgrade without a vote; "+
			"to deploy a pod template that needs no upgrade height, run: %s", remedy.RollOutdated())
}

// MakeUpgrade plans an upgrade of the nodes that scope lists. A pod is replaced if it lacks the given image, which can
// be empty, or the current pod template. hasBegun is true if an earlier run has started the upgrade.
func MakeUpgrade(observed *census.Census, scope roster.Ordinals, upgrade chain.Upgrade, hasBegun bool, image string) (*Plan, error) {
	details := &Upgrade{Upgrade: upgrade, RequestedImage: image, UsesSpecUpgrades: true, TotalPower: observed.Power.Total,
		cosmovisorWarnings: CosmovisorWarnings(observed.NodeStates, scope)}
	validators := len(observed.NodeStates.Layout.ValidatorsOf(scope))
	p := &Plan{
		Operation: operation.Upgrade, DesiredCount: validators, Replicas: validators,
		Height: observed.Height, Interval: observed.BlockInterval.Round(time.Millisecond).String(),
		RollingRestart: &RollingRestart{Ordinals: scope, DeploysTemplate: true, Upgrade: details},
	}
	var switchingInPlace []census.Validator
	for _, ordinal := range scope {
		state, v := observed.NodeStates.ByOrdinal[ordinal], census.Validator{Ordinal: ordinal}
		if found := observed.Get(ordinal); found != nil {
			v = *found
		}
		details.PreviousImage = cmp.Or(details.PreviousImage, state.TemplateImage)
		if !roster.IsAuxiliary(ordinal) {
			details.ManagedPower += v.Power()
		}
		lacksImage := image != "" && state.TemplateImage != image
		if lacksImage && (details.Image == "" || !v.IsFollower()) {
			details.Image, details.PreviousImage = image, state.TemplateImage
		}
		switch {
		case !state.ExpectsPod:
		case !lacksImage && !state.IsOutdated:
			if state.MightRunCosmovisor() && observed.Height <= upgrade.Height {
				switchingInPlace = append(switchingInPlace, v)
			}
		case v.Node == nil || v.Node.Height <= upgrade.Height:
			p.addChange(observed, v, "new binary", v.Power())
		case !hasBegun:
			return nil, fault.New(fault.Config, "%s is at height %d, and has already passed the upgrade at height %d",
				observed.DisplayName(ordinal), v.Node.Height, upgrade.Height).
				WithAdvice("to deploy a new pod template after the upgrade, run: %s", remedy.RollOutdated())
		}
	}
	if p.Empty() && len(switchingInPlace) > 0 {
		p.RollingRestart.Upgrade.SwitchesInPlace = true
		if observed.NodeStates.IsCosmovisorUncertain(observed.NodeStates.Layout.ValidatorsOf(scope)) {
			details.cosmovisorWarnings = append(details.cosmovisorWarnings, remedy.Text(UnconfirmedCosmovisorWarning))
		}
		for _, v := range switchingInPlace {
			p.addChange(observed, v, "self-upgrade", v.Power())
		}
	}
	if p.Empty() && !hasBegun && observed.Height <= upgrade.Height {
		return nil, fault.New(fault.Config, "there is nothing to deploy for upgrade %s at height %d: all pods have the current pod template, with image %s",
			strconv.Quote(upgrade.Name), upgrade.Height, details.PreviousImage).
			WithAdvice("specify the new image, %s; if cosmovisor switches the binary, set spec.workload.cosmovisor to true",
				imageInTemplateAdvice(observed.NodeStates))
	}
	if blocksLeft := upgrade.Height - observed.Height; blocksLeft > 0 && observed.BlockInterval > 0 {
		p.EstimatedDuration = census.FormatBlocks(int(blocksLeft), observed.BlockInterval)
	}
	return p, nil
}

// write writes the first lines of an upgrade's plan.
func (u *Upgrade) write(w io.Writer, p *Plan) {
	when := ", the current height"
	switch {
	case p.EstimatedDuration != "":
		when = ", in " + p.EstimatedDuration
	case p.Height > u.Height:
		when = ", which has passed"
	}
	fmt.Fprintf(w, "Plan: upgrade %s at height %d%s\n", strconv.Quote(u.Name), u.Height, when)
	if u.Vote != "" {
		fmt.Fprintf(w, "Vote:  %s\n", u.Vote)
		fmt.Fprintf(w, "Name:  the chain halts unless the new binary has the upgrade handler %q, and the running binary lacks it\n", u.Name)
	}
	if u.HeightRule != "" {
		fmt.Fprintf(w, "Height: %s\n", u.HeightRule)
	}
	if p.Empty() {
		return
	}
	image := u.PreviousImage + ", with the pending pod template"
	if u.Image != "" {
		image = u.PreviousImage + " -> " + u.Image
	}
	if u.SwitchesInPlace {
		fmt.Fprintf(w, "Image: %s switches to the new binary itself; no pod is replaced\n", u.PreviousImage)
	} else {
		fmt.Fprintf(w, "Image: %s; %s replaced concurrently, and cannot be rolled back after that block\n",
			image, CountNounWithVerb(len(p.Changes), "pod"))
	}
	if u.TotalPower > 0 {
		fmt.Fprintf(w, "Power: this network has %d of %d; the chain continues when more than %d runs the new version\n",
			u.ManagedPower, u.TotalPower, 2*u.TotalPower/3)
	}
	writeWarnings(w, u.cosmovisorWarnings)
	writeWarnings(w, u.Warnings)
}

func writeWarnings(w io.Writer, warnings []remedy.Advice) {
	for _, text := range warnings {
		fmt.Fprintf(w, "Warning: %s\n", text)
	}
}

// UpgradesInPlace reports whether the plan is an upgrade whose nodes switch binaries inside their pods.
func (p *Plan) UpgradesInPlace() bool {
	return p.Operation == operation.Upgrade && p.RollingRestart.Upgrade.SwitchesInPlace
}

// imageInTemplateAdvice returns the part of an error message that explains whether the new image can be put into the pod
// template in advance.
func imageInTemplateAdvice(states *workload.NodeStates) string {
	if slices.ContainsFunc(states.ExpectedNodes(), func(ordinal int) bool { return states.ByOrdinal[ordinal].CanPause }) {
		return "and do not put it in a Deployment that is not paused, which would start it immediately"
	}
	return "or put it in the pod template, which is not deployed before the height"
}

// IsSameUpgradeAs reports whether p plans the same upgrade as an earlier plan, and adds no warning to it. earlier may
// be nil.
func (p *Plan) IsSameUpgradeAs(earlier *Plan) bool {
	if earlier == nil || p.Operation != operation.Upgrade || earlier.Operation != operation.Upgrade {
		return false
	}
	current, previous := p.RollingRestart.Upgrade, earlier.RollingRestart.Upgrade
	sameAction := func(a, b Change) bool { return a.Pod == b.Pod && a.Action == b.Action }
	sameUpgrade := current.Name == previous.Name && current.Height == previous.Height && current.Image == previous.Image
	return sameUpgrade &&
		slices.EqualFunc(p.Changes, earlier.Changes, sameAction) && sets.New(earlier.AllWarnings()...).HasAll(p.AllWarnings()...)
}

// AllWarnings returns the warnings of the plan and of its parts.
func (p *Plan) AllWarnings() (all []remedy.Advice) {
	if p.RollingRestart != nil && p.RollingRestart.Upgrade != nil {
		all = slices.Concat(p.RollingRestart.Upgrade.cosmovisorWarnings, p.RollingRestart.Upgrade.Warnings)
	}
	if p.Recovery != nil {
		all = append(all, p.Recovery.Warnings...)
	}
	return append(all, p.Warnings...)
}
