package cli

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file defines the JSON and YAML output of "kubectl rollcall status" for live data. Live data comes from a census and not from the
// stored ValidatorNetwork.

// verdictSummary is the evaluation of the network's health, in JSON and YAML output.
type verdictSummary struct {
	State           verdict.State `json:"state"`
	Reason          diag.Reason   `json:"reason"`
	Message         string        `json:"message"`
	Expected        int           `json:"expected"`
	Signing         int           `json:"signing"`
	FaultsTolerated int           `json:"faultsTolerated"`
}

// liveStatus is what the chain nodes report now.
type liveStatus struct {
	Height     int64           `json:"height"`
	Halted     bool            `json:"halted"`
	Health     census.Verdict  `json:"health"`
	Validators []liveValidator `json:"validators"`
	Followers  []liveFollower  `json:"followers,omitempty"`
}

type liveValidator struct {
	Name     string               `json:"name"`
	Cluster  string               `json:"cluster,omitempty"`
	Unknown  bool                 `json:"unknown,omitempty"` // true if the validator's Kubernetes cluster cannot be read
	Address  string               `json:"address"`
	State    v1alpha1.BondState   `json:"state"`
	Power    int64                `json:"power"` // 0 outside the consensus set
	Signing  bool                 `json:"signing"`
	Standing verdict.SigningState `json:"standing"`
	Health   census.Verdict       `json:"health"`
	Nodes    []liveNode           `json:"nodes,omitempty"` // set if several nodes share the validator's remote signer
}

// liveNode is one of several chain nodes that share a validator's remote signer.
type liveNode struct {
	Name    string `json:"name"`
	Serving bool   `json:"serving"`
	Problem string `json:"problem,omitempty"`
}

func liveNodes(c *census.Census, v census.Validator) (nodes []liveNode) {
	for _, node := range c.NodesOf(v) {
		if node.SharesSigner {
			nodes = append(nodes, liveNode{c.NodeStates.Layout.Name(node.Ordinal), c.IsReadyAndSynced(node), c.NodeProblem(node)})
		}
	}
	return nodes
}

// haltCause is the diagnosis of a halt.
type haltCause struct {
	Cause   diag.Reason `json:"cause"`
	Message string      `json:"message"`
	Next    string      `json:"next"`
}

// withLiveValues copies the live data into the exported fields, for JSON and YAML output. Users often share such output, so the credentials in
// snapshot URLs are removed.
func (view statusView) withLiveValues() statusView {
	view.Network = view.Network.DeepCopy()
	for _, entry := range view.Network.Status.Roster {
		omitCredentials(entry.Transition)
		for i := range entry.FurtherNodes {
			omitCredentials(&entry.FurtherNodes[i].Transition)
		}
	}
	for _, follower := range view.Network.Status.Followers {
		omitCredentials(follower.Transition)
	}
	for _, suggested := range network.CurrentRemedies(view.Network) {
		view.Remedies = append(view.Remedies, view.caller.Remedies(suggested.Reason, remedy.Command(suggested.RemedyAction).Advice())...)
	}
	if diagnosis := view.fullDiagnosis; diagnosis != nil {
		view.Diagnosis = &haltCause{diagnosis.Reason, diagnosis.Message, view.caller.Render(diagnosis.FullAdvice())}
		view.Remedies = append(view.Remedies, view.caller.Remedies(string(diagnosis.Reason), diagnosis.FullAdvice())...)
	}
	dashboard := view.dashboardView()
	observed, evaluation := view.census, dashboard.Verdict
	view.Verdict = &verdictSummary{
		State: evaluation.State, Reason: evaluation.Reason, Message: dashboard.Headline + ". " + dashboard.Detail,
		Expected: evaluation.ExpectedSignerCount(), Signing: evaluation.Count(verdict.Signing), FaultsTolerated: evaluation.TolerableFailures,
	}
	if observed == nil {
		view.NotLive = view.censusErrorText()
		return view
	}
	view.Live = &liveStatus{
		Height:     observed.Height,
		Halted:     evaluation.State == verdict.Halted,
		Health:     census.VerdictOf(evaluation.Chain),
		Validators: []liveValidator{},
		Followers:  view.liveFollowers(),
	}
	layout := roster.LayoutOf(view.liveNetwork())
	for _, v := range observed.Validators {
		evaluated := evaluation.Get(v.Ordinal)
		view.Live.Validators = append(view.Live.Validators, liveValidator{
			Name: layout.Name(v.Ordinal), Address: v.Identity.Address, State: v1alpha1.BondState(v.StakingRecord.Status),
			Power: v.Power(), Signing: evaluated.IsSigning(), Standing: evaluated.SigningState,
			Health: census.VerdictOf(evaluated.Finding), Nodes: liveNodes(observed, v),
			Cluster: layout.Cluster(v.Ordinal), Unknown: observed.IsPodUnknown(v),
		})
	}
	return view
}

// omitCredentials removes the credentials from the snapshot URL of an unfinished resync (a replacement of a node's chain data). If the
// resync copies another validator's data (Resync.From), Snapshot is that validator's address and stays unchanged.
func omitCredentials(t *v1alpha1.Transition) {
	if t != nil && t.Resync != nil && t.Resync.From == "" {
		t.Resync.Snapshot = chain.WithoutCredentials(t.Resync.Snapshot)
	}
}

func (view statusView) censusErrorText() string {
	return view.caller.Render(step.ErrorAdvice(view.censusErr))
}
