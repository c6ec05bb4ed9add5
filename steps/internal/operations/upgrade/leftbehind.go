package upgrade

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file finds the nodes that an upgrade leaves on the previous binary. These are followers (nodes without a
// validator, such as sentries) that cannot be upgraded, and nodes that the ValidatorNetwork does not list.

// leftOut returns why a follower is excluded from an upgrade to an image. It returns "" for a node that is included.
func (f *Facts) leftOut(ordinal int, image string) string {
	if f.onOtherChain(ordinal) {
		return f.failures[ordinal].Error()
	}
	return plan.LeftBehind(f.s.Network, f.Units, ordinal, image)
}

func (f *Facts) onOtherChain(ordinal int) bool {
	return roster.IsFollower(ordinal) && fault.Is(f.failures[ordinal], fault.Config)
}

// included returns the nodes that an upgrade to an image does not exclude.
func (f *Facts) included(nodes roster.Ordinals, image string) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes), func(o int) bool { return f.leftOut(o, image) != "" })
}

// obstacles returns why followers would not run the new binary after the height.
func (f *Facts) obstacles(ctx context.Context, image string) map[int]remedy.Advice {
	s, found := f.s, map[int]remedy.Advice{}
	for _, o := range s.Order.Followers() {
		unit := f.Units.Each[o]
		if why := f.leftOut(o, image); why != "" {
			found[o] = remedy.Text(why)
			continue
		}
		if unit.Pod == nil || image == "" && !unit.Old { // no pod is deleted
			continue
		}
		bases := map[string]string{unit.Template: rollout.Of(s.Network, f.Units).Withheld(o, image)}
		err := s.Checks(f.Units).Refuse(ctx, Restarts(s, f.Units, roster.Ordinals{o}, image, bases)...)
		if err == nil && s.HasRunAccount() {
			err = s.Workload.MayRestart(ctx, unit.Pod)
		}
		if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			found[o] = step.Advice(err)
		}
	}
	return found
}

// refuseStranding refuses an upgrade that cannot upgrade the followers through which validators reach their peers.
// It ignores a follower that another tool manages: that tool upgrades it, so the plan only warns.
func refuseStranding(ctx context.Context, s *step.Session, u *workload.Units, image string) error {
	obstacles := (&Facts{s: s, Units: u}).obstacles(ctx, image)
	maps.DeleteFunc(obstacles, func(o int, _ remedy.Advice) bool { return u.Each[o].Image == "" || u.Each[o].Controller != "" })
	if len(obstacles) == 0 {
		return nil
	}
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return err
	}
	s.ReadMesh(ctx, c)
	followers := slices.Sorted(maps.Keys(obstacles))
	stranded := plan.Stranded(c, followers, nil)
	if len(stranded) == 0 {
		return nil
	}
	var causes []remedy.Advice
	for _, o := range followers {
		causes = append(causes, remedy.New("%s: %s", s.Order.Name(o), obstacles[o]))
	}
	return fault.New(fault.Refused, "%s would be cut off, because the upgrade cannot reach the sentries",
		strings.Join(s.Order.Names(stranded), ", ")).
		Because("%s", remedy.Join("; ", causes...)).
		Hint("fix that, and %s; if the nodes need different images, put each into its pod template, and run: %s",
			remedy.CommandAgain, remedy.Upgrade())
}

// leftBehindWarnings names the nodes that keep the previous binary, and the validators that depend on them.
func (f *Facts) leftBehindWarnings(ctx context.Context, c *census.Census, up *plan.Upgrading) (all []remedy.Advice) {
	s, obstacles := f.s, f.obstacles(ctx, up.Requested)
	for _, o := range withoutHaltHeight(s, c, haltHeightOf(s, up.Name)) {
		obstacles[o] = cmp.Or(obstacles[o], remedy.New("it has failed, and gets the halt height only if it works again in time; otherwise run after the upgrade: %s",
			remedy.Resync(s.Order.Name(o))))
	}
	for _, o := range s.Order.Followers() {
		if why, left := obstacles[o]; left {
			all = append(all, remedy.New("%s is left behind: %s", s.Order.Title(o), why))
		} else if note := followerNote(c, o, up); note != "" {
			all = append(all, remedy.Text(s.Order.Title(o)+" "+note))
		}
	}
	if pods, err := workload.UnmanagedPods(ctx, s.Clients, f.Units); err != nil {
		all = append(all, remedy.New("the nodes that this network does not manage are unknown: %s", step.Advice(err)))
	} else if len(pods) > 0 {
		all = append(all, remedy.New("these pods run the chain's image and are left behind, because this network does not manage them: %s; if they belong to it, run: %s",
			strings.Join(pods, ", "), remedy.Adopt()))
	}
	s.ReadMesh(ctx, c)
	// On a chain with other operators, a peer with a public address is assumed to be theirs to upgrade.
	ours := func(p chain.Peer) bool { return len(c.External()) == 0 || !isPublic(p.IP) }
	if stranded := plan.Stranded(c, slices.Sorted(maps.Keys(obstacles)), ours); len(stranded) > 0 {
		all = append(all, remedy.Text(strings.Join(s.Order.Names(stranded), ", ")+
			" cannot sign after the height until peers that this upgrade leaves behind have the new binary"))
	}
	return all
}

// withoutHaltHeight returns the followers that would execute the block at a halt height with the previous binary.
func withoutHaltHeight(s *step.Session, c *census.Census, height int64) roster.Ordinals {
	return slices.DeleteFunc(s.Order.Followers().Without(plan.HaltingNodes(s.Network, c, s.Wanted, height)), func(o int) bool {
		return height == 0 || workload.HaltHeight(workload.NodeContainer(c.Units.Each[o].Pod)) == height
	})
}

// noteAddedFollowers records the revisions of halted followers that a user has added to the network since the
// upgrade started. Their image may differ from the validators' previous images, so it is not recorded yet.
func (d *deployment) noteAddedFollowers(ctx context.Context, f *Facts) {
	for _, o := range roster.FollowersAmong(d.scope) {
		unit := f.Units.Each[o]
		if unit.Pod == nil || unit.Switches || d.pending(o) {
			continue
		}
		if !d.onTarget(unit) && !d.needsNewBinary(o, unit) && f.halted(ctx, o, d.upgrade()) {
			d.record.PreviousRevisions = append(d.record.PreviousRevisions, unit.Revision)
		}
	}
}

// followerNote returns a warning about a follower that is upgraded although it has a stake, is unhealthy, or has another
// image than the validators. It returns "" otherwise.
func followerNote(c *census.Census, follower int, up *plan.Upgrading) string {
	if v := c.Get(follower); v != nil {
		switch h := c.Health(*v); {
		case h.Reason == census.ReasonHasStake:
			return "is upgraded, although " + h.Message
		case h.State != census.Healthy && c.Height < up.Height:
			return "is not healthy, and is upgraded only once it reaches the height: " + h.Message
		}
	}
	if image := c.Units.Each[follower].Image; up.Image != "" && image != up.From && image != up.Image {
		return "is upgraded, although it has image " + image + ", unlike the validators"
	}
	return ""
}

// sharedAddresses is the range of RFC 6598, from which many clusters take their pods' addresses.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func isPublic(ip string) bool {
	address, err := netip.ParseAddr(ip)
	return err == nil && address.IsGlobalUnicast() && !address.IsPrivate() && !sharedAddresses.Contains(address)
}
