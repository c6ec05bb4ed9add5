package members

import (
	"context"
	"crypto/sha256"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Each Kubernetes cluster of a network (a member cluster) has these two objects. The Secret holds a kubeconfig with which Rollcall's pods
// reach all members. The ConfigMap holds the cluster's own name.
const (
	credentialsSecret, credentialsEntry = "rollcall-clusters", "kubeconfig"
	nameConfigMap, nameEntry            = "rollcall-cluster", "name"
)

const watcherDeployment = "rollcall-watch"

// clusterAccess has the address and the credentials with which pods reach one member cluster.
type clusterAccess struct {
	cluster *clientcmdapi.Cluster
	user    *clientcmdapi.AuthInfo
}

// credentials is the content of credentialsSecret, by the name of the member cluster.
type credentials map[string]clusterAccess

// storedName returns the member name that a cluster stores for itself in nameConfigMap, or an empty string if it stores none.
func storedName(ctx context.Context, c *kube.Clients) (string, error) {
	m, err := c.Kube.CoreV1().ConfigMaps(c.Namespace).Get(ctx, nameConfigMap, metav1.GetOptions{})
	if err != nil {
		return "", ignoreNotFound(err)
	}
	return m.Data[nameEntry], nil
}

func storedCredentials(ctx context.Context, c *kube.Clients) (credentials, error) {
	all := credentials{}
	secret, err := c.Kube.CoreV1().Secrets(c.Namespace).Get(ctx, credentialsSecret, metav1.GetOptions{})
	if err != nil {
		return all, ignoreNotFound(err)
	}
	config, err := clientcmd.Load(secret.Data[credentialsEntry])
	if err != nil { // omit the parser's error, which may quote a token
		return nil, fault.New(fault.Config, "Secret %s does not contain a kubeconfig", credentialsSecret).
			WithAdvice("delete that Secret, and run %s from another member", remedy.AddCluster("NAME").InCluster("MEMBER"))
	}
	for name, entry := range config.Contexts {
		memberAccess := clusterAccess{config.Clusters[entry.Cluster], config.AuthInfos[entry.AuthInfo]}
		if memberAccess.cluster != nil && memberAccess.user != nil {
			all[name] = memberAccess
		}
	}
	return all, nil
}

func (c credentials) kubeconfig(namespace string) ([]byte, error) {
	config := clientcmdapi.NewConfig()
	for name, memberAccess := range c {
		config.Clusters[name], config.AuthInfos[name] = memberAccess.cluster, memberAccess.user
		config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name, Namespace: namespace}
	}
	return clientcmd.Write(*config)
}

// storeCredentials writes the credentials and the member's own name. Rollcall's watcher Deployment reads both only at startup, so
// storeCredentials restarts it by putting a checksum of the credentials into its pod template.
func (m *Member) storeCredentials(ctx context.Context, all credentials, dryRun bool) error {
	core, ns, options := m.clients.Kube.CoreV1(), m.clients.Namespace, applyOptions(dryRun)
	text, err := all.kubeconfig(ns)
	if err != nil {
		return err
	}
	name := applycore.ConfigMap(nameConfigMap, ns).WithLabels(partOfLabels).WithData(map[string]string{nameEntry: m.Name})
	if _, err := core.ConfigMaps(ns).Apply(ctx, name, options); err != nil {
		return m.explainError(err, "apply ConfigMap "+nameConfigMap)
	}
	secret := applycore.Secret(credentialsSecret, ns).WithLabels(partOfLabels).WithData(map[string][]byte{credentialsEntry: text})
	if _, err := core.Secrets(ns).Apply(ctx, secret, options); err != nil {
		return m.explainError(err, "apply Secret "+credentialsSecret)
	}
	patch := fmt.Appendf(nil,
		`{"spec":{"template":{"metadata":{"annotations":{"rollcall.dev/clusters-checksum":"%x"}}}}}`, sha256.Sum256(text))
	_, err = m.clients.Kube.AppsV1().Deployments(ns).Patch(ctx, watcherDeployment, types.MergePatchType,
		patch, metav1.PatchOptions{FieldManager: options.FieldManager, DryRun: options.DryRun})
	return m.explainError(ignoreNotFound(err), "restart Deployment "+watcherDeployment)
}

var partOfLabels = map[string]string{"app.kubernetes.io/part-of": "rollcall"}

func applyOptions(dryRun bool) metav1.ApplyOptions {
	options := metav1.ApplyOptions{FieldManager: "kubectl-rollcall", Force: true}
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	return options
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
