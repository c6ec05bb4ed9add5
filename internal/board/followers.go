package board

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// followersEvery is how often the followers are queried, and how long each may take.
const followersEvery = 5 * time.Second

// followerRoute has the client and the endpoints for the followers, which are the nodes without a stake: sentries,
// RPC nodes and seeds. It is rebuilt when the spec changes.
type followerRoute struct {
	spec      *v1alpha1.ValidatorNetworkSpec
	nodes     chain.Observer
	endpoints []chain.Endpoint
}

// checkFollowers compares each follower with the chain's height. It has a loop of its own, so that an overloaded
// RPC node does not delay the signatures.
func (b *Board) checkFollowers(ctx context.Context) time.Duration {
	f := b.snapshot()
	n, followers := f.Network, roster.FollowersOf(f.Network)
	if len(followers) == 0 || f.Chain.Height == 0 {
		return time.Second
	}
	if !reflect.DeepEqual(b.followers.spec, &n.Spec) {
		nodes, endpoints, unsupported, err := b.source.Nodes(n, followers)
		if err != nil || unsupported != "" { // the page shows the recorded status
			b.update(func(f *Facts) { f.Followers = nil })
			return followersEvery
		}
		b.followers = followerRoute{&n.Spec, nodes, endpoints[:len(followers)]}
	}
	problems := concurrent.Map(b.followers.endpoints, concurrentQueries, func(e chain.Endpoint) string {
		ctx, cancel := context.WithTimeout(ctx, followersEvery)
		defer cancel()
		node, err := statusOf(ctx, b.followers.nodes, e)
		switch {
		case err != nil:
			return "does not respond"
		case node.ChainID != n.Spec.Chain.ChainID:
			return "is on another chain"
		}
		return census.WhyBehind(node, f.Chain.Height)
	})
	byName := map[string]string{}
	for i, o := range followers {
		byName[roster.FollowerName(n, o)] = problems[i]
	}
	b.update(func(f *Facts) { f.Followers = byName })
	return followersEvery
}

// followersOf derives Facts.Followers from a full census, which has already queried the followers.
func followersOf(c *census.Census) map[string]string {
	problems := map[string]string{}
	for _, v := range c.Followers() {
		_, problems[c.Units.Order.Name(v.Ordinal)] = c.Synced(&v)
	}
	return problems
}

// addFollowers adds a row for each follower. A failed follower does not change the view's severity, because
// followers have no voting power.
func (p *View) addFollowers(f *Facts, s state) {
	var failed []string
	for _, o := range roster.FollowersOf(f.Network) {
		row := Follower{Name: sanitize(roster.FollowerName(f.Network, o)), Cluster: sanitize(f.clusterOf(o))}
		row.Note, row.Wrong = f.followerNote(o, s)
		if row.Wrong {
			failed = append(failed, row.Name)
		}
		p.Followers = append(p.Followers, row)
	}
	if len(failed) == 0 || s != producing {
		return
	}
	what := "Follower " + failed[0] + " does not follow the chain"
	if len(failed) > 1 {
		what = "Followers " + joinNames(failed, "and") + " do not follow the chain"
	}
	p.Detail += " " + what + "."
	p.Advice = append(p.Advice,
		Advice{what, "A validator cannot sign once all of its sentries have failed.", f.Caller.Line(remedy.Status())})
}

func (f *Facts) followerNote(ordinal int, s state) (note string, wrong bool) {
	name, recorded := roster.FollowerName(f.Network, ordinal), network.Follower(f.Network, ordinal)
	problem, queried := f.Followers[name]
	switch t := network.Transition(f.Network, ordinal); {
	case t != nil && t.Stalled == "":
		return strings.ToLower(string(t.Kind)) + " in progress", false
	case s != producing && f.Diagnosis != nil && slices.Contains(f.Diagnosis.FailedFollowers, name):
		return cmp.Or(problem, "is stuck"), true
	case queried && s == producing:
		return cmp.Or(problem, "following"), problem != ""
	case queried && s == chainHalted:
		return cmp.Or(problem, "has the last block"), problem != ""
	case recorded == nil:
		return "not checked yet", false
	case recorded.Following:
		return "was following", false
	}
	return "was not following", false
}
