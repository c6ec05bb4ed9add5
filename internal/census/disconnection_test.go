package census

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// layout is a chain at the height of an upgrade that its validators have executed. A node's host is its ID.
type layout struct {
	chain.Adapter
	chain.Inspector
	chain.UpgradePlanReporter
	validators int
	external   int64             // voting power
	followers  map[string]string // the images by name
	links      string            // such as "v-0=s v-1=s"
	stuck      []string          // they have not executed the last block
	exited     map[string]string // the termination messages by name
}

const upgradeHeight = 50

func hostOf(e chain.Endpoint) string { return strings.TrimPrefix(string(e), "http://") }

func (l layout) executed(id string) int64 {
	if slices.Contains(l.stuck, id) {
		return upgradeHeight - 1
	}
	return upgradeHeight
}

func (l layout) Links(_ context.Context, e chain.Endpoint) (chain.PeerConnections, error) {
	links := chain.PeerConnections{ID: hostOf(e)}
	if l.exited[links.ID] != "" {
		return links, fault.New(fault.Transient, "connection refused")
	}
	for link := range strings.FieldsSeq(l.links) {
		ends := strings.Split(link, "=")
		if i := slices.Index(ends, links.ID); i >= 0 {
			links.Peers = append(links.Peers, chain.Peer{ID: ends[1-i], IP: "10.0.0.7"})
		}
	}
	return links, nil
}

func (l layout) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	links, err := l.Links(ctx, e)
	return chain.Node{Height: upgradeHeight, Peers: len(links.Peers)}, err
}

func (l layout) PeerStates(ctx context.Context, e chain.Endpoint) (states []chain.PeerState, _ error) {
	links, err := l.Links(ctx, e)
	for _, p := range links.Peers {
		states = append(states, chain.PeerState{Peer: p, Moniker: p.ID, Deciding: l.executed(p.ID) + 1})
	}
	return states, err
}

func (l layout) Inspect(_ context.Context, e chain.Endpoint) (chain.NodeInspection, error) {
	return chain.NodeInspection{Height: l.executed(hostOf(e))}, nil
}

func (layout) AppHashAfter(context.Context, chain.Endpoint, int64) (string, error) { return "", nil }

func (layout) PlannedUpgradeAt(context.Context, chain.Endpoint) (chain.Upgrade, error) {
	return chain.Upgrade{Name: "v2", Height: upgradeHeight}, nil
}

func (l layout) Set(context.Context, chain.Endpoint, int64) (chain.Set, error) {
	set := chain.Set{Members: []chain.SetMember{{Address: "X", Power: l.external}}}
	for o := range l.validators {
		set.Members = append(set.Members, chain.SetMember{Address: string(rune('A' + o)), Power: 1})
	}
	return set, nil
}

func (l layout) taker() *Collector {
	k, _ := downNetwork(l.validators, nodeContainer(time.Hour, ""))
	n, units := k.Network, k.Workload.(fakeWorkloads).units
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: upgradeHeight, Image: "chain:v2", PreviousImages: []string{"chain:v1"}}}
	for name, image := range l.followers {
		n.Spec.Workload.Followers = append(n.Spec.Workload.Followers, v1alpha1.FollowerSpec{Name: name, StatefulSet: name, RPC: "http://" + name})
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: image}}}, Status: nodeContainer(0, l.exited[name])}
		units.ByOrdinal[slices.Max(roster.FollowersOf(n))] = workload.NodeState{ExpectsPod: true, Pod: pod}
	}
	k.Adapter, k.Layout, units.Layout = l, roster.LayoutOf(n), roster.LayoutOf(n)
	return k
}

func TestADiagnosisNamesFailedPeers(t *testing.T) {
	t.Parallel()
	const star, line = "v-0=s v-1=s v-2=s v-3=s", "v-0=v-1 v-1=v-2 v-2=v-3 v-0=s"
	s, old, upgraded := []string{"s"}, map[string]string{"s": "chain:v1"}, map[string]string{"s": "chain:v2"}
	for name, c := range map[string]struct {
		layout        layout
		cause         diag.Reason
		message, next string // patterns
		mayPass       bool
	}{
		"an unmanaged sentry": {
			layout{validators: 4, links: star, stuck: s}, CausePeersFailed,
			`v-3 \(power 4 of 4\) to a quorum: unmanaged peer "s" at 10.0.0.7 is stuck at height 50$`, "^give those peers the new binary.*rollcall adopt.*rollcall upgrade$", false,
		},
		"the sentry of half of the validators": {
			layout{validators: 4, links: "v-0=s v-1=s v-2=t v-3=t", stuck: s}, CausePeersFailed, `connects v-0, v-1 \(`, "upgrade$", false,
		},
		"a sentry that the quorum does not need": {layout{validators: 4, links: "v-0=s v-1=t v-2=t v-3=t", stuck: s}, CauseUnknown, "no fault$", "", false},
		"an unmanaged sentry that has exited":    {layout{validators: 4}, CauseNoPeers, "no peer", "sentries", false},
		"the same for a sole validator":          {layout{validators: 1, external: 9}, CauseNoPeers, "no peer", "sentries", true},
		"a follower that has missed the upgrade": {
			layout{validators: 4, links: star, stuck: s, followers: old}, CausePeersFailed, `quorum: follower s lacks the binary for upgrade "v2"$`, "rollcall upgrade$", false,
		},
		"a follower that the upgrade leaves out": {
			layout{validators: 4, links: star, stuck: s, followers: map[string]string{"s": "other:v1"}}, CausePeersFailed, "follower s", "pod template of s.*rollcall roll s$", false,
		},
		"a follower at its halt height": {
			layout{validators: 4, followers: old, exited: map[string]string{"s": "halt per configuration height 50"}}, CausePeersFailed, "s has reached its halt height", "rollcall upgrade$", false,
		},
		"a follower that crashes": {
			layout{validators: 4, followers: upgraded, exited: map[string]string{"s": "panic"}}, CausePeersFailed, "follower s fails", "^if the validators do not.*roll s$", false,
		},
		"a stuck RPC node": {layout{validators: 4, links: line, stuck: s, followers: old}, CauseUnknown, "no fault; follower s lacks", "", false},
		"the follower of a sole validator": {
			layout{validators: 1, external: 9, links: "v-0=s s=x", stuck: s, followers: old}, CausePeersFailed, "follower s lacks", "rollcall upgrade$", false,
		},
		"other operators that are still upgrading": {
			layout{validators: 1, external: 9, links: "v-0=s s=x", stuck: []string{"x"}, followers: upgraded}, CausePeersFailed, `peer "x"`, "^if other operators", true,
		},
		"some of them have upgraded": {layout{validators: 1, external: 9, links: "v-0=x v-0=y", stuck: []string{"x"}}, CauseTooLittlePower, "only 1 of 10", "contact", false},
		"validators that have missed the upgrade too": {
			layout{validators: 1, external: 9, links: "v-0=s", stuck: []string{"v-0", "s"}, followers: old}, CauseMissedUpgrade, "on v-0", "upgrade IMAGE$", false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, err := c.layout.taker().DiagnoseHalt(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.cause, d.Reason, d.Message)
			require.Regexp(t, c.message, d.Message)
			require.Regexp(t, c.next, d.FullAdvice().String())
			require.Equal(t, c.mayPass, d.MightResolveItself)
		})
	}
}

func TestAValidatorIsCutOffWhileTheOthersHaveAQuorum(t *testing.T) {
	t.Parallel()
	l := layout{validators: 4, links: "v-0=s v-1=v-2 v-2=v-3 v-3=s"}
	d, err := l.taker().DiagnoseDisconnection(t.Context())
	require.NoError(t, err)
	require.Nil(t, d)
	l.stuck = []string{"s"}
	d, err = l.taker().DiagnoseDisconnection(t.Context())
	require.NoError(t, err)
	require.Contains(t, d.Message, `connects v-0 (power 1 of 4) to a quorum: unmanaged peer "s"`)
}

func TestTheTextOfPeersIsBoundedAndQuoted(t *testing.T) {
	t.Parallel()
	peer := chain.PeerState{Peer: chain.Peer{IP: "no address"}, Moniker: "a\n" + strings.Repeat("b", 1000), Deciding: 7}
	one := fmt.Sprintf(`unmanaged peer "a\n%s..." is stuck at height 7; `, strings.Repeat("b", 30))
	require.Equal(t, strings.Repeat(one, 3)+"and 47 more", describeUnmanaged(slices.Repeat([]chain.PeerState{peer}, 50)))
}

func TestOnlyTheFirstFailedFollowerIsQuoted(t *testing.T) {
	t.Parallel()
	followers := []failedFollower{{nodeReport: nodeReport{name: "s"}, detail: "bad block"}, {nodeReport: nodeReport{name: "t"}, detail: "bad flag"}}
	require.Equal(t, "follower s fails: bad block", describeFollowers(followers[:1]))
	require.Equal(t, "follower s fails: bad block; follower t fails", describeFollowers(followers))
}
