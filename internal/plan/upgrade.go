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
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Upgrading describes a chain upgrade. It is stored in the status, because x/upgrade no longer reports the plan
// after its height.
type Upgrading struct {
	chain.Upgrade
	// Image is the image to write into the pod template; empty if the template already has it.
	Image string `json:"image,omitempty"`
	From  string `json:"from,omitempty"` // the template's image before
	// Requested is the image of the entry in spec.upgrades. Entered is true if the Rollcall version that made the
	// plan writes such entries.
	Requested string `json:"requested,omitempty"`
	Entered   bool   `json:"entered,omitempty"`
	// Itself is true if the nodes switch binaries themselves, as with Cosmovisor, and no pod is replaced.
	Itself bool  `json:"itself,omitempty"`
	Ours   int64 `json:"ours"`  // voting power of this network's validators
	Total  int64 `json:"total"` // power of the whole set; 0 if it is unknown
	// LockSeconds shortens the lock's TTL for this run; 0 keeps it.
	LockSeconds int32 `json:"lockSeconds,omitempty"`
	// Vote describes the proposal and the votes that the run sends first; empty if the chain plans the upgrade.
	Vote string `json:"vote,omitempty"`
	// HeightRule describes how the height relates to the vote; empty unless the run submits the proposal.
	HeightRule string `json:"heightRule,omitempty"`
	// Warnings are printed with the plan, and not recorded.
	Warnings []remedy.Advice `json:"-"`
	// cosmovisor is the result of CosmovisorWarnings.
	cosmovisor []remedy.Advice
}

// Asked has the inputs for selecting the upgrade that a run performs.
type Asked struct {
	Height     int64         // the requested height; 0 for the next upgrade
	Planned    chain.Upgrade // the chain's plan; zero if there is none, or no node responds
	Unfinished chain.Upgrade // of the last run, if that was an upgrade that didn't succeed
	Head       int64         // the highest block; 0 when no node answers
}

// Next returns the upgrade to perform. A past upgrade is selected only if the user specifies its height or an
// earlier run has started it, because some validators may still be stopped at that height.
func (a Asked) Next() (chain.Upgrade, error) {
	past := func(u chain.Upgrade) bool { return u.Height > 0 && (a.Head == 0 || a.Head >= u.Height) }
	switch {
	case a.Planned.Height > 0 && a.Height > 0 && a.Height != a.Planned.Height:
		return chain.Upgrade{}, fault.New(fault.Config, "the chain plans upgrade %s at height %d, not at %d",
			strconv.Quote(a.Planned.Name), a.Planned.Height, a.Height).
			Hint("omit the height, or specify the planned height")
	case a.Planned.Height > 0:
		return a.Planned, nil
	case past(a.Unfinished) && (a.Height == 0 || a.Height == a.Unfinished.Height):
		return a.Unfinished, nil
	case a.Height > 0 && (a.Head == 0 || a.Head > a.Height):
		return chain.Upgrade{Height: a.Height}, nil
	}
	return chain.Upgrade{}, fault.New(fault.Config, "the chain has no upgrade planned; it is at height %d", a.Head).
		Hint("wait until the proposal has passed, add --propose NAME to vote with your own validators, or add --halt-height for an upgrade without a vote; "+
			"to deploy a pod template that needs no upgrade height, run: %s", remedy.Roll())
}

// MakeUpgrade plans an upgrade of the pods in scope that lack the image or, without an image, the
// template. begun is true when an earlier run has started it.
func MakeUpgrade(c *census.Census, scope roster.Ordinals, u chain.Upgrade, begun bool, image string) (*Plan, error) {
	up := &Upgrading{Upgrade: u, Requested: image, Entered: true, Total: c.Power.Total, cosmovisor: CosmovisorWarnings(c.Units, scope)}
	validators := len(c.Units.Order.ValidatorsOf(scope))
	p := &Plan{
		Operation: operation.Upgrade, Wanted: validators, Replicas: validators, Height: c.Height, Interval: c.Interval.Round(time.Millisecond).String(),
		Rolling: &Rolling{Ordinals: scope, Fresh: true, Upgrade: up},
	}
	var itself []census.Validator
	for _, o := range scope {
		unit, v := c.Units.Each[o], census.Validator{Ordinal: o}
		if found := c.Get(o); found != nil {
			v = *found
		}
		up.From = cmp.Or(up.From, unit.Image)
		if !roster.IsFurther(o) {
			up.Ours += v.Power()
		}
		lacks := image != "" && unit.Image != image
		if lacks && (up.Image == "" || !v.Follower()) {
			up.Image, up.From = image, unit.Image
		}
		switch {
		case !unit.Asked:
		case !lacks && !unit.Old:
			if unit.MaySwitch() && c.Height <= u.Height {
				itself = append(itself, v)
			}
		case v.Node == nil || v.Node.Height <= u.Height:
			p.addChange(c, v, "new binary", v.Power())
		case !begun:
			return nil, fault.New(fault.Config, "%s is at height %d, and has already passed the upgrade at height %d",
				c.Title(o), v.Node.Height, u.Height).
				Hint("to deploy a new pod template after the upgrade, run: %s", remedy.Roll())
		}
	}
	if p.Empty() && len(itself) > 0 {
		p.Rolling.Upgrade.Itself = true
		if c.Units.MayHideCosmovisor(c.Units.Order.ValidatorsOf(scope)) {
			up.cosmovisor = append(up.cosmovisor, remedy.Text(UnconfirmedCosmovisor))
		}
		for _, v := range itself {
			p.addChange(c, v, "self-upgrade", v.Power())
		}
	}
	if p.Empty() && !begun && c.Height <= u.Height {
		return nil, fault.New(fault.Config, "there is nothing to deploy for upgrade %s at height %d: all pods have the current pod template, with image %s",
			strconv.Quote(u.Name), u.Height, up.From).
			Hint("specify the new image, %s; if cosmovisor switches the binary, set spec.workload.cosmovisor to true",
				stagingAdvice(c.Units.Order))
	}
	if left := u.Height - c.Height; left > 0 && c.Interval > 0 {
		p.Takes = census.Blocks(int(left), c.Interval)
	}
	return p, nil
}

// write writes the first lines of an upgrade's plan.
func (u *Upgrading) write(w io.Writer, p *Plan) {
	when := ", the current height"
	switch {
	case p.Takes != "":
		when = ", in " + p.Takes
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
	image := u.From + ", with the pending pod template"
	if u.Image != "" {
		image = u.From + " -> " + u.Image
	}
	if u.Itself {
		fmt.Fprintf(w, "Image: %s switches to the new binary itself; no pod is replaced\n", u.From)
	} else {
		fmt.Fprintf(w, "Image: %s; %s replaced concurrently, and cannot be rolled back after that block\n",
			image, CountAre(len(p.Changes), "pod"))
	}
	if u.Total > 0 {
		fmt.Fprintf(w, "Power: this network has %d of %d; the chain continues when more than %d runs the new version\n",
			u.Ours, u.Total, 2*u.Total/3)
	}
	writeWarnings(w, u.cosmovisor)
	writeWarnings(w, u.Warnings)
}

func writeWarnings(w io.Writer, warnings []remedy.Advice) {
	for _, text := range warnings {
		fmt.Fprintf(w, "Warning: %s\n", text)
	}
}

// KeepsPods reports whether the plan is an upgrade whose nodes switch binaries inside their pods.
func (p *Plan) KeepsPods() bool { return p.Operation == operation.Upgrade && p.Rolling.Upgrade.Itself }

func stagingAdvice(order roster.Order) string {
	if order.HasDeployments() {
		return "and do not put it in a Deployment, which would start it immediately"
	}
	return "or put it in the pod template, which is not deployed before the height"
}

// Repeats reports whether p is the same upgrade as an earlier plan, which may be nil, and has no new warning.
func (p *Plan) Repeats(earlier *Plan) bool {
	if earlier == nil || p.Operation != operation.Upgrade || earlier.Operation != operation.Upgrade {
		return false
	}
	now, then := p.Rolling.Upgrade, earlier.Rolling.Upgrade
	sameAction := func(a, b Change) bool { return a.Pod == b.Pod && a.Transaction == b.Transaction }
	sameUpgrade := now.Name == then.Name && now.Height == then.Height && now.Image == then.Image
	return sameUpgrade &&
		slices.EqualFunc(p.Changes, earlier.Changes, sameAction) && sets.New(earlier.AllWarnings()...).HasAll(p.AllWarnings()...)
}

// AllWarnings returns the warnings of the plan and of its parts.
func (p *Plan) AllWarnings() (all []remedy.Advice) {
	if p.Rolling != nil && p.Rolling.Upgrade != nil {
		all = slices.Concat(p.Rolling.Upgrade.cosmovisor, p.Rolling.Upgrade.Warnings)
	}
	if p.Recovering != nil {
		all = append(all, p.Recovering.Warnings...)
	}
	return append(all, p.Warnings...)
}
