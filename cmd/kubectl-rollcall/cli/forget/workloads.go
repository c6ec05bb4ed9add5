package forget

import (
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// nodeWorkload is the workload of one or more chain nodes. A Deployment is represented as a StatefulSet too; see workload.StatefulSetOf.
type nodeWorkload struct {
	*appsv1.StatefulSet
	ordinal int // the ordinal (index in the network) of one of its chain nodes
}

// resyncRequest is a pending request to replace a chain node's data, stored in the ConfigMap with the nodes' settings. It must be removed,
// because it would give a new pod the previous chain's data.
type resyncRequest struct {
	ordinal   int
	configMap string
}

// readWorkloads returns the StatefulSets and Deployments that exist, including those without replicas.
func readWorkloads(ctx context.Context, s *step.Session, layout roster.Layout) (sets []nodeWorkload, _ error) {
	existing, err := workload.FencingRecords(ctx, s.Clients, layout)
	if err != nil {
		return nil, err
	}
	ordinalOf := layout.Workloads()
	for _, w := range slices.SortedFunc(maps.Keys(existing), roster.Workload.Compare) {
		if !layout.HasPodTemplate(ordinalOf[w]) {
			continue
		}
		set, err := workload.StatefulSetOf(ctx, s.Clients, layout, ordinalOf[w])
		if err != nil {
			return nil, err
		}
		sets = append(sets, nodeWorkload{set, ordinalOf[w]})
	}
	return sets, nil
}

// planWorkloads plans to remove what operations on the previous chain have left on the workloads: halt heights, pod template changes that are
// not deployed yet, the temporary OnDelete update strategy, and resync requests.
//
// Two markers stay on the workloads, because they are still needed for safety. The fencing token lets the API server reject writes from an
// earlier holder of the network's lock. The other marker keeps a pod from starting with a consensus key that has moved elsewhere.
func (p *Plan) planWorkloads(n *v1alpha1.ValidatorNetwork, workloads *workload.NodeStates, sets []nodeWorkload) {
	for _, set := range sets {
		name, container := workload.SourceWorkload(set.StatefulSet), workload.TemplateNodeContainer(set.StatefulSet)
		change := workload.Update{Ordinal: set.ordinal, HaltHeight: new(int64(0))}
		changesBefore := len(p.Changes)
		if height := workload.HaltHeight(container); height > 0 {
			p.addChange("remove halt height %d from %s", height, name)
		}
		if name.Kind == roster.Deployment && set.Status.CurrentRevision != set.Status.UpdateRevision {
			change.BaseRevision = set.Status.CurrentRevision
			p.addChange("discard the staged change of %s", name)
		}
		if set.Annotations[workload.OnDeleteAnnotation] != "" {
			change.Strategy = workload.PauseRollout
			p.addChange("end Rollcall's OnDelete strategy of %s, if all its pods have the template", name)
		}
		if len(p.Changes) > changesBefore {
			p.workloadEdits = append(p.workloadEdits, change)
		}
		settings, err := nodepod.SettingsConfigMap(set.Spec.Template.Spec, container)
		for _, ordinal := range network.NodesInTransition(n) {
			if err == nil && workloads.Layout.Workload(ordinal) == name && network.TransitionOf(n, ordinal).Resync != nil {
				p.resyncRequests = append(p.resyncRequests, resyncRequest{ordinal, settings})
			}
		}
	}
}

func (p *Plan) cleanWorkloads(ctx context.Context, s *step.Session) error {
	for _, request := range p.resyncRequests {
		if err := s.LockHold.Check(ctx); err != nil {
			return err
		}
		clients := s.ClientsOf(request.ordinal)
		patch := fmt.Appendf(nil, `{"data":{%q:null}}`, nodeapi.ResyncEntry(s.Layout.Name(request.ordinal)))
		options := metav1.PatchOptions{FieldManager: fieldmanager.RollcallName}
		_, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Patch(ctx, request.configMap, types.MergePatchType, patch, options)
		if err != nil && !apierrors.IsNotFound(err) {
			return kube.WrapAPIError(err, "patch", "configmaps", clients.Namespace, request.configMap)
		}
	}
	_, err := s.Workload.Apply(ctx, p.workloadEdits, s.WorkloadWriteAuth())
	return err
}
