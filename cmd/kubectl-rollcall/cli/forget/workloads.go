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
type nodeSet struct {
	*appsv1.StatefulSet
	node int // the ordinal (index in the network) of one of its chain nodes
}

// resyncRequest is a pending request to replace a chain node's data, stored in the ConfigMap with the nodes' settings. It must be removed,
// because it would give a new pod the previous chain's data.
type resyncRequest struct {
	node      int
	configMap string
}

// readWorkloads returns the StatefulSets and Deployments that exist, including those without replicas.
func readWorkloads(ctx context.Context, s *step.Session, order roster.Order) (sets []nodeSet, _ error) {
	existing, err := workload.Claims(ctx, s.Clients, order)
	if err != nil {
		return nil, err
	}
	ordinalOf := order.Workloads()
	for _, w := range slices.SortedFunc(maps.Keys(existing), roster.Workload.Compare) {
		if !order.Editable(ordinalOf[w]) {
			continue
		}
		set, err := workload.StatefulSetOf(ctx, s.Clients, order, ordinalOf[w])
		if err != nil {
			return nil, err
		}
		sets = append(sets, nodeSet{set, ordinalOf[w]})
	}
	return sets, nil
}

// planWorkloads plans to remove what operations on the previous chain have left on the workloads: halt heights, pod template changes that are
// not deployed yet, the temporary OnDelete update strategy, and resync requests.
//
// Two markers stay, because they are still needed for safety: the fencing token, with which the API server rejects writes from an earlier
// holder of the network's lock, and the marker that keeps a pod from starting with a key that has moved elsewhere.
func (p *Plan) planWorkloads(n *v1alpha1.ValidatorNetwork, workloads *workload.Units, sets []nodeSet) {
	for _, set := range sets {
		name, container := workload.Of(set.StatefulSet), workload.TemplateNode(set.StatefulSet)
		change := workload.SetPlan{Node: set.node, HaltHeight: new(int64(0))}
		changesBefore := len(p.Changes)
		if height := workload.HaltHeight(container); height > 0 {
			p.add("remove halt height %d from %s", height, name)
		}
		if name.Kind == roster.Deployment && set.Status.CurrentRevision != set.Status.UpdateRevision {
			change.Base = set.Status.CurrentRevision
			p.add("discard the staged change of %s", name)
		}
		if set.Annotations[workload.OverrideAnnotation] != "" {
			change.Strategy = workload.Pause
			p.add("end Rollcall's OnDelete strategy of %s, if all its pods have the template", name)
		}
		if len(p.Changes) > changesBefore {
			p.workloads = append(p.workloads, change)
		}
		settings, err := nodepod.SettingsConfigMap(set.Spec.Template.Spec, container)
		for _, ordinal := range network.InTransition(n) {
			if err == nil && workloads.Order.Workload(ordinal) == name && network.Transition(n, ordinal).Resync != nil {
				p.requests = append(p.requests, resyncRequest{ordinal, settings})
			}
		}
	}
}

func (p *Plan) cleanWorkloads(ctx context.Context, s *step.Session) error {
	for _, request := range p.requests {
		if err := s.Held.Check(ctx); err != nil {
			return err
		}
		clients := s.ClientsOf(request.node)
		patch := fmt.Appendf(nil, `{"data":{%q:null}}`, nodeapi.ResyncEntry(s.Order.Name(request.node)))
		options := metav1.PatchOptions{FieldManager: fieldmanager.Rollcall}
		_, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Patch(ctx, request.configMap, types.MergePatchType, patch, options)
		if err != nil && !apierrors.IsNotFound(err) {
			return kube.Explain(err, "patch", "configmaps", clients.Namespace, request.configMap)
		}
	}
	_, err := s.Workload.Apply(ctx, p.workloads, s.Change())
	return err
}
