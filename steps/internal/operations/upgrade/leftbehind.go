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

// exclusionReason returns why a follower is excluded from an upgrade to an image. It returns "" for a node that is
// included.
func (obs *Facts) leftOut(ordinal int, image string) string {
	if obs.onOtherChain(ordinal) {
		return obs.failures[ordinal].Error()
	}
	return plan.LeftBehind(obs.s.Network, obs.Units, ordinal, image)
}

func (obs *Facts) onOtherChain(ordinal int) bool {
	return roster.IsFollower(ordinal) && fault.Is(obs.failures[ordinal], fault.Config)
}

// includedNodes returns the nodes that an upgrade to an image does not exclude.
func (obs *Facts) included(nodes roster.Ordinals, image string) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes), func(o int) bool { return obs.leftOut(o, image) != "" })
}

// followerObstacles returns, by ordinal, why each affected follower would not run the new binary after the height.
func (obs *Facts) obstacles(ctx context.Context, image string) map[int]remedy.Advice {
	session, obstacles := obs.s, map[int]remedy.Advice{}
	for _, ordinal := range session.Order.Followers() {
		unit := obs.Units.Each[ordinal]
		if reason := obs.leftOut(ordinal, image); reason != "" {
			obstacles[ordinal] = remedy.Text(reason)
			continue
		}
		if unit.Pod == nil || image == "" && !unit.Old { // no pod is deleted
			continue
		}
		bases := map[string]string{unit.Template: rollout.Of(session.Network, obs.Units).Withheld(ordinal, image)}
		err := session.Checks(obs.Units).Refuse(ctx, Restarts(session, obs.Units, roster.Ordinals{ordinal}, image, bases)...)
		if err == nil && session.HasRunAccount() {
			err = session.Workload.MayRestart(ctx, unit.Pod)
		}
		if fault.Is(err, fault.Refused) || fault.Is(err, fault.Config) {
			obstacles[ordinal] = step.Advice(err)
		}
	}
	return obstacles
}

// checkSentriesUpgradable returns an error if validators reach their peers only through followers that cannot be
// upgraded. It ignores a follower that another tool manages, because that tool upgrades it; the plan only warns about
// it.
func refuseStranding(ctx context.Context, session *step.Session, units *workload.Units, image string) error {
	obstacles := (&Facts{s: session, Units: units}).obstacles(ctx, image)
	maps.DeleteFunc(obstacles, func(ordinal int, _ remedy.Advice) bool {
		return units.Each[ordinal].Image == "" || units.Each[ordinal].Controller != ""
	})
	if len(obstacles) == 0 {
		return nil
	}
	snapshot, err := session.Take(ctx, census.Options{Wanted: session.Wanted})
	if err != nil {
		return err
	}
	session.ReadMesh(ctx, snapshot)
	followers := slices.Sorted(maps.Keys(obstacles))
	disconnected := plan.Stranded(snapshot, followers, nil)
	if len(disconnected) == 0 {
		return nil
	}
	var causes []remedy.Advice
	for _, ordinal := range followers {
		causes = append(causes, remedy.New("%s: %s", session.Order.Name(ordinal), obstacles[ordinal]))
	}
	return fault.New(fault.Refused, "%s would be cut off, because the upgrade cannot reach the sentries",
		strings.Join(session.Order.Names(disconnected), ", ")).
		Because("%s", remedy.Join("; ", causes...)).
		Hint("fix that, and %s; if the nodes need different images, put each into its pod template, and run: %s",
			remedy.CommandAgain, remedy.Upgrade())
}

// leftBehindWarnings names the nodes that keep the previous binary, and the validators that depend on them.
func (obs *Facts) leftBehindWarnings(ctx context.Context, snapshot *census.Census, upgrading *plan.Upgrading) (warnings []remedy.Advice) {
	session, obstacles := obs.s, obs.obstacles(ctx, upgrading.Requested)
	for _, ordinal := range withoutHaltHeight(session, snapshot, haltHeightOf(session, upgrading.Name)) {
		obstacles[ordinal] = cmp.Or(obstacles[ordinal],
			remedy.New("it has failed, and gets the halt height only if it works again in time; otherwise run after the upgrade: %s",
				remedy.Resync(session.Order.Name(ordinal))))
	}
	for _, ordinal := range session.Order.Followers() {
		if reason, isLeftBehind := obstacles[ordinal]; isLeftBehind {
			warnings = append(warnings, remedy.New("%s is left behind: %s", session.Order.Title(ordinal), reason))
		} else if note := followerNote(snapshot, ordinal, upgrading); note != "" {
			warnings = append(warnings, remedy.Text(session.Order.Title(ordinal)+" "+note))
		}
	}
	if pods, err := workload.UnmanagedPods(ctx, session.Clients, obs.Units); err != nil {
		warnings = append(warnings, remedy.New("the nodes that this network does not manage are unknown: %s", step.Advice(err)))
	} else if len(pods) > 0 {
		warnings = append(warnings, remedy.New(
			"these pods run the chain's image and are left behind, because this network does not manage them: %s; if they belong to it, run: %s",
			strings.Join(pods, ", "), remedy.Adopt()))
	}
	session.ReadMesh(ctx, snapshot)
	// If other companies run validators on the chain, a peer with a public address is assumed to belong to them.
	isOurPeer := func(peer chain.Peer) bool { return len(snapshot.External()) == 0 || !isPublic(peer.IP) }
	if disconnected := plan.Stranded(snapshot, slices.Sorted(maps.Keys(obstacles)), isOurPeer); len(disconnected) > 0 {
		warnings = append(warnings, remedy.Text(strings.Join(session.Order.Names(disconnected), ", ")+
			" cannot sign after the height until peers that this upgrade leaves behind have the new binary"))
	}
	return warnings
}

// followersWithoutHaltHeight returns the followers that would execute the block at a halt height with the previous binary.
func withoutHaltHeight(session *step.Session, snapshot *census.Census, height int64) roster.Ordinals {
	return slices.DeleteFunc(session.Order.Followers().Without(plan.HaltingNodes(session.Network, snapshot, session.Wanted, height)),
		func(o int) bool {
			return height == 0 || workload.HaltHeight(workload.NodeContainer(snapshot.Units.Each[o].Pod)) == height
		})
}

// recordAddedFollowers marks the revisions of halted followers as outdated, if a user has added those followers since
// the upgrade started. The upgrade's record does not cover them yet, because their image may differ from the
// validators' images.
func (run *deployment) noteAddedFollowers(ctx context.Context, observed *Facts) {
	for _, o := range roster.FollowersAmong(run.scope) {
		unit := observed.Units.Each[o]
		if unit.Pod == nil || unit.Switches || run.pending(o) {
			continue
		}
		if !run.onTarget(unit) && !run.needsNewBinary(o, unit) && observed.halted(ctx, o, run.upgrade()) {
			run.record.PreviousRevisions = append(run.record.PreviousRevisions, unit.Revision)
		}
	}
}

// followerWarning returns a warning about a follower that is upgraded although it has a stake, is unhealthy, or has another
// image than the validators. It returns "" otherwise.
func followerNote(snapshot *census.Census, follower int, upgrading *plan.Upgrading) string {
	if node := snapshot.Get(follower); node != nil {
		switch health := snapshot.Health(*node); {
		case health.Reason == census.ReasonHasStake:
			return "is upgraded, although " + health.Message
		case health.State != census.Healthy && snapshot.Height < upgrading.Height:
			return "is not healthy, and is upgraded only once it reaches the height: " + health.Message
		}
	}
	if image := snapshot.Units.Each[follower].Image; upgrading.Image != "" && image != upgrading.From && image != upgrading.Image {
		return "is upgraded, although it has image " + image + ", unlike the validators"
	}
	return ""
}

// carrierGradeNATRange is the range of RFC 6598, from which many clusters take their pods' addresses.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func isPublic(ip string) bool {
	address, err := netip.ParseAddr(ip)
	return err == nil && address.IsGlobalUnicast() && !address.IsPrivate() && !sharedAddresses.Contains(address)
}
