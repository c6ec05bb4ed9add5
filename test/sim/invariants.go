package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// Invariant is one of the promises of docs/concepts/safety.md.
type Invariant string

// The invariants.
const (
	OneSigner   Invariant = "I1 (one key, one signer)"
	NoHalt      Invariant = "I2 (no halt)"
	NoJail      Invariant = "I3 (no jail)"
	OnRequest   Invariant = "I4 (stake moves only on request)"
	Proven      Invariant = "I5 (success is proven)"
	Finished    Invariant = "I6 (accepted work is finished)"
	Restartable Invariant = "I7 (a pod may restart at any time)"
	DataKept    Invariant = "I8 (working data outlives its replacement's proof)"
	Known       Invariant = "I9 (unknown permits nothing)"
	NoDeadEnd   Invariant = "I10 (no dead end)"
	// Model stands for an error in the simulator itself.
	Model Invariant = "the model"
)

// Violation is a broken invariant.
type Violation struct {
	Invariant Invariant
	Message   string
}

func (v *Violation) String() string { return fmt.Sprintf("%s: %s", v.Invariant, v.Message) }

// violate records the first violation, which ends the history.
func (w *world) violate(i Invariant, format string, args ...any) {
	if w.Violation == nil {
		v := &Violation{i, fmt.Sprintf(format, args...)}
		w.tracef("VIOLATION of %s", v)
		w.Violation = v
	}
}

func (w *world) condition(name string) bool {
	return meta.IsStatusConditionTrue(w.network().Status.Conditions, name)
}

func (w *world) doubleSigned(r chainmodel.Validator) {
	w.violate(OneSigner, "two processes sign with the key of %s", w.operatedBy(r.Operator).name)
}

// silentBlocks is the number of blocks without a vote after which a key may be released.
const silentBlocks = 20

// checkReleased checks that no process holds a key for which Rollcall asks for a new signer.
func (w *world) checkReleased(v *validator, key string) {
	if c := v.container; c.running() && c.key == key {
		w.violate(OneSigner, "Rollcall asks for a new signer of %s, whose pod still holds the key", v.name)
	}
	for h := w.chain.Height(); h > w.chain.Height()-silentBlocks; h-- {
		if w.chain.Commit(h).Voted(key) {
			w.violate(OneSigner, "Rollcall asks for a new signer of %s, whose key has signed block %d", v.name, h)
		}
	}
}

// checkTransaction checks a transaction that changes the records from before to after.
func (w *world) checkTransaction(tx chainmodel.Tx, before, after []chainmodel.Validator) {
	v := w.operatedBy(tx.Operator)
	w.checkManualStakeKept(tx, v)
	if tx.Message == chainmodel.Stake && !w.AllowsStake(v.name) || tx.Message == chainmodel.Unstake && !w.AllowsUnstake(v.name) || v.elsewhere != nil {
		w.violate(OnRequest, "Rollcall sends %s for %s, which the user has not asked for", tx.Message, v.name)
	}
	if staked := count(after); tx.Message == chainmodel.Unstake && staked < w.Lowest {
		w.violate(OnRequest, "Rollcall unstakes %s, which leaves %d validators; the user has asked for at least %d", v.name, staked, w.Lowest)
	}
	// A node that has caught up votes by the time that its stake takes effect.
	up := func(other *validator, key string) bool {
		c := other.container
		return w.seemsAvailable(other, key) || other == v && c.running() && c.node.Key == key && w.chain.Votes(&c.node, c.node.VotesAt)
	}
	if w.quorum(before, up) && !w.quorum(after, up) {
		w.violate(NoHalt, "Rollcall sends %s for %s, after which the chain has no quorum", tx.Message, v.name)
	}
	for i, r := range before {
		if displaced := w.operatedBy(r.Operator); r.Status == chain.Bonded && after[i].Status == chain.Waiting && displaced.elsewhere == nil {
			w.violate(OnRequest, "Rollcall sends %s for %s, which takes the place of %s", tx.Message, v.name, displaced.name)
		}
	}
	w.checkClustersKnown(w.writer, fmt.Sprintf("sends %s for %s", tx.Message, v.name))
	w.checkMargin(tx, v, after)
	w.checkOperatorTransaction(tx, v, up(v, tx.Key))
	w.noteTransaction(tx, v)
}

// noteTransaction records what a validator has to prove after a transaction of Rollcall.
func (w *world) noteTransaction(tx chainmodel.Tx, v *validator) {
	if tx.Message == chainmodel.Stake || tx.Message == chainmodel.Unjail {
		v.signatures, w.writer.bonded = 0, append(w.writer.bonded, v)
	}
	if tx.Message == chainmodel.Rotate {
		v.byRollcall, v.stoppedAt, v.rotation = true, w.chain.Height()+2, rotation{tx.Key, time.Now()}
	}
}

// longestProof is the documented limit of spec.safety.signedBlocks.
const longestProof = 10

// checkSuccess checks a command that has exited 0. undisturbed is false if the user has acted since its start.
func (w *world) checkSuccess(j *job, a history.Action, began time.Time, undisturbed bool) {
	for _, v := range j.restarted {
		if w.mustSign(v) && !(v.container.running() && v.container.signed) && !w.faultSince(v, began) {
			w.violate(Proven, "%s exits 0, but %s has not signed since its restart", j.name, v.name)
		}
	}
	for _, v := range j.bonded {
		if v.signatures < min(cmp.Or(w.SignedBlocks, signedBlocks), longestProof) {
			w.violate(Proven, "%s exits 0, but %s has signed only %d blocks since its stake or unjail", j.name, v.name, v.signatures)
		}
	}
	w.checkNotStarved(j)
	if a.Kind.IsUpgrade() {
		w.checkUpgraded(j, a)
	}
	w.checkNewSigner(j, a)
	if j.common.Side == step.SideIn {
		w.checkArrival(j, a)
	}
	if undisturbed {
		w.checkSurvival(j, a)
	}
	w.checkFollowers(j, began)
	w.checkOperatorSuccess(j, began)
	w.checkRecovered(j, a, began)
	if problem := w.unmet(j, a, began); problem != "" && !undisturbed {
		w.exempt("result: the user has changed the subject of the command since its start")
	} else if problem != "" {
		w.violate(Proven, "%s exits 0, but %s", j.name, problem)
	}
	if a.Kind == history.Scale && undisturbed && !w.commandRuns() {
		w.Lowest = a.N // it supersedes every earlier request
	}
}

// mustSign reports whether a validator of this network is bonded.
func (w *world) mustSign(v *validator) bool {
	r := w.chain.Validator(v.operator)
	_, member := w.chain.Set(w.chain.Height() - 1).Find(r.Key)
	return r.Status == chain.Bonded && member && v.elsewhere == nil && !v.arriving && !w.isCounterpart(v)
}

// unmet returns how the network differs from the request of a command.
func (w *world) unmet(j *job, a history.Action, began time.Time) string {
	v := w.validators[a.Validator]
	record := w.chain.Validator(v.operator)
	key, _ := keyIn(v.cluster.Secret(secretName(v.index)))
	switch staked, exact := w.staked(); {
	case a.Kind == history.Scale && exact && staked != a.N:
		return fmt.Sprintf("%d validators are staked", staked)
	case operation.Get(j.common.Operation).Retires && j.file == nil:
		return w.unremoved(a)
	case a.Kind == history.Reinstate && record.Power == 0:
		return v.name + " is not staked"
	case a.Kind == history.Rotate && record.Power > 0 && (record.Key != key.address || v.container.node.Key != key.address):
		return v.name + " does not run with the key of its Secret"
	case a.Kind == history.Move:
		return w.unmoved(a)
	case j.common.Operation == operation.Handover && j.common.Side != step.SideIn && v.runsWithKey(record.Key):
		return "the pod of " + v.name + " still holds the key"
	case a.Kind == history.RecoverImage:
		return w.unfixed(j)
	case j.common.Operation == operation.Roll:
		return w.unrolled(j, began)
	}
	return ""
}

// unremoved names a validator that a removal or a replacement should have unstaked.
func (w *world) unremoved(a history.Action) string {
	for _, v := range w.namedBy(a) {
		if w.chain.Validator(v.operator).Power > 0 && v.elsewhere == nil {
			return v.name + " is still staked"
		}
	}
	return ""
}

func (v *validator) runsWithKey(key string) bool {
	return v.container.running() && v.container.key == key
}

// staked returns the number of staked validators. It is not exact once a key is in another network.
func (w *world) staked() (n int, exact bool) {
	return count(w.chain.Validators()), !slices.ContainsFunc(w.validators, func(v *validator) bool { return v.elsewhere != nil || v.arriving })
}

// count returns the number of records with a stake.
func count(records []chainmodel.Validator) (staked int) {
	for _, r := range records {
		if r.Power > 0 {
			staked++
		}
	}
	return staked
}

// unrolled names a pod that a roll should have given the template and the settings.
func (w *world) unrolled(j *job, began time.Time) string {
	for _, v := range w.validators {
		p := v.cluster.Pod(v.pod)
		if p == nil || p.DeletionTimestamp != nil || len(j.common.Names) > 0 && !slices.Contains(j.common.Names, v.name) {
			continue
		}
		if w.Each && !w.isFollower(v.index) && w.chain.Validator(v.operator).Power == 0 {
			continue // without a stake, and its revision affects no other pod
		}
		set := v.cluster.StatefulSet(w.setName(v.index))
		if !w.Each && !w.isFollower(v.index) && set != nil && v.index >= int(*set.Spec.Replicas) {
			continue // the user has scaled it away, and OrderedReady delays its deletion
		}
		if set != nil && p.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision && !w.spared(v) && !w.faultSince(v, began) {
			return "pod " + p.Name + " lacks the template"
		}
		if slices.Contains(j.restarted, v) && w.mustSign(v) && v.container.fellBack {
			return "pod " + p.Name + " runs the previous settings"
		}
	}
	return ""
}

// Rollcall's verdict rests on the last ten commits, and it calls a chain halted after 30 seconds.
const (
	recentBlocks = 14
	haltVisible  = 35 * time.Second
)

// checkReady checks a write of Rollcall that sets Ready, or confirms it for a new height.
func (w *world) checkReady(c cluster.Change) {
	oldHeight, wasReady := readiness(c.Old)
	if height, ready := readiness(c.New); ready && (!wasReady || height != oldHeight) {
		w.checkHealthy()
	}
}

func readiness(o cluster.Object) (height int64, ready bool) {
	u, _ := o.(*unstructured.Unstructured)
	status, _ := u.Object["status"].(map[string]any)
	conditions, _ := status["conditions"].([]any)
	height, _ = status["height"].(int64)
	return height, slices.ContainsFunc(conditions, func(c any) bool {
		fields, _ := c.(map[string]any)
		return fields["type"] == v1alpha1.ConditionReady && fields["status"] == "True"
	})
}

// checkHealthy checks what Ready=True claims.
func (w *world) checkHealthy() {
	if time.Since(w.lastBlock) > max(haltVisible, 11*w.blockTime()) {
		w.violate(Proven, "Ready is true on a halted chain")
	}
	for _, v := range w.validators {
		if w.mustSign(v) && v.missed > w.unnoticedBlocks() && !w.available(v, w.chain.Validator(v.operator).Key) {
			w.violate(Proven, "Ready is true, but %s has missed the last %d blocks", v.name, v.missed)
		}
	}
}

// checkCreated checks that the successor of a pod that Rollcall has deleted has an intended template.
func (w *world) checkCreated(p *corev1.Pod) {
	v, upgrade := w.owner(p.Name), w.chain.Upgraded().Height
	r := v.restart
	v.restartedWithoutRollback = r != nil && r.job.variables["NoRollback"] == true
	v.restart = nil
	if r == nil {
		w.blameLostPod(v, p)
		return
	}
	newer := editOf(&p.Spec) > editOf(&r.pod.Spec)
	if newer {
		w.triedEdit = editOf(&p.Spec)
	}
	violate := func(i Invariant, what string) {
		if !w.excused(w.editedAt.After(r.at.Add(-visibleInAPI)), "template: the user's edit came after Rollcall's check") {
			w.violate(i, "%s gives %s %s", r.job.name, v.name, what)
		}
	}
	switch upgrading := version(&p.Spec) > version(&r.pod.Spec) || forked(&p.Spec) && !forked(&r.pod.Spec); {
	case version(&p.Spec) < w.currentVersion() && v.disk.Executed >= upgrade:
		violate(Restartable, "the binary from before the upgrade")
	case !newer || upgrading:
	case w.rolledBack && r.job.common.Operation == "" && editOf(&p.Spec) == w.template.edits && broken(&p.Spec):
		violate(NoJail, "a template that was rolled back")
	case w.upgradeMayDeploy(&p.Spec):
	case !w.mayRoll && !w.DriftRoll && !w.exposed(w.setName(v.index)) && editOf(&p.Spec) == w.template.edits:
		violate(Proven, "a template for which no roll was requested")
	}
}

// upgradeMayDeploy reports whether the user has written a template for the upgrade at whose height the chain is halted.
// A repeated upgrade also gives that template to the pods that already have the new binary.
func (w *world) upgradeMayDeploy(p *corev1.PodSpec) bool {
	return w.haltIsPlanned() && w.lastOperationIs(operation.Upgrade) && slices.Contains(w.requested, editOf(p))
}

func onDelete(set *appsv1.StatefulSet) bool {
	return set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
}

// checkNextImages checks the binary with which each pod would come back (I7). At the upgrade
// height either binary is acceptable. An old image that the user has applied must be gone only
// once the network has settled.
func (w *world) checkNextImages(settled bool) {
	upgrade := w.chain.Upgraded().Height
	if upgrade > 0 && w.chain.Height() == upgrade {
		return
	}
	for _, set := range w.allSets() {
		if upgrade == 0 && version(&set.Spec.Template.Spec) == 1 {
			continue
		}
		for ordinal := range int(*set.Spec.Replicas) {
			v := w.owner(roster.PodName(set.Name, ordinal))
			if t := v.cluster.NextTemplate(set, ordinal); t != nil && !v.excluded && !w.fits(v, version(&t.Spec)) && !w.imageIsTheUsers(v, settled) {
				w.violate(Restartable, "pod %s would come back with %s at height %d", v.pod, cluster.Main(&t.Spec).Image, w.chain.Height())
			}
		}
	}
}

// imageIsTheUsers excuses a wrong image that no update strategy keeps from a pod.
func (w *world) imageIsTheUsers(v *validator, settled bool) bool {
	if w.chain.Upgraded().Height == 0 {
		return w.excused(w.editedOnDelete[w.setName(v.index)] || v.editedUnborn, "template: the user has staged an image under OnDelete, or before the first revision")
	}
	return w.excused(w.reverted && (!settled || w.OnDelete), "template: the user has applied the image from before an upgrade")
}

// fits reports whether a pod may be recreated with a version of the binary. A node that has not
// executed the upgrade needs the old binary until it reaches the height, and the new one from
// then on. Only a StatefulSet of its own can give it the old one.
func (w *world) fits(v *validator, next int) bool {
	upgrade := w.chain.Upgraded().Height
	if upgrade == 0 {
		return next == 1
	}
	current, p := w.currentVersion(), v.cluster.Pod(v.pod)
	// A new node that has been waiting since before the upgrade executes the blocks from the start.
	if w.Each && v.disk.Executed == 0 && p != nil && p.CreationTimestamp.Time.Before(w.chain.Commit(upgrade).Time) {
		return true
	}
	if w.sharesSet(v) && !w.Sole && (next == current || !w.overtaken()) || v.disk.Executed == 0 || v.disk.Executed >= upgrade {
		return next == current
	}
	return w.fitsBelowHeight(v, next)
}

// fitsBelowHeight is fits for a node that has not executed the upgrade.
func (w *world) fitsBelowHeight(v *validator, next int) bool {
	upgrade, current, p := w.chain.Upgraded().Height, w.currentVersion(), v.cluster.Pod(v.pod)
	if next < current || v.resyncRequested || v.disk.Executed == upgrade-1 {
		return true
	}
	gone := v.shelved || w.editedOnDelete[w.setName(v.index)] || p != nil && v.awaitsRepair() && version(&p.Spec) == current
	return w.excused(gone, "template: a removal or an edit has taken the old revision from a node below an upgrade's height")
}

// overtaken reports whether external validators have passed the last upgrade without any node of the network.
func (w *world) overtaken() bool {
	return !slices.ContainsFunc(w.validators, func(v *validator) bool { return v.elsewhere == nil && v.disk.Executed >= w.chain.Upgraded().Height })
}
