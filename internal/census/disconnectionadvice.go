package census

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file builds the message and the advice for validators that are disconnected from a quorum because their peers
// have failed. An unmanaged peer is any node that the network does not list.

// explainDisconnection sets the cause, the message and the advice of the diagnosis from the failed peers.
func (d *Diagnosis) explainDisconnection(vnet *v1alpha1.ValidatorNetwork, surveyed *survey, disconnected disconnection) {
	var causes []string
	workingPower := surveyed.workingPower()
	needsExternalValidators := !surveyed.isQuorum(workingPower)
	d.Reason, d.affected = CausePeersFailed, disconnected.validators
	// If the quorum needs external validators, other companies may end the halt in two ways. They can repair the
	// unmanaged peers. Or, if some of this network's validators are still connected, they can restore a quorum together
	// with those validators.
	d.MightResolveItself = needsExternalValidators && (len(disconnected.unmanaged) > 0 || disconnected.validators.power < workingPower)
	if len(disconnected.unmanaged) > 0 {
		causes = append(causes, describeUnmanaged(disconnected.unmanaged))
		d.Advice, d.Command = unmanagedPeerAdvice(vnet, disconnected.unmanaged)
		if needsExternalValidators {
			d.Advice = remedy.New("if other operators run those peers, wait for them or add working peers; otherwise %s", d.Advice)
		}
	}
	if len(disconnected.followers) > 0 {
		causes = slices.Insert(causes, 0, describeFollowers(disconnected.followers))
		d.MightResolveItself = d.MightResolveItself || disconnected.followers[0].cause == CauseStarting
		d.Advice, d.Command = followerAdvice(vnet, surveyed.nodeStates.Layout, disconnected.followers)
		if disconnected.followersAssumed {
			d.Advice = remedy.New("if the validators do not connect through those followers, %s; otherwise %s", checkPeersAdvice, d.Advice)
		}
	}
	d.Message = fmt.Sprintf("no working peer connects %s (power %d of %d) to a quorum: %s",
		listNames(d.affected.names), d.affected.power, d.Total, strings.Join(causes, "; "))
}

func namesOf(followers []failedFollower) (names []string) {
	for _, f := range followers {
		names = append(names, f.name)
	}
	return names
}

func describeFollowers(followers []failedFollower) string {
	var clauses []string
	for _, follower := range followers {
		problem, detail := "fails", fault.Truncate(follower.detail, 160)
		switch follower.cause {
		case CauseMissedUpgrade:
			problem, detail = fmt.Sprintf("lacks the binary for upgrade %q", detail), ""
		case CauseHaltHeight:
			problem = "has reached its halt height or halt time"
		case CauseAppHash:
			problem = "has another app hash"
		// For a single node, CauseTooLittlePower means that the node is down.
		case CauseTooLittlePower:
			problem = "is not running"
		case CauseStarting:
			problem = "runs, but does not respond"
		}
		if len(clauses) > 0 {
			// Quote only the first follower's error, so that the advice still fits into the stored message.
			detail = ""
		}
		clauses = append(clauses, strings.TrimSuffix("follower "+follower.name+" "+problem+": "+detail, ": "))
	}
	return fault.JoinClauses(clauses)
}

// describeUnmanaged lists the stuck peers. It truncates and quotes each moniker, because the peer controls that
// text.
func describeUnmanaged(peers []chain.PeerState) string {
	var clauses []string
	for _, peer := range peers {
		location := ""
		if ip, err := netip.ParseAddr(peer.IP); err == nil {
			location = " at " + ip.WithZone("").String()
		}
		clauses = append(clauses, fmt.Sprintf("unmanaged peer %+q%s is stuck at height %d", fault.Truncate(peer.Moniker, 32), location, peer.Deciding))
	}
	return fault.JoinClauses(clauses)
}

// lastUpgrade returns the most recent entry of status.upgrades; the zero value if there is none.
func lastUpgrade(vnet *v1alpha1.ValidatorNetwork) (last v1alpha1.UpgradeStatus) {
	if len(vnet.Status.Upgrades) > 0 {
		last = vnet.Status.Upgrades[0]
	}
	return last
}

func unmanagedPeerAdvice(vnet *v1alpha1.ValidatorNetwork, peers []chain.PeerState) (remedy.Advice, remedy.Command) {
	// Suppose that the upgrade is at height 100. A peer that halts for the upgrade is stuck at 100. A peer that was not
	// configured to halt executes block 100 with the old binary, rejects the next block, and is stuck at 101.
	height := lastUpgrade(vnet).Height
	if height > 0 && slices.ContainsFunc(peers, func(p chain.PeerState) bool { return p.Deciding == height || p.Deciding == height+1 }) {
		return remedy.New("give those peers the new binary, or add them as followers with %s; then finish the upgrade",
			remedy.Adopt()), remedy.Upgrade()
	}
	return remedy.New("read the logs of those peers, and %s or give them the validators' binary",
		remedy.FixNode.WithText("repair them")), remedy.Command{}
}

// followerAdvice returns the advice and the command that repair the first follower. They also cover the other followers
// that have failed in the same way.
func followerAdvice(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, followers []failedFollower) (remedy.Advice, remedy.Command) {
	first := followers[0]
	sameFailure := namesOf(slices.DeleteFunc(slices.Clone(followers), func(f failedFollower) bool {
		return f.cause != first.cause || layout.HasPodTemplate(f.ordinal) != layout.HasPodTemplate(first.ordinal)
	}))
	names := listNames(sameFailure)
	instruction := cmp.Or(map[diag.Reason]string{
		CauseMissedUpgrade: "put the upgrade's image into the pod template of ",
		CauseHaltHeight:    "remove the halt setting, and put the validators' release into the pod template of ",
	}[first.cause], "read the log, and correct the pod template or the data of ") + names
	switch {
	case first.cause == CauseStarting:
		return remedy.New("wait for %s to start, and follow the log with %s",
			names, remedy.Kubectl("logs -f %s", first.pod.Name).InCluster(layout.Cluster(first.ordinal))), remedy.Command{}
	// For a single node, CauseTooLittlePower means that the node is down.
	case first.cause == CauseTooLittlePower:
		return remedy.New("start %s, or %s", names, remedy.FixNode.WithText("fix what keeps the pod from starting")), remedy.Command{}
	case !layout.HasPodTemplate(first.ordinal):
		return remedy.New("%s, with the tool that manages that workload", instruction), remedy.Command{}
	case first.cause == CauseAppHash:
		return remedy.New("give %s the validators' binary, and replace its data", first.name), remedy.Resync(first.name)
	case first.needsUpgradeImage(lastUpgrade(vnet)):
		return remedy.New("deploy the upgrade's image to %s", names), remedy.Upgrade()
	case first.isUpgrading(vnet):
		return remedy.New("%s, then finish the upgrade", instruction), remedy.Upgrade()
	}
	return remedy.New("%s, then run", instruction), remedy.Roll(sameFailure...)
}

// needsUpgradeImage reports whether running the upgrade again would deploy the new image to the follower.
func (f failedFollower) needsUpgradeImage(upgrade v1alpha1.UpgradeStatus) bool {
	image := workload.NodeContainer(f.pod).Image
	halted := f.cause == CauseMissedUpgrade || f.cause == CauseHaltHeight
	lacksImage := upgrade.Image != "" && image != upgrade.Image
	return halted && lacksImage &&
		(slices.Contains(upgrade.PreviousImages, image) || !upgrade.Applied && workload.Repository(image) == workload.Repository(upgrade.Image))
}

// isUpgrading reports whether the status records an unfinished change (a Transition) of the follower for an upgrade.
func (f failedFollower) isUpgrading(vnet *v1alpha1.ValidatorNetwork) bool {
	return slices.ContainsFunc(vnet.Status.Followers, func(s v1alpha1.FollowerStatus) bool {
		return s.Name == f.name && s.Transition != nil && s.Transition.Kind == v1alpha1.TransitionUpgrade
	})
}
