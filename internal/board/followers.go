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
	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// This file checks that the followers keep up with the chain, and adds their rows to the page.

// followerPollInterval is how often the followers are queried, and also the timeout of each query.
const followerPollInterval = 5 * time.Second

// followerClient has the client and the endpoints with which the followers are queried. It is rebuilt when the spec
// changes.
type followerClient struct {
	spec      *v1alpha1.ValidatorNetworkSpec
	client    chain.Observer
	endpoints []chain.Endpoint
}

// checkFollowers compares each follower with the chain's height. It has a loop of its own, so that an overloaded RPC
// node does not delay the polling of the validators' signatures.
func (b *Board) checkFollowers(ctx context.Context) time.Duration {
	f := b.snapshot()
	vnet, followers := f.Network, roster.FollowersOf(f.Network)
	if len(followers) == 0 || f.Chain.Height == 0 {
		return time.Second
	}
	if !reflect.DeepEqual(b.followers.spec, &vnet.Spec) {
		client, endpoints, unsupported, err := b.source.ChainClient(vnet, followers)
		if err != nil || unsupported != "" { // the page falls back to the ValidatorNetwork's status
			b.update(func(f *Facts) { f.FollowerProblems = nil })
			return followerPollInterval
		}
		b.followers = followerClient{&vnet.Spec, client, endpoints[:len(followers)]}
	}
	problems := concurrent.Map(b.followers.endpoints, concurrentQueries, func(endpoint chain.Endpoint) string {
		ctx, cancel := context.WithTimeout(ctx, followerPollInterval)
		defer cancel()
		node, err := queryStatus(ctx, b.followers.client, endpoint)
		switch {
		case err != nil:
			return "does not respond"
		case node.ChainID != vnet.Spec.Chain.ChainID:
			return "is on another chain"
		}
		return census.WhyBehind(node, f.Chain.Height)
	})
	byName := map[string]string{}
	for i, ordinal := range followers {
		byName[roster.FollowerName(vnet, ordinal)] = problems[i]
	}
	b.update(func(f *Facts) { f.FollowerProblems = byName })
	return followerPollInterval
}

// followerProblemsFromCensus derives Facts.FollowerProblems from a census, which has already queried the followers.
func followerProblemsFromCensus(c *census.Census) map[string]string {
	problems := map[string]string{}
	for _, v := range c.Followers() {
		_, problems[c.NodeStates.Layout.Name(v.Ordinal)] = c.IsSynced(&v)
	}
	return problems
}

// addFollowers adds a row for each follower. A failed follower does not change the view's severity, because
// followers have no voting power.
func (view *View) addFollowers(f *Facts, pageStatus pageState) {
	var failed []string
	for _, ordinal := range roster.FollowersOf(f.Network) {
		row := FollowerRow{Name: textfile.Line(roster.FollowerName(f.Network, ordinal)), Cluster: textfile.Line(f.clusterOf(ordinal))}
		row.Note, row.HasProblem = f.followerNote(ordinal, pageStatus)
		if row.HasProblem {
			failed = append(failed, row.Name)
		}
		view.Followers = append(view.Followers, row)
	}
	if len(failed) == 0 || pageStatus != producing {
		return
	}
	title := "Follower " + failed[0] + " does not follow the chain"
	if len(failed) > 1 {
		title = "Followers " + joinNames(failed, "and") + " do not follow the chain"
	}
	view.Detail += " " + title + "."
	view.Advice = append(view.Advice,
		Advice{title, "A validator cannot sign once all of its sentries have failed.", f.CommandContext.Line(remedy.Status())})
}

// followerNote returns the text in a follower's row, and whether that text reports a problem.
func (f *Facts) followerNote(ordinal int, pageStatus pageState) (note string, hasProblem bool) {
	name, recorded := roster.FollowerName(f.Network, ordinal), network.FollowerStatusOf(f.Network, ordinal)
	problem, queried := f.FollowerProblems[name]
	switch transition := network.TransitionOf(f.Network, ordinal); {
	case transition != nil && transition.Stalled == "": // an operation is restarting or changing the follower
		return strings.ToLower(string(transition.Kind)) + " in progress", false
	case pageStatus != producing && f.Diagnosis != nil && slices.Contains(f.Diagnosis.FailedFollowers, name):
		return cmp.Or(problem, "is stuck"), true
	case queried && pageStatus == producing:
		return cmp.Or(problem, "following"), problem != ""
	case queried && pageStatus == chainHalted:
		return cmp.Or(problem, "has the last block"), problem != ""
	case recorded == nil:
		return "not checked yet", false
	case recorded.Following:
		return "was following", false
	}
	return "was not following", false
}
