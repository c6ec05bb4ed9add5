package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// liveFollower is a sentry, an RPC node or a seed.
type liveFollower struct {
	Name      string         `json:"name"`
	Cluster   string         `json:"cluster,omitempty"`
	Following bool           `json:"following"`
	Height    int64          `json:"height,omitempty"` // absent if the node does not respond
	Peers     *int           `json:"peers,omitempty"`
	Health    census.Verdict `json:"health"`
}

// liveFollowers returns the current state of the followers, or nil if the nodes could not be queried.
func (p statusView) liveFollowers() (all []liveFollower) {
	c := p.census
	if c == nil {
		return nil
	}
	for _, v := range c.Followers() {
		f := liveFollower{Name: c.Units.Order.Name(v.Ordinal), Cluster: c.Units.Order.Cluster(v.Ordinal), Health: c.Health(v)}
		if f.Health.State != census.Down && p.diagnosis != nil && slices.Contains(p.diagnosis.FailedFollowers, f.Name) {
			f.Health = census.Verdict{
				State:   census.Down,
				Reason:  census.ReasonStuck,
				Message: "the node has the last block, but cannot continue",
			}
		}
		f.Following = f.Health.State != census.Down
		if v.Node != nil {
			f.Height, f.Peers = v.Node.Height, &v.Node.Peers
		}
		all = append(all, f)
	}
	return all
}

// followerRows prints the followers that need attention.
func (p statusView) followerRows(w io.Writer, row func(label, text string)) {
	for i, f := range p.liveFollowers() {
		if f.Health.State != census.Healthy {
			v := p.census.Followers()[i]
			row("Follower", paint(w, yellow, f.Name+": "+f.Health.Message))
			p.fixRow(v.Ordinal, p.census.Subject(p.Network, v).Finding(f.Health), row)
		}
	}
}

func (p statusView) writeFollowers(w io.Writer) error {
	order := roster.OrderOf(p.Network)
	if len(order.Followers()) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	t, answer := newTable(w), map[bool]string{true: "yes", false: "no"}
	row := func(name, cluster, rest string) { fmt.Fprintln(t, name+column(order.Spread(), cluster)+"\t"+rest) }
	if p.census == nil {
		row("FOLLOWER", "CLUSTER", "FOLLOWED")
		for _, o := range order.Followers() {
			followed := "-"
			if f := network.Follower(p.Network, o); f != nil {
				followed = answer[f.Following]
			}
			row(order.Name(o), order.Cluster(o), followed)
		}
		return t.Flush()
	}
	row("FOLLOWER", "CLUSTER", "FOLLOWS\tHEIGHT\tPEERS")
	for _, f := range p.liveFollowers() {
		peers := "-"
		if f.Peers != nil {
			peers = fmt.Sprint(*f.Peers)
		}
		row(f.Name, f.Cluster, answer[f.Following]+"\t"+heightOrDash(f.Height)+"\t"+peers)
	}
	return t.Flush()
}
