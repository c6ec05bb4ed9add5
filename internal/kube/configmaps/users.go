package configmaps

import (
	"context"
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/pager"

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// usage has who uses the ConfigMaps of a namespace, by their names.
type usage struct {
	own    map[string]bool   // a pod or a workload of the network does
	others map[string]string // the kind and the name of a pod or a workload outside the network
}

// usageIn lists the pods, and the workloads that may have no pod at the moment.
func (k *Keeper) usageIn(ctx context.Context, cluster string) (usage, error) {
	if known, isRead := k.users[cluster]; isRead {
		return known, nil
	}
	found, workloads, pods := usage{map[string]bool{}, map[string]string{}}, k.states.Layout.Workloads(), map[string]bool{}
	for _, pod := range k.states.Pods() { // a node that is found by a selector has no known workload
		pods[pod.Name], workloads[workload.OwnerOf(pod)] = true, 0
	}
	delete(workloads, roster.Workload{})
	note := func(kind string, object metav1.Object, spec *corev1.PodSpec, owner roster.Workload) {
		_, isOwn := workloads[owner]
		for _, name := range workload.ReferencedNames(spec, workload.KindConfigMap) {
			if isOwn || kind == "pod" && pods[object.GetName()] {
				found.own[name] = true
			} else if found.others[name] == "" && object.GetLabels()["app.kubernetes.io/name"] != "rollcall" { // a helper pod stands in for a node
				found.others[name] = kind + " " + object.GetName()
			}
		}
	}
	visit := func(object runtime.Object) error {
		switch o := object.(type) {
		case *appsv1.StatefulSet:
			note("StatefulSet", o, &o.Spec.Template.Spec, roster.Workload{Kind: roster.StatefulSet, Name: o.Name})
		case *appsv1.Deployment:
			note("Deployment", o, &o.Spec.Template.Spec, roster.Workload{Kind: roster.Deployment, Name: o.Name})
		case *appsv1.DaemonSet:
			note("DaemonSet", o, &o.Spec.Template.Spec, roster.Workload{})
		case *batchv1.CronJob:
			note("CronJob", o, &o.Spec.JobTemplate.Spec.Template.Spec, roster.Workload{})
		case *corev1.Pod:
			if o.Status.Phase != corev1.PodSucceeded && o.Status.Phase != corev1.PodFailed {
				note("pod", o, &o.Spec, workload.OwnerOf(o))
			}
		}
		return nil
	}
	clients := k.clients.ForCluster(cluster)
	api, namespace := clients.Kube, clients.Namespace
	err := errors.Join(
		each(ctx, clients, "statefulsets", api.AppsV1().StatefulSets(namespace).List, visit),
		each(ctx, clients, "deployments", api.AppsV1().Deployments(namespace).List, visit),
		each(ctx, clients, "daemonsets", api.AppsV1().DaemonSets(namespace).List, visit),
		each(ctx, clients, "cronjobs", api.BatchV1().CronJobs(namespace).List, visit),
		each(ctx, clients, "pods", api.CoreV1().Pods(namespace).List, visit),
	)
	if err == nil {
		k.users[cluster] = found
	}
	return found, err
}

func each[List runtime.Object](
	ctx context.Context, clients *kube.Clients, resource string, list func(context.Context, metav1.ListOptions) (List, error), visit func(runtime.Object) error,
) error {
	pages := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return list(ctx, options)
	})
	pages.PageSize, pages.PageBufferSize = 40, 0 // bounds the memory, as in package workload
	return kube.WrapAPIError(pages.EachListItem(ctx, metav1.ListOptions{}, visit), "list", resource, clients.Namespace, "")
}
