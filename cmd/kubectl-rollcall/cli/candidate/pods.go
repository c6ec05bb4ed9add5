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

// This file plans the pods of candidates, which are new validators that a later scale-up will stake. It mounts the candidates' keys in their
// future pods, and adds the candidates to the peers of the other chain nodes.

// planPods plans the peers and the key mounts. If the validators do not share one StatefulSet, and another tool installs their workloads, it
// asks the user to install each missing workload.
func (p *Plan) planPods(ctx context.Context) error {
	if err := p.planPeers(ctx); err != nil {
		return err
	}
	if p.workloads.SharedStatefulSet != nil {
		return p.planSharedTemplate(ctx)
	}
	for _, v := range p.Validators {
		if ordinal := v.Ordinal; p.workloads.IsScaledExternally() && !p.workloads.ByOrdinal[ordinal].ExpectsPod {
			p.addManualTask(remedy.New("install %s with the keys in Secret %s, and its RPC at %s; describe any other layout in spec.workload.nodes",
				p.layout.Workload(ordinal), p.layout.SecretName(ordinal), census.Endpoint(p.network, ordinal)))
		}
	}
	return nil
}

// planPeers adds the candidates as peers to the settings ConfigMap of a generated manifest. The chain nodes dial the new peers after their
// next restart. The original list of peers cannot be extended, because it is in the immutable genesis ConfigMap.
func (p *Plan) planPeers(ctx context.Context) error {
	running, clients := p.workloads.ExpectedValidators(), p.session.Clients
	if len(running) == 0 || p.layout.LacksPodTemplate(running[0]) || p.layout.IsMultiCluster() { // pod names resolve only within their cluster
		return nil
	}
	statefulSet, err := workload.StatefulSetOf(ctx, clients, p.layout, running[0])
	if err != nil {
		return err
	}
	mounted := workload.ReferencedNames(&statefulSet.Spec.Template.Spec, workload.KindConfigMap)
	p.fromGeneratedManifest = slices.Contains(mounted, nodeapi.GenesisConfigMap) && slices.Contains(mounted, nodeapi.SettingsConfigMap)
	if !p.fromGeneratedManifest {
		return nil
	}
	configMaps := clients.Kube.CoreV1().ConfigMaps(clients.Namespace)
	settings, err := configMaps.Get(ctx, nodeapi.SettingsConfigMap, metav1.GetOptions{})
	if err != nil {
		return kube.WrapAPIError(err, "get", "configmaps", clients.Namespace, nodeapi.SettingsConfigMap)
	}
	for _, v := range p.Validators {
		entry, peer := nodeapi.PeerEntry(v.Name), v.PeerAddress(p.layout.PodName(v.Ordinal)+"."+statefulSet.Spec.ServiceName)
		if settings.Data[entry] == peer {
			continue
		}
		// This edit is safe even if Helm, Flux or Argo CD manages the ConfigMap: they do not remove an entry that was never in their manifest.
		p.addEffect(func(ctx context.Context) error {
			patch, err := json.Marshal(map[string]map[string]string{"data": {entry: peer}})
			if err == nil {
				_, err = configMaps.Patch(ctx, nodeapi.SettingsConfigMap, types.MergePatchType,
					patch, metav1.PatchOptions{FieldManager: fieldmanager.RollcallName})
			}
			return kube.WrapAPIError(err, "patch", "configmaps", clients.Namespace, nodeapi.SettingsConfigMap)
		}, fmt.Sprintf("add %s to the peers in ConfigMap %s", v.Name, nodeapi.SettingsConfigMap))
	}
	return nil
}

// planSharedTemplate mounts the candidates' Secrets in the StatefulSet of all validators.
func (p *Plan) planSharedTemplate(ctx context.Context) error {
	set := p.workloads.SharedStatefulSet
	template := set.Spec.Template.DeepCopy()
	missing := p.unmountedSecrets(&template.Spec)
	if len(missing) == 0 {
		return p.planRoll(ctx, template)
	}
	volume, tool := p.mountCandidateKeys(&template.Spec), managingTool(set)
	mountDescription := fmt.Sprintf("mount %s in the pod template of StatefulSet %s", fault.JoinNames(missing), set.Name)
	switch {
	case tool != "":
		p.addManualTask(remedy.New("in the source from which %s applies it, %s, like the other validators' keys; then run: %s",
			tool, mountDescription, remedy.RollOutdated()))
		return nil
	case volume == nil:
		p.addManualTask(remedy.New("unless the pods get their keys in another way, %s; then run: %s", mountDescription, remedy.RollOutdated()))
		return nil
	}
	p.setManifestNote()
	p.addEffect(func(ctx context.Context) error {
		_, err := p.session.Workload.Apply(ctx, []workload.Update{{Ordinal: p.layout.FirstOrdinal(), Volume: volume}}, p.session.WorkloadWriteAuth())
		return err
	}, mountDescription)
	return p.planRoll(ctx, template)
}

// unmountedSecrets names the candidates' Secrets that a pod does not reference.
func (p *Plan) unmountedSecrets(pod *corev1.PodSpec) (secrets []string) {
	mounted := workload.SecretsOf(*pod)
	for _, v := range p.Validators {
		if secret := p.layout.SecretName(v.Ordinal); !slices.Contains(mounted, secret) {
			secrets = append(secrets, "Secret "+secret)
		}
	}
	return secrets
}

// mountCandidateKeys adds the candidates' keys to the projected volume that holds the validators' keys, and returns that volume. It returns
// nil if the pod has no volume that can be extended.
func (p *Plan) mountCandidateKeys(pod *corev1.PodSpec) (volume *corev1.Volume) {
	for _, v := range p.Validators {
		if slices.Contains(workload.SecretsOf(*pod), p.layout.SecretName(v.Ordinal)) {
			continue
		}
		// Copy the key mounts of the nearest earlier validator that has any (the model). The directly preceding validator may have none,
		// because applying the original manifest removes the mounts that add-candidate has added.
		volume = nil
		for model := v.Ordinal - 1; volume == nil && model >= p.layout.FirstOrdinal(); model-- {
			volume = extendProjectedVolume(pod, p.keyMountOf(model), p.keyMountOf(v.Ordinal))
		}
		if volume == nil {
			return nil
		}
	}
	return volume
}

func (p *Plan) keyMountOf(ordinal int) keyMount {
	return keyMount{
		pod:     p.layout.PodName(ordinal),
		secret:  p.layout.SecretName(ordinal),
		entries: []string{p.layout.ConsensusKeyEntry(ordinal), genesis.NodeEntry},
	}
}

// planRoll plans a roll (a rolling restart) if the running pods do not mount the candidates' keys yet.
//
// Editing the pod template is not enough. Rollcall pauses the StatefulSet's rollout with a partition, so a new pod is created from the
// revision of the running pods, and an upgrade keeps that revision too. If the template also has other pending changes, planRoll leaves the
// roll to the user.
func (p *Plan) planRoll(ctx context.Context, template *corev1.PodTemplateSpec) error {
	var needsRoll, hasOtherChanges bool
	seen := map[string]bool{} // by revision
	for ordinal, node := range p.workloads.ByOrdinal {
		if node.Pod == nil || seen[node.PodRevision] {
			continue
		}
		seen[node.PodRevision] = true
		if p.layout.StatefulSetName(ordinal) != p.workloads.SharedStatefulSet.Name {
			hasOtherChanges = hasOtherChanges || node.IsOutdated
			continue
		}
		runningTemplate, err := workload.RevisionTemplate(ctx, p.session.ClientsOf(ordinal), node.PodRevision)
		if err != nil {
			return err
		}
		needsRoll = needsRoll || len(p.unmountedSecrets(&runningTemplate.Spec)) > 0
		// Add the key mounts to this copy, so that any remaining difference from the new template is an unrelated change.
		p.mountCandidateKeys(&runningTemplate.Spec)
		hasOtherChanges = hasOtherChanges || node.IsOutdated && !equality.Semantic.DeepEqual(&runningTemplate, template)
	}
	p.Roll = needsRoll && !hasOtherChanges
	if needsRoll && hasOtherChanges {
		p.addManualTask(remedy.New("review the other pending changes of the pod templates, and deploy them together: %s", remedy.RollOutdated()))
	}
	return nil
}
