package cli

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// verdictSummary is the evaluation of the network's health, in JSON and YAML output.
type verdictSummary struct {
	State           verdict.State `json:"state"`
	Reason          census.Reason `json:"reason"`
	Message         string        `json:"message"`
	Expected        int           `json:"expected"`
	Signing         int           `json:"signing"`
	FaultsTolerated int           `json:"faultsTolerated"`
}

// liveStatus is what the nodes report now.
type liveStatus struct {
	Height     int64           `json:"height"`
	Halted     bool            `json:"halted"`
	Health     census.Verdict  `json:"health"`
	Validators []liveValidator `json:"validators"`
	Followers  []liveFollower  `json:"followers,omitempty"`
}

type liveValidator struct {
	Name     string             `json:"name"`
	Cluster  string             `json:"cluster,omitempty"`
	Unknown  bool               `json:"unknown,omitempty"` // its cluster cannot be read
	Address  string             `json:"address"`
	State    v1alpha1.BondState `json:"state"`
	Power    int64              `json:"power"` // 0 outside the consensus set
	Signing  bool               `json:"signing"`
	Standing verdict.Standing   `json:"standing"`
	Health   census.Verdict     `json:"health"`
	Nodes    []liveNode         `json:"nodes,omitempty"` // set if several nodes share the validator's remote signer
}

type liveNode struct {
	Name    string `json:"name"`
	Serving bool   `json:"serving"`
	Problem string `json:"problem,omitempty"`
}

func liveNodes(c *census.Census, v census.Validator) (all []liveNode) {
	for _, node := range c.NodesOf(v) {
		if node.SharesSigner {
			all = append(all, liveNode{c.Units.Order.Name(node.Ordinal), c.Serves(node), c.NodeProblem(node)})
		}
	}
	return all
}

// haltCause is the diagnosis of a halt.
type haltCause struct {
	Cause   census.Cause `json:"cause"`
	Message string       `json:"message"`
	Next    string       `json:"next"`
}

// withLiveValues copies the live data into the exported fields, for JSON and YAML output. Such output is often
// shared, so it omits the credentials of a snapshot's URL.
func (p statusView) withLiveValues() statusView {
	p.Network = p.Network.DeepCopy()
	for _, e := range p.Network.Status.Roster {
		omitCredentials(e.Transition)
		for i := range e.FurtherNodes {
			omitCredentials(&e.FurtherNodes[i].Transition)
		}
	}
	for _, f := range p.Network.Status.Followers {
		omitCredentials(f.Transition)
	}
	for _, r := range network.Remedies(p.Network) {
		p.Remedies = append(p.Remedies, p.caller.Remedies(r.Reason, remedy.Command(r.RemedyAction).Advice())...)
	}
	if d := p.diagnosis; d != nil {
		p.Diagnosis = &haltCause{d.Cause, d.Message, p.caller.Render(d.Next())}
		p.Remedies = append(p.Remedies, p.caller.Remedies(string(d.Cause), d.Next())...)
	}
	headline := p.headline()
	c, evaluation := p.census, headline.Verdict
	p.Verdict = &verdictSummary{
		State: evaluation.State, Reason: evaluation.Reason, Message: headline.Headline + ". " + headline.Detail,
		Expected: evaluation.Expected(), Signing: evaluation.Count(verdict.Signing), FaultsTolerated: evaluation.Faults,
	}
	if c == nil {
		p.NotLive = p.whyNotLive()
		return p
	}
	p.Live = &liveStatus{
		Height:     c.Height,
		Halted:     evaluation.State == verdict.Halted,
		Health:     evaluation.Chain.Verdict,
		Validators: []liveValidator{},
		Followers:  p.liveFollowers(),
	}
	order := roster.OrderOf(p.liveNetwork())
	for _, v := range c.Validators {
		evaluated := evaluation.Get(v.Ordinal)
		p.Live.Validators = append(p.Live.Validators, liveValidator{
			Name: order.Name(v.Ordinal), Address: v.Identity.Address, State: v1alpha1.BondState(v.Record.Status),
			Power: v.Power(), Signing: evaluated.Signs(), Standing: evaluated.Standing,
			Health: evaluated.Finding.Verdict, Nodes: liveNodes(c, v),
			Cluster: order.Cluster(v.Ordinal), Unknown: c.Unknown(v),
		})
	}
	return p
}

func omitCredentials(t *v1alpha1.Transition) {
	if t != nil && t.Resync != nil && t.Resync.From == "" {
		t.Resync.Snapshot = chain.WithoutCredentials(t.Resync.Snapshot)
	}
}

func (p statusView) whyNotLive() string { return p.caller.Render(step.Advice(p.censusErr)) }
