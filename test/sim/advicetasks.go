package sim

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file has the manual work of the simulated user. Each function reports whether it has changed anything.

// repair carries out a task that gives up nothing.
func (w *world) repair(t remedy.Task, m message) bool {
	switch t {
	case remedy.RestoreKey:
		return w.restoreKeys()
	case remedy.SupplyNewKey:
		return w.forEach(w.supplyNewKey)
	case remedy.SupplyOperatorKey:
		return w.supplyOperatorKeys()
	case remedy.UseTemporaryKey:
		return w.withdrawUnacceptedKeys()
	case remedy.RemovePrivateKey:
		return w.forEach(func(v *validator) bool { return w.removePrivateKey(v, m) })
	case remedy.RemoveKeyCopy:
		return w.removeKeyCopies()
	case remedy.StartSigner:
		return w.forEach(w.connectSigner)
	case remedy.StopSigner:
		return w.stopSignerIfAsked(m)
	case remedy.EmptyVolume:
		return w.emptyVolume(m)
	case remedy.MountVolume:
		return w.mountVolumes()
	case remedy.RestoreData:
		return w.restoreBackups(m)
	case remedy.FixTemplate, remedy.FixNode:
		return w.correct()
	case remedy.UseCurrentImage:
		return w.useCurrentImage()
	case remedy.UpdateRollcallNode:
		return w.updateRollcallNode()
	case remedy.RemoveUpgrade:
		return w.removeUpgrades()
	case remedy.AddPeers:
		return w.addPeers()
	case remedy.RaiseMaxValidators:
		before := w.chain.MaxValidators
		w.chain.MaxValidators = w.maxValidators()
		return before != w.maxValidators()
	}
	return false
}

// restoreBackups restores the nodes' data. For a staked validator, the user first tries a command that saves this work.
func (w *world) restoreBackups(m message) bool {
	return w.forEach(func(v *validator) bool {
		prefersCommand := m.names(remedy.Replace(v.name)) && w.chain.Validator(v.operator).Power > 0
		return !prefersCommand && w.restoreData(v)
	})
}

func (w *world) stopSignerIfAsked(m message) bool {
	return m.failed != nil && m.asksFor(remedy.SetParameter) && w.stopSigner(w.validators[m.failed.Validator])
}

func (w *world) forEach(change func(*validator) bool) (changed bool) {
	for _, v := range w.validators {
		changed = change(v) || changed
	}
	return changed
}

// troubleshoot returns what the documentation advises for the nodes' symptoms.
func (w *world) troubleshoot() remedy.Advice {
	all := []remedy.Advice{remedy.FixTemplate.WithText("fix the template").Advice(), remedy.RestoreKey.WithText("restore the keys").Advice(), remedy.StartSigner.WithText("start the signers").Advice()}
	for _, v := range w.validators {
		switch p, r := v.cluster.Pod(v.pod), w.chain.Validator(v.operator); {
		case p == nil && w.mustSign(v):
			all = append(all, remedy.Scale(w.ownStaked()).Advice())
		case p == nil:
		case w.needsData(v):
			all = append(all, remedy.Resync(v.name).Advice())
		case w.Topology != "" && w.Topology != history.PodNames && w.isCutOff(v) && !v.container.waiting && !w.halted():
			all = append(all, remedy.AddPeers.WithText("list more peers").Advice())
		case broken(&p.Spec) || v.hasBrokenFlags || !w.follows(v) && !w.halted():
			all = append(all, remedy.Roll(v.name).Advice())
		case r.Status == chain.Jailed && r.Power > 0 && v.elsewhere == nil:
			all = append(all, remedy.Unjail(v.name).Advice())
		}
	}
	return remedy.Join("; ", all...)
}

// replaceOutdatedPod deletes a pod that cannot sign, if its successor gets the missing key or a sound template.
func (w *world) replaceOutdatedPod(v *validator) bool {
	p, set := v.cluster.Pod(v.pod), v.cluster.StatefulSet(w.setName(v.index))
	if v.lacksPod() || set == nil || v.elsewhere != nil || v.arriving {
		return false
	}
	next := v.cluster.NextTemplate(set, 0)
	switch {
	case !w.lacksKey(v) && v.signerKey == "" && (w.startedWithoutKey(v) || v.released != release{}):
		v.released = release{}
	case v.hasBrokenFlags && !hasUnknownFlag(v.cluster):
	case !broken(&p.Spec) || next == nil || broken(&next.Spec):
		return false
	}
	w.injectPodFault(history.Action{Kind: history.DeletePod}, v)
	w.extendFaults(w.restartTime())
	return true
}

// needsData reports whether a node's log shows data on which its binary cannot continue.
func (w *world) needsData(v *validator) bool {
	p := v.cluster.Pod(v.pod)
	if p == nil {
		return false
	}
	tooOld := v.disk.Executed > 0 && v.disk.Executed < w.chain.Upgraded().Height && version(&p.Spec) > w.chain.Version(v.disk.Executed+1)
	return v.disk.Damage != "" || v.lostState > v.disk.Signed && !v.container.running() || tooOld
}

func (w *world) restoreData(v *validator) bool {
	if !w.needsData(v) {
		return false
	}
	w.restoreBackup(v)
	return true
}

// restoreBackup gives a node a recent backup of its volume, with the highest signing state that it has had.
func (w *world) restoreBackup(v *validator) {
	if v.container.running() {
		v.container.exit(exitKilled, "terminated")
	}
	w.stoppedByFault(v, cluster.MaxBackoff, visibleInAPI) // the damage keeps it down until its next start
	height := max(w.newestData(), w.chain.Height()-1)
	v.disk, v.resyncRequested = chainmodel.Disk{Stored: height, Executed: height, Signed: max(v.disk.Signed, v.lostState)}, true
	if v.diskKey == "" {
		v.diskKey = w.chain.Validator(v.operator).Key
	}
	w.awaitKubelet(v)
}

// awaitKubelet gives a container that has exited the time to start again.
func (w *world) awaitKubelet(v *validator) {
	if v.container != nil && !v.container.running() {
		w.extendFaults(cluster.MaxBackoff + comeback + w.startTime())
	}
}

func (w *world) restoreKeys() bool {
	if !w.forEach(func(v *validator) bool { return w.restoreKey(v) || w.restoreUnstakedKey(v) }) {
		return false
	}
	for _, m := range w.clusters {
		m.RestartKubelets()
	}
	return true
}

// restoreKey puts the staked key back into a Secret, unless that key signs elsewhere or is on its way.
func (w *world) restoreKey(v *validator) bool {
	staked, t := w.chain.Validator(v.operator), w.entry(v).Transition
	moving := t != nil && t.Kind == v1alpha1.TransitionHandover && t.Stalled == ""
	if staked.Power == 0 || moving || !w.lacksKey(v) || v.signerKey != "" || v.elsewhere != nil || v.arriving {
		return false
	}
	w.tracef("> restore the staked key of %s", v.name)
	w.edited()
	w.putPrivateKey(v, staked.Key)
	v.released = release{} // as the refusal of rollcall-node advises for a key that no other process has used
	w.awaitKubelet(v)
	return true
}

// restoreUnstakedKey gives a validator without a stake the key of its volume, if its Secret is gone or its node refuses another key.
func (w *world) restoreUnstakedKey(v *validator) bool {
	secret := v.cluster.Secret(secretName(v.index))
	key, _ := keyIn(secret)
	refused := v.container != nil && (v.container.code == exitRefused || v.container.running() && v.started.key == v.diskKey) && key.address != v.diskKey
	if w.isFollower(v.index) || w.isSentry(v.index) || w.chain.Validator(v.operator).Power > 0 || v.diskKey == "" || v.signerKey != "" || secret != nil && !refused {
		return false
	}
	w.putPrivateKey(v, v.diskKey)
	w.awaitKubelet(v)
	return true
}

func (w *world) supplyNewKey(v *validator) bool {
	wanted := w.chain.Validator(v.operator).Key
	if t := w.entry(v).Transition; t != nil && t.ToKey != "" && t.ToKey != t.FromKey {
		if w.halted() && wanted != t.ToKey && w.startedWithoutKey(v) {
			return false // the rotation needs a block, for which the node must first start with the staked key
		}
		wanted = t.ToKey
	} else if !v.arriving {
		return false
	}
	switch key, private := keyIn(v.cluster.Secret(secretName(v.index))); {
	case v.elsewhere != nil:
		return false
	case v.signerKey == wanted && key.address != wanted: // the remote signer has the private half
		w.replaceSecret(v, publicEntry, consensusKeyOf(wanted).public)
	case v.signerKey != "" || private && key.address == wanted:
		return false
	default:
		w.putPrivateKey(v, wanted)
	}
	v.released = release{}
	w.awaitKubelet(v)
	return true
}

// withdrawUnacceptedKeys keeps a released key on a running chain, where the user can finish its move.
func (w *world) withdrawUnacceptedKeys() bool {
	return w.forEach(func(v *validator) bool { return (v.elsewhere != nil || w.halted()) && w.withdrawUnacceptedKey(v) })
}

// withdrawUnacceptedKey takes back a key that no handover has accepted.
func (w *world) withdrawUnacceptedKey(v *validator) bool {
	if !v.arriving || chain.Status(w.entry(v).State) != chain.Moved {
		return false
	}
	before, private := keyIn(v.cluster.Secret(secretName(v.index)))
	w.putTemporaryKey(v)
	after, _ := keyIn(v.cluster.Secret(secretName(v.index)))
	return !private || before.address != after.address
}

// removePrivateKey leaves the public half of a key that has moved, or is about to.
func (w *world) removePrivateKey(v *validator, m message) bool {
	t := w.entry(v).Transition
	leaves := t != nil && t.Kind == v1alpha1.TransitionHandover && t.Side != string(step.SideIn) ||
		m.failed != nil && m.failed.Validator == v.index && slices.Contains([]history.Kind{history.Handover, history.HandoverOut, history.Move}, m.failed.Kind)
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	if !private || v.arriving || v.container == nil || !leaves && v.signerKey == "" && v.elsewhere == nil {
		return false
	}
	w.replaceSecret(v, publicEntry, key.public)
	return true
}

func (w *world) removeKeyCopies() bool {
	copied := slices.ContainsFunc(w.counterparts, func(c *validator) bool {
		key, private := keyIn(c.cluster.Secret(secretName(c.index)))
		return private && key.address == w.chain.Validator(c.operator).Key
	})
	w.withdrawCopies()
	return copied
}

// connectSigner starts the signer of a node that waits for one, if its validator has no stake.
func (w *world) connectSigner(v *validator) bool {
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	if private || key.address == "" || v.signerKey != "" || w.chain.Validator(v.operator).Power > 0 {
		return false
	}
	v.signerKey = key.address
	return true
}

// stopSigner stops a remote signer. The user starts its successor once the key is released.
func (w *world) stopSigner(v *validator) bool {
	if v.signerKey == "" || w.entry(v).Transition != nil { // that is the successor
		return false
	}
	w.stoppedByFault(v, 0, visibleOnChain)
	v.recordWhile(editedSecret, w.awaitsKey)
	v.signerKey = ""
	if v.container.running() {
		w.chain.Stop(&v.container.node)
		v.container.waiting, v.container.node.Synced = true, false
	}
	return true
}

func (w *world) emptyVolume(m message) bool {
	if m.failed == nil {
		return false
	}
	switch v := w.validators[m.failed.Validator]; {
	case v.elsewhere == nil:
	case m.failed.resyncs() && v.disk.Diverged: // another replay would end at the same block
	case m.failed.resyncs() && v.disk.Executed > 0 && !w.follows(v):
		w.replaceVolume(v)
		w.extendFaults(w.restartTime())
		return true
	case !m.failed.resyncs() && !v.arriving:
		w.prepareMoveBack(v)
		return true
	}
	return false
}

// supplyOperatorKeys adds the operator keys to the Secrets.
func (w *world) supplyOperatorKeys() bool {
	w.Keyless = false
	return w.forEach(func(v *validator) bool {
		s := v.cluster.Secret(secretName(v.index)).DeepCopy()
		if s == nil || s.Data[operatorEntry] != nil {
			return false
		}
		s.Data[operatorEntry] = operatorKey(v.index)
		v.cluster.Put(cluster.Secrets, s)
		return true
	})
}

// migrateSecrets makes the Secrets mutable. The model restarts the kubelets, where a user would choose new names.
func (w *world) migrateSecrets() bool {
	if !w.Immutable {
		return false
	}
	w.Immutable = false
	for _, v := range w.validators {
		if s := v.cluster.Secret(secretName(v.index)).DeepCopy(); s != nil {
			s.Immutable = nil
			v.cluster.Put(cluster.Secrets, s)
		}
	}
	for _, m := range w.clusters {
		m.RestartKubelets()
	}
	return true
}

// relax carries out a task that gives up a rule of the spec or the chain, or that is much work.
func (w *world) relax(c remedy.Command) bool {
	switch c.Task() {
	case remedy.SetField:
		return w.setField(c.Subject())
	case remedy.RaiseSlashingWindow:
		return !w.halted() && w.raiseWindow()
	case remedy.MigrateSecrets:
		return w.migrateSecrets()
	}
	return false
}

// raiseWindow gives a validator the time for some restarts.
func (w *world) raiseWindow() bool {
	const restarts = 6
	window := 2 * restarts * int64((w.restartTime()+time.Duration(w.RestartSeconds)*time.Second)/w.blockTime())
	if window <= w.chain.Window {
		return false
	}
	w.chain.SetWindow(window)
	return true
}

// correct corrects the settings and the template.
func (w *world) correct() bool {
	mistaken := w.badSettings || w.hasMistake() || w.hasBrokenFlags()
	w.badSettings = false
	if w.hasBrokenFlags() {
		w.putFlags(map[string]string{flagsEntry: "--pruning"})
	}
	if w.hasMistake() {
		w.setSoundTemplate()
	}
	return mistaken
}

// revertPendingEdits returns to the template and the flags of the signing validators, if none of them has the last edit.
func (w *world) revertPendingEdits() (changed bool) {
	if working, exists := w.cluster.Get(cluster.ConfigMaps, configmaps.WorkingName(flagsName)).(*corev1.ConfigMap); exists {
		flags, _ := w.cluster.Get(cluster.ConfigMaps, flagsName).(*corev1.ConfigMap)
		changed = flags != nil && !maps.Equal(flags.Data, working.Data)
		if changed {
			w.putFlags(working.Data)
		}
	}
	newest := template{edits: -1}
	for _, v := range w.validators {
		if w.mustSign(v) && w.votes(v, w.chain.Validator(v.operator).Key) && editOf(&v.container.pod.Spec) > newest.edits {
			spec := &v.container.pod.Spec
			newest = template{cluster.Main(spec).Image, behavior(spec), editOf(spec)}
		}
	}
	if newest.edits < 0 || newest.edits >= w.template.edits {
		return changed
	}
	w.setTemplate(newest)
	return true
}

func (w *world) setSoundTemplate() {
	if w.editTemplate("", ""); w.lacksFix() {
		w.setTemplate(template{image: w.template.image + fixedTag, edits: w.template.edits + 1})
	}
}

func (w *world) useCurrentImage() bool {
	for _, set := range w.allSets() {
		if strings.TrimSuffix(cluster.Main(&set.Spec.Template.Spec).Image, fixedTag) != w.currentImage() {
			w.template.image = w.currentImage()
			w.setSoundTemplate()
			return true
		}
	}
	return false
}

// updateRollcallNode gives the templates a rollcall-node that reads requests from a ConfigMap.
func (w *world) updateRollcallNode() bool {
	outdated := slices.DeleteFunc(slices.Clone(w.allSets()), func(set *appsv1.StatefulSet) bool {
		return slices.Contains(workload.ReferencedNames(&set.Spec.Template.Spec, workload.KindConfigMap), settingsName)
	})
	if len(outdated) == 0 || w.Unguarded {
		return false
	}
	if !w.Resyncs {
		w.Resyncs = true
		for _, m := range w.clusters {
			w.createSettings(m)
		}
	}
	for _, set := range outdated {
		pod := set.Spec.Template.Spec.DeepCopy()
		w.mountSettings(pod)
		volumes, err := json.Marshal(pod.Volumes)
		w.must(err)
		w.patch(cluster.StatefulSets, set.Name, cluster.Options{Manager: "kubectl-edit"}, `{"spec":{"template":{"spec":{"volumes":%s}}}}`, volumes)
	}
	w.setSoundTemplate()
	return true
}

// removeUpgrades removes the entries of spec.upgrades that have not started, unless the chain needs one.
func (w *world) removeUpgrades() bool {
	before := len(w.network().Spec.Upgrades)
	if before > 0 && w.chain.Plan().Height == 0 {
		w.editUpgrades(history.Action{Kind: history.WithdrawUpgrades})
	}
	return len(w.network().Spec.Upgrades) < before
}

// addPeers connects all nodes. Unlike a real node, those of the model need no restart for that.
func (w *world) addPeers() bool {
	if w.Topology == "" {
		return false
	}
	w.Topology, w.chain.Linked = "", nil
	return true
}

// setField relaxes a field of the ValidatorNetwork.
func (w *world) setField(path string) bool {
	var patch string
	switch path {
	case "spec.safety.survive":
		w.Survive, patch = false, `"safety":{"survive":null}`
	case "spec.safety.unjail":
		w.Unjail, patch = true, `"safety":{"unjail":true}`
	case "spec.safety.faultBudget":
		w.NoBudget, patch = true, `"safety":{"faultBudget":0}`
	case "spec.safety.minValidators":
		patch = `"safety":{"minValidators":1}`
	case "spec.safety.restartSeconds":
		w.RestartSeconds = max(w.RestartSeconds, int(w.restartTime().Seconds()))
		patch = fmt.Sprintf(`"safety":{"restartSeconds":%d}`, w.RestartSeconds)
	case "spec.chain.witnesses":
		w.Witnesses, patch = true, fmt.Sprintf(`"chain":{"witnesses":[%q,%q]}`, witnessEndpoints[0], witnessEndpoints[1])
	case "spec.stake.validators":
		var entries []string
		for _, v := range w.validators[:w.maxValidators()] {
			entries = append(entries, fmt.Sprintf(`{"name":%q,"operator":%q}`, v.name, v.operator))
		}
		patch = `"stake":{"validators":[` + strings.Join(entries, ",") + `]}`
	case "spec.stake.amount":
		patch = fmt.Sprintf(`"stake":{"amount":"%d000000stake"}`, min(stakePower, w.largestStake()))
	default:
		w.must(fmt.Errorf("the simulated user cannot set %s", path))
	}
	before := w.copyIn(w.cluster).Generation
	w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl-patch"}, `{"spec":{%s}}`, patch)
	return w.copyIn(w.cluster).Generation != before
}

// largestStake returns the power that may join without signing.
func (w *world) largestStake() int64 {
	var total int64
	for _, r := range w.chain.Validators() {
		if r.Status == chain.Bonded {
			total += r.Power
		}
	}
	return max(1, (total-1)/2)
}

func (w *world) lacksKey(v *validator) bool {
	key, private := keyIn(v.cluster.Secret(secretName(v.index)))
	return key.address != w.chain.Validator(v.operator).Key || !private && v.signerKey == ""
}

// hasMistake reports whether the user's template is broken, or predates an upgrade.
func (w *world) hasMistake() bool {
	t := w.template
	return w.lacksFix() || strings.HasPrefix(t.behavior, crashes) || t.behavior == staysSilent || t.behavior == failsProbe ||
		strings.HasPrefix(t.behavior, starved) || strings.HasSuffix(t.image, missingTag) || w.reverted && !strings.HasPrefix(t.image, w.currentImage())
}

// lacksFix reports whether a new node would get the binary that panics at a past height.
func (w *world) lacksFix() bool {
	return w.chain.PanicHeight > 0 && w.chain.Height() > w.chain.PanicHeight && !strings.Contains(w.template.image, fixedTag)
}
