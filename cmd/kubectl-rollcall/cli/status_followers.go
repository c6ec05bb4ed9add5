package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// liveFollower is the current state of a follower, in the output of the command status.
type liveFollower struct {
	Name      string         `json:"name"`
	Cluster   string         `json:"cluster,omitempty"`
	Following bool           `json:"following"`        // whether the chain node keeps up with the chain
	Height    int64          `json:"height,omitempty"` // absent if the node does not respond
	Peers     *int           `json:"peers,omitempty"`
	Health    census.Verdict `json:"health"`
}

// liveFollowers returns the current state of the followers, or nil if the nodes could not be queried.
func (view statusView) liveFollowers() (followers []liveFollower) {
	observed := view.census
	if observed == nil {
		return nil
	}
	for _, node := range observed.Followers() {
		layout := observed.NodeStates.Layout
		follower := liveFollower{Name: layout.Name(node.Ordinal), Cluster: layout.Cluster(node.Ordinal), Health: observed.Health(node)}
		// On a halted chain, a failed follower can appear healthy, because it has the latest block. Only the diagnosis detects its failure.
		if follower.Health.State != census.Down && view.fullDiagnosis != nil && slices.Contains(view.fullDiagnosis.FailedFollowers, follower.Name) {
			follower.Health = census.Verdict{
				State:   census.Down,
				Reason:  census.ReasonStuck,
				Message: "the node has the last block, but cannot continue",
			}
		}
		follower.Following = follower.Health.State != census.Down
		if node.Node != nil {
			follower.Height, follower.Peers = node.Node.Height, &node.Node.Peers
		}
		followers = append(followers, follower)
	}
	return followers
}

// writeFollowerRows prints the followers that are not healthy, with advice for each.
func (view statusView) writeFollowerRows(w io.Writer, row func(label, text string)) {
	for i, follower := range view.liveFollowers() {
		if follower.Health.State != census.Healthy {
			node := view.census.Followers()[i]
			row("Follower", colourize(w, yellow, follower.Name+": "+follower.Health.Message))
			view.writeAdviceRow(node.Ordinal, view.census.FindingSubject(view.Network, node).Finding(follower.Health), row)
		}
	}
}

// writeFollowers prints the table of all followers. If the chain nodes could not be queried, it prints their last recorded state.
func (view statusView) writeFollowers(w io.Writer) error {
	layout := roster.LayoutOf(view.Network)
	if len(layout.Followers()) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	table, yesNo := newTable(w), map[bool]string{true: "yes", false: "no"}
	row := func(name, cluster, rest string) {
		fmt.Fprintln(table, name+optionalColumn(layout.IsMultiCluster(), cluster)+"\t"+rest)
	}
	if view.census == nil {
		row("FOLLOWER", "CLUSTER", "FOLLOWED")
		for _, ordinal := range layout.Followers() {
			followed := "-"
			if follower := network.FollowerStatusOf(view.Network, ordinal); follower != nil {
				followed = yesNo[follower.Following]
			}
			row(layout.Name(ordinal), layout.Cluster(ordinal), followed)
		}
		return table.Flush()
	}
	row("FOLLOWER", "CLUSTER", "FOLLOWS\tHEIGHT\tPEERS")
	for _, follower := range view.liveFollowers() {
		peers := "-"
		if follower.Peers != nil {
			peers = fmt.Sprint(*follower.Peers)
		}
		row(follower.Name, follower.Cluster, yesNo[follower.Following]+"\t"+heightOrDash(follower.Height)+"\t"+peers)
	}
	return table.Flush()
}
