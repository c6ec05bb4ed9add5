package census

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file builds the message and the advice for validators whose peers have failed. A follower is a managed node
// without a stake, such as a sentry.

func (d *Diagnosis) explainCutOff(n *v1alpha1.ValidatorNetwork, s *survey, cut cutOff) {
	var causes []string
	working := s.workingPower()
	needsOthers := !s.quorum(working)
	d.Cause, d.blamed = CausePeersFailed, cut.validators
	d.MayPass = needsOthers && (len(cut.unmanaged) > 0 || cut.validators.power < working)
	if len(cut.unmanaged) > 0 {
		causes = append(causes, describeUnmanaged(cut.unmanaged))
		d.Remedy, d.Command = unmanagedRemedy(n, cut.unmanaged)
		if needsOthers {
			d.Remedy = remedy.New("if other operators run those peers, wait for them or add working peers; otherwise %s", d.Remedy)
		}
	}
	if len(cut.followers) > 0 {
		causes = slices.Insert(causes, 0, describeFollowers(cut.followers))
		d.MayPass = d.MayPass || cut.followers[0].cause == CauseStarting
		d.Remedy, d.Command = followerRemedy(n, s.units.Order, cut.followers)
		if cut.presumed {
			d.Remedy = remedy.New("if the validators do not connect through those followers, %s; otherwise %s", checkPeers, d.Remedy)
		}
	}
	d.Message = fmt.Sprintf("no working peer connects %s (power %d of %d) to a quorum: %s",
		listNames(d.blamed.names), d.blamed.power, d.Total, strings.Join(causes, "; "))
}

func namesOf(followers []failedFollower) (names []string) {
	for _, f := range followers {
		names = append(names, f.name)
	}
	return names
}

func describeFollowers(followers []failedFollower) string {
	var all []string
	for _, f := range followers {
		what, detail := "fails", fault.Clip(f.detail, 160)
		switch f.cause {
		case CauseMissedUpgrade:
			what, detail = fmt.Sprintf("lacks the binary for upgrade %q", detail), ""
		case CauseHaltHeight:
			what = "has reached its halt height or halt time"
		case CauseAppHash:
			what = "has another app hash"
		case CauseTooLittlePower:
			what = "is not running"
		case CauseStarting:
			what = "runs, but does not respond"
		}
		if len(all) > 0 { // one quotation leaves room for the remedy in a stored message
			detail = ""
		}
		all = append(all, strings.TrimSuffix("follower "+f.name+" "+what+": "+detail, ": "))
	}
	return fault.Several(all)
}

// describeUnmanaged lists the stuck peers. It truncates and quotes each moniker, because the peer controls that
// text.
func describeUnmanaged(peers []chain.PeerState) string {
	var all []string
	for _, p := range peers {
		where := ""
		if ip, err := netip.ParseAddr(p.IP); err == nil {
			where = " at " + ip.WithZone("").String()
		}
		all = append(all, fmt.Sprintf("unmanaged peer %+q%s is stuck at height %d", fault.Clip(p.Moniker, 32), where, p.Deciding))
	}
	return fault.Several(all)
}

func lastUpgrade(n *v1alpha1.ValidatorNetwork) (last v1alpha1.UpgradeStatus) {
	if len(n.Status.Upgrades) > 0 {
		last = n.Status.Upgrades[0]
	}
	return last
}

func unmanagedRemedy(n *v1alpha1.ValidatorNetwork, peers []chain.PeerState) (remedy.Advice, remedy.Command) {
	// A peer without a halt height executes that block with the previous binary, and rejects the next block.
	height := lastUpgrade(n).Height
	if height > 0 && slices.ContainsFunc(peers, func(p chain.PeerState) bool { return p.Deciding == height || p.Deciding == height+1 }) {
		return remedy.New("give those peers the new binary, or add them as followers with %s; then finish the upgrade",
			remedy.Adopt()), remedy.Upgrade()
	}
	return remedy.New("read the logs of those peers, and %s or give them the validators' binary",
		remedy.FixNode.As("repair them")), remedy.Command{}
}

// followerRemedy returns the remedy for the first follower, and for the others with the same cause.
func followerRemedy(n *v1alpha1.ValidatorNetwork, order roster.Order, followers []failedFollower) (remedy.Advice, remedy.Command) {
	first := followers[0]
	alike := namesOf(slices.DeleteFunc(slices.Clone(followers), func(f failedFollower) bool {
		return f.cause != first.cause || order.Editable(f.ordinal) != order.Editable(first.ordinal)
	}))
	names := listNames(alike)
	fix := cmp.Or(map[Cause]string{
		CauseMissedUpgrade: "put the upgrade's image into the pod template of ",
		CauseHaltHeight:    "remove the halt setting, and put the validators' release into the pod template of ",
	}[first.cause], "read the log, and correct the pod template or the data of ") + names
	switch {
	case first.cause == CauseStarting:
		return remedy.New("wait for %s to start, and follow the log with %s",
			names, remedy.Kubectl("logs -f %s", first.pod.Name).InCluster(order.Cluster(first.ordinal))), remedy.Command{}
	case first.cause == CauseTooLittlePower:
		return remedy.New("start %s, or %s", names, remedy.FixNode.As("fix what keeps the pod from starting")), remedy.Command{}
	case !order.Editable(first.ordinal):
		return remedy.New("%s, with the tool that manages that workload", fix), remedy.Command{}
	case first.cause == CauseAppHash:
		return remedy.New("give %s the validators' binary, and replace its data", first.name), remedy.Resync(first.name)
	case first.awaits(lastUpgrade(n)):
		return remedy.New("deploy the upgrade's image to %s", names), remedy.Upgrade()
	case first.upgrading(n):
		return remedy.New("%s, then finish the upgrade", fix), remedy.Upgrade()
	}
	return remedy.New("%s, then run", fix), remedy.Roll(alike...)
}

// awaits reports whether running the upgrade again would deploy the new image to the follower.
func (f failedFollower) awaits(u v1alpha1.UpgradeStatus) bool {
	image := workload.NodeContainer(f.pod).Image
	halted := f.cause == CauseMissedUpgrade || f.cause == CauseHaltHeight
	lacksImage := u.Image != "" && image != u.Image
	return halted && lacksImage &&
		(slices.Contains(u.PreviousImages, image) || !u.Applied && workload.Repository(image) == workload.Repository(u.Image))
}

func (f failedFollower) upgrading(n *v1alpha1.ValidatorNetwork) bool {
	return slices.ContainsFunc(n.Status.Followers, func(s v1alpha1.FollowerStatus) bool {
		return s.Name == f.name && s.Transition != nil && s.Transition.Kind == v1alpha1.TransitionUpgrade
	})
}
