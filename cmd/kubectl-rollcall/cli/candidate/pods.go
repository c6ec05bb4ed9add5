package candidate

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file mounts the candidates' keys in their future pods, and adds the candidates to the other nodes' peers.

// The ConfigMaps of a manifest from "new devnet" or "new node".
const (
	genesisConfigMap  = "chain-genesis"
	settingsConfigMap = "chain-settings"
)

func (p *Plan) planPods(ctx context.Context) error {
	if err := p.planPeers(ctx); err != nil {
		return err
	}
	if p.units.Set != nil {
		return p.planSharedTemplate(ctx)
	}
	for _, v := range p.Validators {
		if o := v.Ordinal; p.units.Foreign() && !p.units.Each[o].Asked {
			p.leaveToUser(remedy.New("install %s with the keys in Secret %s, and its RPC at %s; describe any other layout in spec.workload.nodes",
				p.order.Workload(o), p.order.Secret(o), census.Endpoint(p.network, o)))
		}
	}
	return nil
}

// planPeers adds the candidates as peers to the settings ConfigMap of a generated manifest. Nodes dial them after
// their next restart. The original list of peers cannot be extended, because the genesis ConfigMap is immutable.
func (p *Plan) planPeers(ctx context.Context) error {
	running, c := p.units.Asked(), p.session.Clients
	if len(running) == 0 || p.order.Uneditable(running[0]) || p.order.Spread() { // pod names resolve only within their cluster
		return nil
	}
	set, err := workload.StatefulSetOf(ctx, c, p.order, running[0])
	if err != nil {
		return err
	}
	mounted := workload.ReferencedNames(&set.Spec.Template.Spec, workload.KindConfigMap)
	p.generated = slices.Contains(mounted, genesisConfigMap) && slices.Contains(mounted, settingsConfigMap)
	if !p.generated {
		return nil
	}
	configMaps := c.Kube.CoreV1().ConfigMaps(c.Namespace)
	settings, err := configMaps.Get(ctx, settingsConfigMap, metav1.GetOptions{})
	if err != nil {
		return kube.Explain(err, "get", "configmaps", c.Namespace, settingsConfigMap)
	}
	for _, v := range p.Validators {
		entry, peer := nodeapi.PeerEntry(v.Name), v.Peer(p.order.Pod(v.Ordinal)+"."+set.Spec.ServiceName)
		if settings.Data[entry] == peer {
			continue
		}
		// Helm, Flux and Argo CD keep an entry that their manifest does not have.
		p.add(func(ctx context.Context) error {
			patch, err := json.Marshal(map[string]map[string]string{"data": {entry: peer}})
			if err == nil {
				_, err = configMaps.Patch(ctx, settingsConfigMap, types.MergePatchType,
					patch, metav1.PatchOptions{FieldManager: fieldmanager.Rollcall})
			}
			return kube.Explain(err, "patch", "configmaps", c.Namespace, settingsConfigMap)
		}, fmt.Sprintf("add %s to the peers in ConfigMap %s", v.Name, settingsConfigMap))
	}
	return nil
}

// planSharedTemplate mounts the candidates' Secrets in the StatefulSet of all validators.
func (p *Plan) planSharedTemplate(ctx context.Context) error {
	set := p.units.Set
	template := set.Spec.Template.DeepCopy()
	missing := p.unmounted(&template.Spec)
	if len(missing) == 0 {
		return p.planRoll(ctx, template)
	}
	volume, tool := p.mountAll(&template.Spec), managerOf(set)
	mount := fmt.Sprintf("mount %s in the pod template of StatefulSet %s", fault.Names(missing), set.Name)
	switch {
	case tool != "":
		p.leaveToUser(remedy.New("in the source from which %s applies it, %s, like the other validators' keys; then run: %s",
			tool, mount, remedy.Roll()))
		return nil
	case volume == nil:
		p.leaveToUser(remedy.New("unless the pods get their keys in another way, %s; then run: %s", mount, remedy.Roll()))
		return nil
	}
	p.noteManifest()
	p.add(func(ctx context.Context) error {
		_, err := p.session.Workload.Apply(ctx, []workload.SetPlan{{Node: p.order.Start(), Volume: volume}}, p.session.Change())
		return err
	}, mount)
	return p.planRoll(ctx, template)
}

// unmounted names the candidates' Secrets that a pod does not reference.
func (p *Plan) unmounted(pod *corev1.PodSpec) (secrets []string) {
	mounted := workload.SecretsOf(*pod)
	for _, v := range p.Validators {
		if secret := p.order.Secret(v.Ordinal); !slices.Contains(mounted, secret) {
			secrets = append(secrets, "Secret "+secret)
		}
	}
	return secrets
}

// mountAll extends the volume with the validators' keys, and returns it; nil if the pod has no volume that can be extended.
func (p *Plan) mountAll(pod *corev1.PodSpec) (volume *corev1.Volume) {
	for _, v := range p.Validators {
		if slices.Contains(workload.SecretsOf(*pod), p.order.Secret(v.Ordinal)) {
			continue
		}
		// Copy the mounts of the nearest earlier validator that has them. An apply of the manifest may have removed some.
		volume = nil
		for model := v.Ordinal - 1; volume == nil && model >= p.order.Start(); model-- {
			volume = project(pod, p.keyMountOf(model), p.keyMountOf(v.Ordinal))
		}
		if volume == nil {
			return nil
		}
	}
	return volume
}

func (p *Plan) keyMountOf(ordinal int) keyMount {
	return keyMount{
		pod:     p.order.Pod(ordinal),
		secret:  p.order.Secret(ordinal),
		entries: []string{p.order.ConsensusEntry(ordinal), genesis.NodeEntry},
	}
}

// planRoll plans a rolling restart of the running pods. Rollouts are paused, so a StatefulSet creates a new pod from
// the revision of its running pods, and an upgrade keeps that revision too. Editing the template alone therefore
// does not give a candidate its key.
func (p *Plan) planRoll(ctx context.Context, template *corev1.PodTemplateSpec) error {
	var needed, otherChanges bool
	seen := map[string]bool{} // by revision
	for ordinal, unit := range p.units.Each {
		if unit.Pod == nil || seen[unit.Revision] {
			continue
		}
		seen[unit.Revision] = true
		if p.order.StatefulSet(ordinal) != p.units.Set.Name {
			otherChanges = otherChanges || unit.Old
			continue
		}
		running, err := workload.RevisionTemplate(ctx, p.session.ClientsOf(ordinal), unit.Revision)
		if err != nil {
			return err
		}
		needed = needed || len(p.unmounted(&running.Spec)) > 0
		p.mountAll(&running.Spec)
		otherChanges = otherChanges || unit.Old && !equality.Semantic.DeepEqual(&running, template)
	}
	p.Roll = needed && !otherChanges
	if needed && otherChanges {
		p.leaveToUser(remedy.New("review the other pending changes of the pod templates, and deploy them together: %s", remedy.Roll()))
	}
	return nil
}
