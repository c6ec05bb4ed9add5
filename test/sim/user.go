package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/run"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// user is the state of the operator's manifests and requests.
type user struct {
	template    template
	names       []string
	badSettings bool
	// flagEdits counts the edits of the mounted ConfigMap.
	flagEdits     int
	flagsEditedAt time.Time
	rotations     int
	// spares is the number of future validators whose nodes the user has installed.
	spares int
	// edits counts the user's actions by their subject. A command's result is compared with its
	// request only if no action with its subject came in between.
	edits       [subjects]int
	reappliedAt time.Time
	// upgrades are the names of the entries of spec.upgrades that the user has not removed.
	upgrades []string
	// replicated are those that a majority of the clusters has had.
	replicated map[string]bool
	// scaledSet is true when the user changed a StatefulSet's replicas last.
	scaledSet bool
	// reverted is true once the user has applied the old image after the upgrade's block, or a
	// partition that makes the old revision reachable again.
	reverted bool
	// noRollback are the edits of the template that the user has asked to keep, even if they are broken.
	noRollback []int
	// lastRollIsKept is true if the last roll that the user has submitted has --no-rollback.
	lastRollIsKept bool
	// requested are the edits that an upgrade or a recovery may deploy: those with a new image, and
	// those that are made during a halt.
	requested []int
	// editedOnDelete are the StatefulSets that have had OnDelete since the last edit of the template.
	editedOnDelete map[string]bool
	editedAt       time.Time
	// mayRoll is false while no roll can have been meant for the current template.
	mayRoll bool
	// triedEdit identifies the last template that a restart has brought to a pod.
	triedEdit int
	// rolledBack is true once Rollcall has reported the rollback of the current template.
	rolledBack bool
	// following is true once the user only follows advice, and advised once no advice is left.
	following, advised bool
	// lastTyped is the last command that the user has run on advice.
	lastTyped *job
	// furtherNames precede the validator of an advised command that names several.
	furtherNames step.Names
	// plannedVersion is the version of the binary for the last upgrade that the user has voted for.
	plannedVersion int
	// lastUpgrade is the command for the upgrade that the user has planned last.
	lastUpgrade history.Kind
	history.Requests
}

func newUser(validators, maxValidators int) user {
	u := user{lastUpgrade: history.Upgrade, plannedVersion: 2, template: template{image: oldImage}, Requests: history.RequestsOf(validators), editedOnDelete: map[string]bool{}}
	u.replicated = map[string]bool{}
	for i := range maxValidators {
		u.names = append(u.names, validatorName(i))
	}
	return u
}

// topicActions are the edits and faults that only the scenarios of one topic use. An edit calls world.edited.
var topicActions = map[history.Kind]func(*world, history.Action, *validator){}

// edited records an action of the user that may change the result of any command.
func (w *world) edited() { w.editedSubjects(allSubjects) }

// perform carries out an action, and returns its job if it is a command.
func (w *world) perform(a history.Action) (j *job) {
	w.noTarget = false
	if a.Kind == history.Nothing {
		return nil
	}
	v, runs := w.validators[a.Validator], a.Kind.IsCommand()
	w.do(func() {
		w.tracef("> %s", a)
		if act := topicActions[a.Kind]; act != nil {
			act(w, a, v)
			if !w.noTarget && !a.Kind.IsFault() && !runs {
				w.count(editTable, string(a.Kind), occurred)
			}
			return
		}
		if a.Kind.IsFault() {
			w.inject(a, v)
			return
		}
		if !w.useContext(a.Cluster) {
			runs = false
			return
		}
		if !runs {
			w.count(editTable, string(a.Kind), occurred)
		}
		w.editedSubjects(subjectsOf(a.Kind))
		w.installSpares(a)
		w.edit(a, v)
		runs = w.prepareSubmission(a.Kind) && runs
	})
	if !runs || a.Kind == history.TakeKey && !w.releaseKey(a, v) || a.Kind == history.Move && !w.prepareMove(a, v) {
		return nil
	}
	// A vote needs a block, and the StatefulSet controller sees an edit before a Job starts.
	w.sleep(w.blockTime() + 300*time.Millisecond)
	w.do(func() {
		if w.useContext(a.Cluster) {
			j = w.command(a, v)
		}
	})
	return j
}

// edit makes the edits of an action.
func (w *world) edit(a history.Action, v *validator) {
	byHand := cluster.Options{Manager: "kubectl-patch"}
	scaling := cluster.Options{Manager: "kubectl", Subresource: "scale"}
	switch a.Kind {
	case history.RollTemplate, history.EditTemplate:
		w.editTemplate("", "")
	case history.RollCrashing, history.RollNoRollback, history.BreakTemplate:
		w.editTemplate(crashes, "")
	case history.RollCrashingOne:
		w.editTemplate(crashesIn(w.validators[a.N]), "")
	case history.RollStarved:
		w.editTemplate(signsOneIn(a.N), "")
	case history.RollMigrating:
		w.editTemplate(migrates, "")
	case history.RollSilent:
		w.editTemplate(staysSilent, "")
	case history.RollUnpullable, history.BreakImage:
		w.editTemplate("", missingTag)
	case history.RollBadSettings:
		w.badSettings = !w.Unguarded // only rollcall-node can restore settings
	case history.Rotate:
		w.putNewKey(v)
	case history.Handover, history.HandoverOut, history.PrepareHandover:
		if key, private := keyIn(v.cluster.Secret(secretName(v.index))); private {
			w.replaceSecret(v, publicEntry, key.public)
		}
	case history.DeleteSecret:
		if slices.Contains(w.network().Status.Retired, v.name) && w.chain.Validator(v.operator).Power == 0 {
			v.cluster.Remove(cluster.Secrets, secretName(v.index))
		}
	case history.ScaleNetwork:
		if a.N < int(w.network().Spec.Safety.MinValidators) { // the API server rejects it
			return
		}
		w.RequestCount(a.N)
		w.patch(cluster.Networks, networkName, scaling, `{"spec":{"wanted":%d}}`, a.N)
	case history.ScaleSet:
		if !w.Each {
			if !w.Restores {
				w.RequestCount(roster.LayoutOf(w.network()).ValidatorCountForReplicas(a.N))
			}
			w.scaledAway(a.N)
			w.patch(cluster.StatefulSets, sharedSet, scaling, `{"spec":{"replicas":%d}}`, a.N)
		}
	case history.ClearRetired:
		w.patch(cluster.Networks, networkName, byHand, `{"spec":{"retired":[]}}`)
	case history.MoveName:
		w.moveName()
	case history.ReorderAndForget:
		w.moveName()
		w.cluster.Remove(cluster.Networks, networkName)
		w.applyManifests()
	case history.ResetManagers:
		for _, set := range w.allSets() {
			w.patch(cluster.StatefulSets, set.Name, byHand, `{"metadata":{"managedFields":null}}`)
		}
	case history.Reapply:
		w.applyManifests()
	case history.Reassign:
		w.reassign(a, v)
	default:
		w.editUpgrades(a)
		if w.chain.ForkHeight > 0 {
			w.lastUpgrade = history.UpgradeAtHeight
		}
	}
}

func (w *world) patch(r cluster.Resource, name string, opts cluster.Options, format string, args ...any) {
	m := w.cluster
	if r == cluster.StatefulSets {
		m = w.setOwner(name).cluster
	}
	_, err := m.Patch(r, name, types.MergePatchType, fmt.Appendf(nil, format, args...), opts)
	w.must(err)
}

// moveName reorders the names, unless the Secrets depend on their order.
func (w *world) moveName() {
	if w.Each && !w.ByOrdinal {
		w.names = slices.Concat(w.names[len(w.names)-1:], w.names[:len(w.names)-1])
		w.must(w.cluster.Apply(cluster.Networks, w.networkManifest(w.names), gitOps))
	}
}

// applyManifests applies the manifests, which keep their image until the user edits the template.
func (w *world) applyManifests() {
	w.reappliedAt = time.Now()
	pinned := !w.OnDelete && slices.ContainsFunc(w.allSets(), onDelete)
	w.reverted = w.reverted || w.currentImage() != oldImage && (pinned || !strings.HasPrefix(w.template.image, w.currentImage()))
	for _, i := range w.sets() {
		if err := w.applyWorkload(w.validators[i]); err != nil {
			w.violate(Finished, "the manifests can no longer be applied: %v", err)
		}
	}
	for _, m := range w.clusters {
		w.must(m.Apply(cluster.Networks, w.networkManifest(w.names), gitOps))
	}
}

// editTemplate gives every StatefulSet a new template, with the image for the chain's height.
func (w *world) editTemplate(behavior, tag string) {
	image := strings.TrimSuffix(w.template.image, missingTag)
	if w.currentImage() != oldImage {
		image = w.currentImage()
	} else if tag == missingTag { // a staged image with a typo would be no binary of that upgrade
		image = oldImage
	}
	w.setTemplate(template{image: image + tag, behavior: behavior, edits: w.template.edits + 1})
}

func (w *world) setTemplate(t template) {
	if version := imageOf(w.currentVersion()); !strings.HasPrefix(t.image, version) || strings.Contains(t.image, forkTag) || w.needsNewBinary() {
		w.requested = append(w.requested, t.edits)
	}
	w.template, w.rolledBack = t, false
	w.replaceEnv()
	w.mayRoll = slices.ContainsFunc(w.jobs, func(j *job) bool {
		return j.common.Operation == operation.Roll && len(j.restarted) == 0 || j.common.Operation == operation.Recover
	})
	if slices.ContainsFunc(w.jobs, func(j *job) bool { return !j.ended && j.variables["NoRollback"] == true }) || w.resumesWithoutRollback() {
		w.noRollback = append(w.noRollback, t.edits)
	}
	w.editDeployments(t)
	for _, set := range w.allSets() {
		containers, err := json.Marshal(w.containers(set.Name, t))
		w.must(err)
		w.editedOnDelete[set.Name] = onDelete(set)
		if set.Status.CurrentRevision == "" {
			w.owner(roster.PodName(set.Name, 0)).editedUnborn = true
		}
		w.patch(cluster.StatefulSets, set.Name, cluster.Options{Manager: "kubectl-edit"}, `{"spec":{"template":{"spec":{"containers":%s}}}}`, containers)
	}
}

// resumesWithoutRollback reports whether a restart that the user has requested with --no-rollback is pending, in whichever run.
func (w *world) resumesWithoutRollback() bool {
	if op := w.network().Status.LastOperation; op != nil && op.Phase == v1alpha1.OperationRunning && op.Type == operation.Roll && w.lastRollIsKept {
		return true
	}
	return len(w.noRollback) > 0 && slices.ContainsFunc(w.validators, func(v *validator) bool {
		t := w.entry(v).Transition
		return t != nil && t.Kind == v1alpha1.TransitionRestart && t.NoRollback && t.Stalled == ""
	})
}

// needsNewBinary reports whether the chain has stopped, or a node has yet to get an upgrade's binary.
func (w *world) needsNewBinary() bool {
	return time.Since(w.lastBlock) > w.blockTime() || w.chain.PanicHeight > 0 && w.chain.Height() == w.chain.PanicHeight ||
		slices.ContainsFunc(w.validators, func(v *validator) bool { return v.container != nil && v.disk.Executed < w.chain.Upgraded().Height })
}

// putNewKey puts a new key into a Secret, unless an earlier rotation is unfinished.
func (w *world) putNewKey(v *validator) {
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	if private && key.address == v.diskKey && key.address == w.chain.Validator(v.operator).Key {
		w.replaceSecret(v, privateEntry, consensusKeys()[w.maxValidators()+w.rotations].private)
		w.rotations++
	}
}

func (w *world) replaceSecret(v *validator, entry string, key []byte) {
	v.secretEditedAt = time.Now()
	v.cluster.Remove(cluster.Secrets, secretName(v.index))
	v.cluster.Put(cluster.Secrets, w.secret(v.index, entry, key))
}

// command starts the Job that the plugin would submit.
func (w *world) command(a history.Action, v *validator) *job {
	j := &job{work: runStep(run.Step), action: a, interruption: a.Interruption, at: a.At, atEffect: a.AtEffect, noRetry: a.NoRetry, variables: map[string]any{}}
	c := &j.common
	c.AllowPause, c.DryRun = a.AllowPause, a.DryRun
	if strings.Contains(string(a.Kind), "NAME") {
		c.Names = w.namesOf(a)
	}
	switch a.Kind {
	case history.Scale:
		c.Operation, c.Wanted = operation.ScaleUp, step.ValidatorCount(a.N)
		if w.scalesDown(a.N) {
			c.Operation = operation.ScaleDown
		}
		w.RequestCount(a.N)
	case history.Unjail:
		c.Operation = operation.Unjail
	case history.SubmitSigned, history.SubmitAgain:
		w.submit(j)
	case history.RemoveConfirmed:
		j.variables["AbandonDelegations"], w.confirmed = true, true
		fallthrough
	case history.Remove:
		c.Operation = operation.Remove
		for _, name := range c.Names {
			w.RequestRemoval(name)
		}
	case history.Replace:
		c.Operation = operation.Replace
		for _, name := range c.Names {
			w.RequestReplacement(name)
		}
	case history.Reinstate:
		c.Operation, j.work = operation.ScaleUp, reinstate
		w.RequestReturn(v.name)
	case history.Upgrade, history.UpgradeAgain, history.UpgradeAtHeight, history.UpgradeProposed:
		w.upgradeCommand(j, a)
	case history.Rotate:
		c.Operation = operation.Rotate
	case history.Resync, history.ResyncArchive, history.ResyncDamaged, history.ResyncSlow, history.ResyncByJob, history.Recover, history.RecoverImage:
		w.recoveryCommand(j, a, v)
	case history.HandoverIn, history.TakeKey:
		w.arrivalCommand(j, a, v)
	case history.Move:
		c.Operation, j.variables["To"] = operation.Handover, history.ClusterName(a.Other)
	case history.Backup, history.Restore:
		w.backupCommand(j, a)
	case history.Handover, history.HandoverOut:
		c.Operation, v.handover = operation.Handover, true
		if a.Kind == history.HandoverOut {
			c.Side, j.variables["WithoutFence"] = step.SideOut, true
		}
	default:
		w.rollCommand(j, a)
	}
	w.noteRequestToUndo(j)
	return w.startCommand(j)
}

// namedBy returns the validators that an action names.
func (w *world) namedBy(a history.Action) []*validator {
	if a.AndNext {
		return w.validators[a.Validator : a.Validator+2]
	}
	return w.validators[a.Validator : a.Validator+1]
}

// namesOf returns the names on the command line of an action.
func (w *world) namesOf(a history.Action) step.Names {
	names := slices.Clone(w.furtherNames)
	for _, v := range w.namedBy(a) {
		names = append(names, v.name)
	}
	return names
}

// limitToOutdated gives a roll --outdated, and the permission that the network's Role has for it.
func (w *world) limitToOutdated(j *job) {
	j.variables["Outdated"] = true
	for _, m := range w.clusters {
		m.ShownConfigMap = nodeapi.SettingsConfigMap
	}
}

func (w *world) rollCommand(j *job, a history.Action) {
	j.common.Operation, w.mayRoll = operation.Roll, true
	w.lastRollIsKept = a.Kind == history.RollNoRollback || a.Kind == history.RollMigrating || a.Kind == history.RollOneKept
	if w.lastRollIsKept {
		j.variables["NoRollback"], w.noRollback = true, append(w.noRollback, w.template.edits)
	}
	if a.Kind == history.RollOutdated {
		w.limitToOutdated(j)
	}
	if w.AtOnce > 0 {
		j.variables["AtOnce"] = operation.RestartLimit(w.AtOnce)
	} else if w.Large {
		j.variables["AtOnce"] = operation.AutoRestartLimit
	}
}

// startCommand starts a command's Job, whose outcome is counted and checked.
func (w *world) startCommand(j *job) *job {
	a, c, ended := j.action, &j.common, w.noteCommand(j)
	if a.DryRun {
		j.action, j.finished = history.Action{}, func() {
			ended()
			w.checkRefusal(j)
		}
		return w.start("dry-run", j)
	}
	if operation.Get(c.Operation).Retires {
		w.supplyOperatorKey(w.validators[a.Validator])
	}
	index, edits, began := len(w.Commands), w.edits, time.Now()
	w.Commands = append(w.Commands, Command{})
	if a.Interruption != "" {
		w.count(interruptionTable, string(a.Interruption), planned)
	}
	j.finished = func() {
		ended()
		if w.following {
			w.count(adviceTable, string(c.Operation), j.outcome())
		} else {
			w.count(commandTable, string(a.Kind), j.outcome())
		}
		w.checkRefusal(j)
		w.Commands[index] = (Command{len(j.sent), j.err})
		if j.err == nil {
			w.backups.written = w.backups.written || a.Kind == history.Backup
			w.checkSuccess(j, a, began, w.undisturbed(a.Kind, edits))
		}
		w.followHint(j)
	}
	return w.start(cmp.Or(string(c.Operation), strings.Fields(string(a.Kind))[0]), j)
}

// scalesDown chooses the direction of a scale as the plugin does.
func (w *world) scalesDown(wanted int) bool {
	n := w.network()
	if w.Each {
		return network.NeedsScaleDown(n, roster.LayoutOf(n), nil, wanted)
	}
	return network.NeedsScaleDown(n, roster.LayoutOf(n), w.clusters[0].StatefulSet(sharedSet), wanted)
}

// reinstate makes the plugin's edit, and runs its scale-up.
func reinstate(ctx context.Context, s *step.Session) error {
	if err := s.FindNetwork(ctx); err != nil {
		return err
	}
	err := s.Store.EditMembership(ctx, func(n *v1alpha1.ValidatorNetwork) (request network.MembershipEdit, err error) {
		order, err := workload.New(s.Clients, n).Layout(ctx)
		if err == nil {
			request, err = network.ReinstateEdit(n, order, s.Common.Names)
		}
		s.Common.Wanted = step.ValidatorCount(request.Wanted)
		return request, err
	})
	if err != nil {
		return err
	}
	s.Common.Names = nil
	return runStep(run.Step)(ctx, s)
}

// readEvent notes the rollback of the current template, and heeds a warning before a halt height.
func (w *world) readEvent(e *eventsv1.Event) {
	w.heedWarning(e.Note)
	w.rolledBack = w.rolledBack || e.Reason == "PutBack" && w.triedEdit == w.template.edits
}

// readRoster starts the new signer of a handover as soon as the roster shows that the key is released.
func (w *world) readRoster() {
	w.followMoves()
	for _, v := range w.validators {
		if v.arriving {
			w.noteArrival(v)
		}
		w.startRotatedSigner(v)
		w.noteConfirmation(v)
		v.paused = v.paused && w.entry(v).Transition != nil
		if !v.handover || v.signerKey != "" || v.elsewhere != nil {
			continue
		}
		for _, e := range w.network().Status.Roster {
			if w.hasEntry(v, e) && (chain.Status(e.State) == chain.Moved || e.Transition != nil && e.Transition.Resync == nil && e.Transition.MinSigningHeight > 0) {
				w.startSigner(v, chain.Status(e.State) == chain.Moved)
			}
		}
	}
}

// startRotatedSigner starts the signer of a key to which the user has rotated by its public half.
func (w *world) startRotatedSigner(v *validator) {
	e := w.entry(v)
	if t := e.Transition; t != nil && t.Kind == v1alpha1.TransitionRotate && t.RemoteSigner && t.ToKey != t.FromKey && e.Address == t.ToKey {
		v.signerKey = t.ToKey
	}
}

func (w *world) startSigner(v *validator, elsewhere bool) {
	key := w.chain.Validator(v.operator).Key
	w.checkReleased(v, key)
	w.tracef("the user starts the new signer of %s", v.name)
	if !elsewhere {
		v.signerKey = key
		return
	}
	height := w.chain.Height() - 1
	v.elsewhere = &chainmodel.Node{Key: key, Fixed: true, Forked: w.chain.Forked(), Version: w.chain.Version(height + 1), Disk: &chainmodel.Disk{Stored: height, Executed: height}}
	w.chain.Start(v.elsewhere)
}
