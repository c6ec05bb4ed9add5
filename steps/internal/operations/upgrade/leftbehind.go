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
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
)

// This file finds the nodes that an upgrade leaves on the previous binary. These are followers (nodes without a
// validator, such as sentries) that cannot be upgraded, and nodes that the ValidatorNetwork does not list.

// exclusionReason returns why a follower does not get the upgrade's image. It returns "" for a node that is included.
func (obs *Observation) exclusionReason(ordinal int, image string) string {
	if obs.isOnOtherChain(ordinal) {
		return obs.queryErrors[ordinal].Error()
	}
	return plan.FollowerSkipReason(obs.session.Network, obs.NodeStates, ordinal, image)
}

func (obs *Observation) isOnOtherChain(ordinal int) bool {
	return roster.IsFollower(ordinal) && fault.HasCode(obs.queryErrors[ordinal], fault.Config)
}

// includedNodes returns those of the given nodes that get the upgrade's image; see exclusionReason.
func (obs *Observation) includedNodes(nodes roster.Ordinals, image string) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes), func(o int) bool { return obs.exclusionReason(o, image) != "" })
}

// followerObstacles returns, by ordinal, why each affected follower would not run the new binary after the height.
func (obs *Observation) followerObstacles(ctx context.Context, image string) map[int]remedy.Advice {
	session, obstacles := obs.session, map[int]remedy.Advice{}
	for _, ordinal := range session.Layout.Followers() {
		state := obs.NodeStates.ByOrdinal[ordinal]
		if reason := obs.exclusionReason(ordinal, image); reason != "" {
			obstacles[ordinal] = remedy.Text(reason)
			continue
		}
		if state.Pod == nil || image == "" && !state.IsOutdated { // no pod is deleted
			continue
		}
		bases := map[string]string{state.TemplateRevision: rollout.NewPlanner(session.Network, obs.NodeStates).BaseForImage(ordinal, image)}
		restarts := haltrestart.RestartsToCheck(session, obs.NodeStates, roster.Ordinals{ordinal}, image, bases)
		err := session.RestartChecker(obs.NodeStates).RequireRestartable(ctx, restarts...)
		if err == nil && session.HasRunPermissions() {
			err = session.Workload.DryRunRestart(ctx, state.Pod)
		}
		if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
			obstacles[ordinal] = step.ErrorAdvice(err)
		}
	}
	return obstacles
}

// checkSentriesUpgradable returns an error if validators reach their peers only through followers that cannot be
// upgraded. It ignores a follower that another tool manages, because that tool upgrades it; the plan only warns about
// it.
func checkSentriesUpgradable(ctx context.Context, session *step.Session, states *workload.NodeStates, image string) error {
	obstacles := (&Observation{session: session, NodeStates: states}).followerObstacles(ctx, image)
	maps.DeleteFunc(obstacles, func(ordinal int, _ remedy.Advice) bool {
		return states.ByOrdinal[ordinal].TemplateImage == "" || states.ByOrdinal[ordinal].Controller != ""
	})
	if len(obstacles) == 0 {
		return nil
	}
	snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
	if err != nil {
		return err
	}
	session.ReadMesh(ctx, snapshot)
	followers := slices.Sorted(maps.Keys(obstacles))
	disconnected := plan.ValidatorsCutOffWithout(snapshot, followers, nil)
	if len(disconnected) == 0 {
		return nil
	}
	var causes []remedy.Advice
	for _, ordinal := range followers {
		causes = append(causes, remedy.New("%s: %s", session.Layout.Name(ordinal), obstacles[ordinal]))
	}
	return fault.New(fault.Refused, "%s would be cut off, because the upgrade cannot reach the sentries",
		strings.Join(session.Layout.Names(disconnected), ", ")).
		Because("%s", remedy.Join("; ", causes...)).
		WithAdvice("fix that, and %s; if the nodes need different images, put each into its pod template, and run: %s",
			remedy.RunCommandAgain, remedy.Upgrade())
}

// leftBehindWarnings names the nodes that keep the previous binary, and the validators that depend on them.
func (obs *Observation) leftBehindWarnings(ctx context.Context, snapshot *census.Census, upgrading *plan.Upgrade) (warnings []remedy.Advice) {
	session, obstacles := obs.session, obs.followerObstacles(ctx, upgrading.RequestedImage)
	for _, ordinal := range followersWithoutHaltHeight(session, snapshot, haltheight.OfUpgrade(session, upgrading.Name)) {
		obstacles[ordinal] = cmp.Or(obstacles[ordinal],
			remedy.New("it has failed, and gets the halt height only if it works again in time; otherwise run after the upgrade: %s",
				remedy.Resync(session.Layout.Name(ordinal))))
	}
	for _, ordinal := range session.Layout.Followers() {
		if reason, isLeftBehind := obstacles[ordinal]; isLeftBehind {
			warnings = append(warnings, remedy.New("%s is left behind: %s", session.Layout.DisplayName(ordinal), reason))
		} else if note := followerWarning(snapshot, ordinal, upgrading); note != "" {
			warnings = append(warnings, remedy.Text(session.Layout.DisplayName(ordinal)+" "+note))
		}
	}
	if pods, err := workload.UnmanagedPods(ctx, session.Clients, obs.NodeStates); err != nil {
		warnings = append(warnings, remedy.New("the nodes that this network does not manage are unknown: %s", step.ErrorAdvice(err)))
	} else if len(pods) > 0 {
		warnings = append(warnings, remedy.New(
			"these pods run the chain's image and are left behind, because this network does not manage them: %s; if they belong to it, run: %s",
			strings.Join(pods, ", "), remedy.Adopt()))
	}
	session.ReadMesh(ctx, snapshot)
	// If other companies run validators on the chain, a peer with a public address is assumed to belong to them.
	isOurPeer := func(peer chain.Peer) bool { return len(snapshot.ExternalValidators()) == 0 || !isPublic(peer.IP) }
	if disconnected := plan.ValidatorsCutOffWithout(snapshot, slices.Sorted(maps.Keys(obstacles)), isOurPeer); len(disconnected) > 0 {
		warnings = append(warnings, remedy.Text(strings.Join(session.Layout.Names(disconnected), ", ")+
			" cannot sign after the height until peers that this upgrade leaves behind have the new binary"))
	}
	return warnings
}

// followersWithoutHaltHeight returns the followers that would execute the block at a halt height with the previous binary.
func followersWithoutHaltHeight(session *step.Session, snapshot *census.Census, height int64) roster.Ordinals {
	return slices.DeleteFunc(session.Layout.Followers().Without(plan.NodesForHaltHeight(session.Network, snapshot, session.DesiredValidators, height)),
		func(o int) bool {
			return height == 0 || workload.HaltHeight(workload.NodeContainer(snapshot.NodeStates.ByOrdinal[o].Pod)) == height
		})
}

// recordAddedFollowers handles the followers that a user has added to the network since the upgrade started. The
// upgrade's record lists the revisions and images that have the previous binary, but only for the nodes that existed at
// its start. An added follower may have yet another image, and would pass for upgraded. So if it has halted for the
// upgrade, its revision is added to the list.
func (run *upgradeRun) recordAddedFollowers(ctx context.Context, observed *Observation) {
	for _, o := range roster.FollowersAmong(run.targetNodes) {
		state := observed.NodeStates.ByOrdinal[o]
		if state.Pod == nil || state.RunsCosmovisor || run.hasUpgradeTransition(o) {
			continue
		}
		if !run.hasTargetTemplate(state) && !run.needsNewBinary(o, state) && observed.hasHaltedFor(ctx, o, run.upgrade()) {
			run.record.PreviousRevisions = append(run.record.PreviousRevisions, state.PodRevision)
		}
	}
}

// followerWarning returns a warning about a follower that is upgraded although it has a stake, is unhealthy, or has another
// image than the validators. It returns "" otherwise.
func followerWarning(snapshot *census.Census, follower int, upgrading *plan.Upgrade) string {
	if node := snapshot.Get(follower); node != nil {
		switch health := snapshot.Health(*node); {
		case health.Reason == census.ReasonHasStake:
			return "is upgraded, although " + health.Message
		case health.State != census.Healthy && snapshot.Height < upgrading.Height:
			return "is not healthy, and is upgraded only once it reaches the height: " + health.Message
		}
	}
	if image := snapshot.NodeStates.ByOrdinal[follower].TemplateImage; upgrading.Image != "" && image != upgrading.PreviousImage && image != upgrading.Image {
		return "is upgraded, although it has image " + image + ", unlike the validators"
	}
	return ""
}

// carrierGradeNATRange is the range of RFC 6598, from which many clusters take their pods' addresses.
var carrierGradeNATRange = netip.MustParsePrefix("100.64.0.0/10")

func isPublic(ip string) bool {
	address, err := netip.ParseAddr(ip)
	return err == nil && address.IsGlobalUnicast() && !address.IsPrivate() && !carrierGradeNATRange.Contains(address)
}
