package report

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// These limits keep the archive small enough to attach to a bug report.
const (
	maxObjects  = 500
	maxLogPods  = 10
	maxLogLines = 1000
	maxLogBytes = 1 << 20
)

// archivedResources lists the resources in the archive, with the fields that are copied in addition to metadataFields.
var archivedResources = []struct {
	resource schema.GroupVersionResource
	fields   []string
}{
	{v1alpha1.NetworkResource, []string{"spec", "status"}},
	{v1alpha1.LockResource, []string{"spec", "status"}},
	{schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "statefulsets"}, []string{
		"spec.replicas", "spec.ordinals", "spec.updateStrategy", "spec.podManagementPolicy", "spec.persistentVolumeClaimRetentionPolicy", "status",
	}},
	{schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"},
		[]string{"spec.replicas", "spec.strategy", "status"}},
	{schema.GroupVersionResource{Group: "batch", Version: "v1", Resource: "jobs"}, []string{"status"}},
	{schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "workflows"},
		[]string{"status.phase", "status.message", "status.finishedAt"}},
	{schema.GroupVersionResource{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"}, []string{"spec", "status"}},
	{schema.GroupVersionResource{Version: "v1", Resource: "persistentvolumeclaims"},
		[]string{"spec.accessModes", "spec.storageClassName", "status"}},
	{schema.GroupVersionResource{Version: "v1", Resource: "events"},
		[]string{"involvedObject", "type", "reason", "message", "count", "lastTimestamp", "eventTime"}},
	{schema.GroupVersionResource{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "roles"}, []string{"rules"}},
	{schema.GroupVersionResource{Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "rolebindings"}, []string{"roleRef"}},
}

var metadataFields = []string{
	"metadata.name",
	"metadata.labels",
	"metadata.generation",
	"metadata.creationTimestamp",
	"metadata.deletionTimestamp",
}

// collection is the content of an archive, by file name. Add files only with addText and addJSON, which redact them.
type collection struct {
	clients  *kube.Clients
	redactor redactor
	files    map[string][]byte
	failures []string
}

// collect returns the files of the archive by name. The files of each additional cluster of the network go into their own directory.
func collect(ctx context.Context, clients *kube.Clients, clusters []string, checks []doctor.Row) map[string][]byte {
	collections := map[string]*collection{"": {clients: clients}} // by directory
	for _, cluster := range clusters {
		collections["cluster-"+url.QueryEscape(cluster)+"/"] = &collection{clients: clients.ForCluster(cluster)}
	}
	var secrets redactor // shared by all clusters, because the replicated status may quote a secret value of any cluster
	for _, c := range collections {
		secrets = append(secrets, c.secretValues(ctx)...)
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // longest first, because one value may contain another
	files := map[string][]byte{}
	for dir, c := range collections {
		c.redactor, c.files = secrets, map[string][]byte{}
		if dir == "" {
			c.addJSON("doctor.json", checks)
		}
		c.addNamespace(ctx)
		for name, content := range c.files {
			files[dir+name] = content
		}
	}
	return files
}

// addNamespace adds the state of the namespace in one cluster.
func (c *collection) addNamespace(ctx context.Context) {
	server, err := c.clients.Kube.Discovery().ServerVersion()
	if err != nil { // stop here, because every further request would probably time out too
		c.addText("version.txt", version.String()+"\n")
		c.addText("errors.txt", fmt.Sprintf("the API server does not respond: %v\n", err))
		return
	}
	c.addText("version.txt", fmt.Sprintf("%s\nKubernetes %s\nnamespace %s\n", version.String(), server.GitVersion, c.clients.Namespace))
	for _, s := range archivedResources {
		c.addObjects(ctx, s.resource, slices.Concat(metadataFields, s.fields))
	}
	c.addPods(ctx)
	if len(c.failures) > 0 {
		c.addText("errors.txt", strings.Join(c.failures, "\n")+"\n")
	}
}

func (c *collection) addText(name, text string) { c.files[name] = []byte(c.redactor.redactText(text)) }

func (c *collection) addJSON(name string, value any) {
	text, err := json.MarshalIndent(value, "", "  ")
	if !c.recordIfError(name, err) {
		c.files[name] = append(c.redactor.redactJSON(text), '\n')
	}
}

// recordIfError reports whether err is not nil, and records it for errors.txt. It does not record a missing resource, such as workflows in a
// cluster without Argo.
func (c *collection) recordIfError(subject string, err error) bool {
	if err != nil && !apierrors.IsNotFound(err) {
		c.failures = append(c.failures, subject+": "+err.Error())
	}
	return err != nil
}

// secretValues returns the passwords and API keys that Rollcall's pods get from Secret rollcall-settings. They have no recognizable format,
// so the redactor searches for these exact values.
func (c *collection) secretValues(ctx context.Context) (values []string) {
	s, err := c.clients.Kube.CoreV1().Secrets(c.clients.Namespace).Get(ctx, "rollcall-settings", metav1.GetOptions{})
	if c.recordIfError("values to redact", err) {
		return nil
	}
	for _, value := range s.Data {
		if v := strings.TrimSpace(string(value)); len(v) >= 4 { // a shorter value would match everywhere
			values = append(values, v)
		}
	}
	return values
}

func (c *collection) addObjects(ctx context.Context, resource schema.GroupVersionResource, fields []string) {
	list, err := c.clients.Dynamic.Resource(resource).Namespace(c.clients.Namespace).List(ctx, metav1.ListOptions{Limit: maxObjects})
	if c.recordIfError(resource.Resource, err) {
		return
	}
	c.recordTruncation(resource.Resource, list.GetContinue())
	objects := make([]map[string]any, len(list.Items))
	for i, object := range list.Items {
		// Omit the command lines that the chain adapter "exec" runs, because they may contain credentials.
		unstructured.RemoveNestedField(object.Object, "spec", "chain", "options", "commands")
		objects[i] = map[string]any{}
		for _, field := range fields {
			path := strings.Split(field, ".")
			if value, found, _ := unstructured.NestedFieldNoCopy(object.Object, path...); found {
				c.recordIfError(resource.Resource, unstructured.SetNestedField(objects[i], value, path...))
			}
		}
	}
	c.addJSON(resource.Resource+".json", objects)
}

func (c *collection) recordTruncation(resource, continueToken string) {
	if continueToken != "" {
		c.failures = append(c.failures, fmt.Sprintf("%s: only the first %d are included", resource, maxObjects))
	}
}

// podState is what the archive contains of a pod.
type podState struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels,omitempty"`
	Node   string            `json:"node,omitempty"`
	Status corev1.PodStatus  `json:"status"`
}

func (c *collection) addPods(ctx context.Context) {
	list, err := c.clients.Kube.CoreV1().Pods(c.clients.Namespace).List(ctx, metav1.ListOptions{Limit: maxObjects})
	if c.recordIfError("pods", err) {
		return
	}
	c.recordTruncation("pods", list.Continue)
	slices.SortStableFunc(list.Items, func(a, b corev1.Pod) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) })
	states, podsWithLogs := []podState{}, 0
	for _, pod := range list.Items {
		labeled := pod.Labels["app.kubernetes.io/part-of"] == "rollcall" || pod.Labels["job-name"] != ""
		isRollcallPod := slices.Contains(rbac.ServiceAccounts, pod.Spec.ServiceAccountName) && labeled
		if !isRollcallPod {
			dropTerminationMessages(pod.Status)
		} else if podsWithLogs < maxLogPods || pod.Status.Phase == corev1.PodRunning {
			podsWithLogs++
			c.addLogs(ctx, &pod)
		}
		states = append(states, podState{pod.Name, pod.Labels, pod.Spec.NodeName, pod.Status})
	}
	c.addJSON("pods.json", states)
}

// dropTerminationMessages removes the containers' termination messages. Such a message may be the end of a validator's log, which the archive
// must not contain.
func dropTerminationMessages(status corev1.PodStatus) {
	for _, s := range slices.Concat(status.InitContainerStatuses, status.ContainerStatuses, status.EphemeralContainerStatuses) {
		for _, terminated := range []*corev1.ContainerStateTerminated{s.State.Terminated, s.LastTerminationState.Terminated} {
			if terminated != nil {
				terminated.Message = ""
			}
		}
	}
}

func (c *collection) addLogs(ctx context.Context, p *corev1.Pod) {
	for _, container := range p.Spec.Containers {
		if container.Name == "wait" { // skip Argo's executor, because its log contains the whole workflow template
			continue
		}
		name := "logs/" + p.Name + "/" + container.Name + ".log"
		text, err := c.clients.Kube.CoreV1().Pods(p.Namespace).GetLogs(p.Name, &corev1.PodLogOptions{
			Container: container.Name, TailLines: ptr.To[int64](maxLogLines), LimitBytes: ptr.To[int64](maxLogBytes),
		}).DoRaw(ctx)
		if !c.recordIfError(name, err) {
			c.addText(name, string(text))
		}
	}
}
