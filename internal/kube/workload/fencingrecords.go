package workload

import (
	"context"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Each run of Rollcall holds the network's lock, and has a fencing token: a number that rises with every acquisition of
// the lock. A run writes its token into each workload that it changes, and never changes a workload that has a higher
// token. So a run that has lost the lock cannot overwrite a newer run's changes. This file reads those tokens.

// FencingRecord is the fencing token and the network of the last run that changed a workload. The zero value means that
// no run has changed the workload.
type FencingRecord struct {
	Token   int64
	Network string
}

func fencingRecordOf(object metav1.Object) FencingRecord {
	token, _ := strconv.ParseInt(object.GetAnnotations()[TokenAnnotation], 10, 64) // a missing annotation yields 0
	return FencingRecord{Token: token, Network: object.GetAnnotations()[NetworkAnnotation]}
}

// FencingRecords returns the record of each existing workload. A Kubernetes operator's pod always gets the zero record.
// The result omits the workloads of a remote cluster that cannot be read. That is safe, because every write checks the
// workload's token again.
func FencingRecords(ctx context.Context, clients *kube.Clients, layout roster.Layout) (map[roster.Workload]FencingRecord, error) {
	clusters := layout.Clusters()
	found, errs := inEachCluster(clusters, func(cluster string) (map[roster.Workload]FencingRecord, error) {
		return fencingRecordsIn(ctx, clients.ForCluster(cluster), layout)
	})
	records := map[roster.Workload]FencingRecord{}
	for owner, node := range layout.Workloads() {
		i := slices.Index(clusters, layout.Cluster(node))
		if errs[i] != nil && (clusters[i] == "" || clusters[i] == clients.Cluster) {
			return nil, errs[i]
		}
		if record, exists := found[i][owner]; exists || owner.Kind == roster.OperatorPod {
			records[owner] = record
		}
	}
	return records, nil
}

// fencingRecordsIn returns the records of a network's workloads in one cluster. It may include other workloads of the
// namespace.
func fencingRecordsIn(ctx context.Context, clients *kube.Clients, layout roster.Layout) (map[roster.Workload]FencingRecord, error) {
	sets, err := existingSets(ctx, clients, layout)
	if err != nil {
		return nil, err
	}
	deployments, err := listDeployments(ctx, clients, layout, layout.NamedNodes())
	records := map[roster.Workload]FencingRecord{}
	for name, s := range sets {
		records[roster.Workload{Kind: roster.StatefulSet, Name: name}] = fencingRecordOf(s)
	}
	for name, d := range deployments {
		records[roster.Workload{Kind: roster.Deployment, Name: name}] = fencingRecordOf(d)
	}
	return records, err
}

func existingSets(ctx context.Context, clients *kube.Clients, layout roster.Layout) (map[string]*appsv1.StatefulSet, error) {
	if layout.HasNamedValidators() || len(layout.AuxiliaryNodes()) > 0 {
		return listSets(ctx, clients)
	}
	// All nodes run in one StatefulSet, so the name pattern is simply its name.
	s, err := clients.Kube.AppsV1().StatefulSets(clients.Namespace).Get(ctx, layout.StatefulSetPattern(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return map[string]*appsv1.StatefulSet{}, nil
	}
	return map[string]*appsv1.StatefulSet{layout.StatefulSetPattern(): s},
		kube.WrapAPIError(err, "get", "statefulsets.apps", clients.Namespace, layout.StatefulSetPattern())
}
