package sim

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file has the user's part of an upgrade, by a vote or at a halt height, and its checks.

const (
	// upgradeNotice is the number of blocks between a vote and the upgrade, unless the action has a larger N.
	upgradeNotice = 16
	imagePrefix   = "chain:v"
	forkEntry     = "fork"
)

func imageOf(version int) string { return imagePrefix + strconv.Itoa(version) }

// version returns the version of a pod's binary, as chainmodel counts it.
func version(p *corev1.PodSpec) int { return int(cluster.Main(p).Image[len(imagePrefix)] - '0') }

func forked(p *corev1.PodSpec) bool { return strings.Contains(cluster.Main(p).Image, forkTag) }

// currentVersion returns the version of the binary that executes the last decided block.
func (w *world) currentVersion() int { return w.chain.Version(w.chain.Height()) }

// currentImage returns the image that the chain needs.
func (w *world) currentImage() string {
	if w.chain.Forked() {
		return imageOf(w.currentVersion()) + forkTag
	}
	return imageOf(w.currentVersion())
}

// haltHeightOf returns the halt height that is in effect in a pod; 0 for none.
func (w *world) haltHeightOf(p *corev1.PodSpec) int64 {
	name := nodeapi.HaltHeightVariable
	if w.Unguarded || !w.Resyncs {
		name = daemonHaltVariable
	}
	height, _ := strconv.ParseInt(variable(p, name), 10, 64) // 0 without the variable
	return height
}

// editUpgrades makes the votes and edits of an action that concerns an upgrade.
func (w *world) editUpgrades(a history.Action) {
	switch a.Kind {
	case history.Upgrade, history.DeclareUpgrade, history.StageUpgrade:
		w.planUpgrade(a, 2)
	case history.UpgradeAgain, history.DeclareUpgradeAgain:
		if w.chain.Version(w.chain.Height()-1) > 1 {
			w.planUpgrade(a, 3)
		}
	case history.PostponeUpgrade:
		if plan := w.chain.Plan(); plan.Height > 0 {
			w.chain.Vote(chain.Upgrade{Name: plan.Name, Height: plan.Height + upgradeNotice})
		}
	case history.CancelUpgrade:
		w.chain.Vote(chain.Upgrade{})
	case history.UpgradeAtHeight, history.DeclareHaltHeight, history.StageHaltHeight:
		if !w.chain.Forked() {
			w.chain.ForkHeight = w.chain.Height() + int64(a.N)
		}
		w.declare(a.Kind, v1alpha1.UpgradeSpec{Name: forkEntry, Image: imageOf(w.currentVersion()) + forkTag, HaltHeight: w.chain.ForkHeight})
	case history.WithdrawUpgrades:
		// The documented order. Without its entry, nothing distinguishes a staged image from any other.
		if strings.Contains(w.template.image, forkTag) && !w.chain.Forked() && len(w.network().Status.Upgrades) == 0 {
			w.setTemplate(template{image: w.currentImage(), behavior: w.template.behavior, edits: w.template.edits})
		}
		n := w.network()
		w.setUpgrades(slices.DeleteFunc(slices.Clone(n.Spec.Upgrades), func(e v1alpha1.UpgradeSpec) bool {
			return !slices.ContainsFunc(n.Status.Upgrades, func(u v1alpha1.UpgradeStatus) bool { return u.Name == e.Name })
		}))
	}
}

func (w *world) planUpgrade(a history.Action, version int) {
	if version < w.plannedVersion {
		return
	}
	w.plannedVersion = version
	name := fmt.Sprint("v", version)
	if w.chain.Plan().Height == 0 {
		w.chain.Vote(chain.Upgrade{Name: name, Height: w.chain.Height() + max(upgradeNotice, int64(a.N))})
	}
	w.declare(a.Kind, v1alpha1.UpgradeSpec{Name: name, Image: imageOf(version)})
}

// declare adds an entry to spec.upgrades, unless the action leaves that to the command.
func (w *world) declare(kind history.Kind, entry v1alpha1.UpgradeSpec) {
	if kind.IsUpgrade() {
		return
	}
	others := slices.DeleteFunc(slices.Clone(w.network().Spec.Upgrades), func(e v1alpha1.UpgradeSpec) bool { return e.Name == entry.Name })
	w.setUpgrades(append(others, entry))
	// Under OnDelete the early image would be the owner's mistake.
	if (kind == history.StageUpgrade || kind == history.StageHaltHeight) && !w.OnDelete {
		w.setTemplate(template{image: entry.Image, edits: w.template.edits})
	}
}

func (w *world) setUpgrades(entries []v1alpha1.UpgradeSpec) {
	list, err := json.Marshal(entries)
	w.must(err)
	w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{"upgrades":%s}}`, list)
}

// upgradeCommand makes a job run upgrade.
func (w *world) upgradeCommand(j *job, a history.Action) {
	j.common.Operation, j.variables["Image"] = operation.Upgrade, imageOf(w.plannedVersion)
	if a.Kind == history.UpgradeAtHeight {
		j.variables["Image"], j.variables["HaltHeight"] = imageOf(w.currentVersion())+forkTag, int(w.chain.ForkHeight)
	}
	if a.Kind == history.UpgradeProposed {
		j.variables["Propose"] = fmt.Sprint("v", w.plannedVersion)
	}
	if w.following && w.chain.PanicHeight > 0 && w.chain.Height() >= w.chain.PanicHeight {
		if a.Kind != history.UpgradeAtHeight && w.chain.Height() == w.chain.PanicHeight && w.chain.Plan().Height == 0 {
			j.variables["Image"] = w.currentImage() // a vote for a later upgrade has not passed
		}
		j.variables["Image"] = fmt.Sprint(j.variables["Image"], fixedTag)
	}
}

// checkProposal checks the broadcast of a proposal or a vote.
func (w *world) checkProposal(j *job, tx chainmodel.Tx) {
	stands := func(p chain.ProposalRecord) bool { return p.IsOpen() || p.Status == chain.ProposalPassed }
	switch {
	case j.action.Kind != history.UpgradeProposed:
		w.violate(OnRequest, "%s sends %s, which the user has not asked for", j.name, tx.Message)
	case !slices.ContainsFunc(w.network().Status.Transactions, func(r v1alpha1.InFlightTx) bool { return r.Hash == tx.Hash }):
		w.violate(Finished, "%s sends %s before the status records it", j.name, tx.Message)
	case tx.Message == chainmodel.Propose && w.chain.IsNew(tx) && (w.chain.InFlight() || slices.ContainsFunc(w.chain.Submitted(), stands)):
		w.violate(OnRequest, "%s submits a second proposal", j.name)
	}
}

// checkUpgraded checks an upgrade that has exited 0.
func (w *world) checkUpgraded(j *job, a history.Action) {
	done := w.chain.Forked()
	if a.Kind != history.UpgradeAtHeight {
		done = imageOf(w.chain.Version(w.chain.Height()-1)) >= strings.TrimSuffix(fmt.Sprint(j.variables["Image"]), fixedTag)
	}
	if !done {
		w.violate(Proven, "%s exits 0 before the first block after the upgrade", j.name)
	}
}

// awaitsHaltHeight reports whether spec.upgrades has a halt height that the chain has not passed.
func (w *world) awaitsHaltHeight() bool {
	return slices.ContainsFunc(w.network().Spec.Upgrades, func(e v1alpha1.UpgradeSpec) bool { return e.HaltHeight >= w.chain.Height() })
}

// fitsFork is fits for a halt height: a node below it needs the old binary, which must stop there.
func (w *world) fitsFork(v *validator, next *corev1.PodSpec) bool {
	halts := w.haltHeightOf(next) == w.chain.ForkHeight
	old, upgraded := halts && !forked(next), !halts && forked(next)
	switch {
	case w.sharesSet(v) || v.disk.Executed == 0 || v.disk.Executed >= w.chain.ForkHeight:
		return upgraded
	case v.disk.Damage != "" && !v.disk.Diverged: // no binary opens its data
		return true
	case v.disk.Executed == w.chain.ForkHeight-1 || v.resyncRequested: // it has halted, or gets current data
		return old || upgraded
	}
	return old
}

// checkForkImages checks that every pod would come back with the binary for its data (I7).
func (w *world) checkForkImages(set *appsv1.StatefulSet) {
	if !w.chain.Forked() || w.reverted && w.OnDelete {
		return
	}
	for ordinal := range int(*set.Spec.Replicas) {
		// A node without a stake in a StatefulSet of its own gets no halt height, and the upgrade reports it.
		v := w.owner(roster.PodName(set.Name, ordinal))
		if w.spared(v) || w.Each && !w.isFollower(v.index) && w.chain.Validator(v.operator).Power == 0 {
			continue
		}
		t := w.setOwner(set.Name).cluster.NextTemplate(set, ordinal)
		if t == nil {
			continue
		}
		if !w.fitsFork(v, &t.Spec) {
			w.violate(Restartable, "pod %d of StatefulSet %s would come back with %s", ordinal, set.Name, describe(&t.Spec))
		}
	}
}

var wrongSecret = regexp.MustCompile(`the Secret of (validator-\d+) (differs|holds).*; restore the`)

// reactionTime is how long the user takes to act on a warning.
const reactionTime = 5 * time.Second

// heedWarning restores the key of a node with a halt height if an event asks for that. The node needs a
// restart with or without the upgrade, so only a timely warning prevents its jailing.
func (w *world) heedWarning(note string) {
	match := wrongSecret.FindStringSubmatch(note)
	if match == nil || w.chain.ForkHeight == 0 {
		return
	}
	v := w.named(match[1])
	w.clock.After(reactionTime, func() {
		if v.container != nil && v.container.node.HaltHeight > 0 {
			w.restoreKey(v)
		}
	})
}
