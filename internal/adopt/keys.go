package adopt

import (
	"cmp"
	"context"
	"maps"
	"path"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// keySource is where a node's consensus key was found. The zero value means that the key is on a volume
// or with a remote signer.
type keySource struct {
	secret string
	// entry is the Secret's entry with the private key. It is empty if the Secret has only the public key.
	entry     string
	configMap string
}

func (s keySource) String() string {
	switch {
	case s.secret != "" && s.entry == "":
		return "remote signer"
	case s.secret != "":
		return "secret/" + s.secret
	case s.configMap != "":
		return "configmap/" + s.configMap
	}
	return "volume or signer"
}

// readSecret returns the data of a Secret, or nil if the Secret does not exist. The result is cached.
func (a *adoption) readSecret(ctx context.Context, cluster, name string) (map[string][]byte, error) {
	id := path.Join(cluster, name)
	if data, cached := a.secrets[id]; cached {
		return data, nil
	}
	s, err := a.clients.ForCluster(cluster).Kube.CoreV1().Secrets(a.namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		a.secrets[id] = nil
	case err != nil:
		return nil, kube.WrapWithCluster(cluster, kube.WrapAPIError(err, "get", "secrets", a.namespace, name))
	default:
		a.secrets[id] = map[string][]byte{}
		maps.Copy(a.secrets[id], s.Data)
	}
	return a.secrets[id], nil
}

// findKeys finds out where each chain node's consensus key is stored. It searches the Secrets and ConfigMaps that the node's pod
// references. It skips the nodes that the network will not list as validators, so that their Secrets are not read.
func (a *adoption) findKeys(ctx context.Context) (err error) {
	for _, chainNode := range a.nodes {
		leftOut := chainNode.role == Ignored && !a.isIgnoredInSharedSet(chainNode)
		if chainNode.isFuturePod || chainNode.role == Follower || leftOut {
			continue
		}
		if chainNode.keySource, err = a.searchSecrets(ctx, chainNode); err != nil {
			return err
		}
		if chainNode.keySource.secret == "" {
			chainNode.keySource.configMap = a.searchConfigMaps(ctx, chainNode)
		}
	}
	return nil
}

// searchSecrets returns the Secret with the node's private key or, failing that, with its public key.
func (a *adoption) searchSecrets(ctx context.Context, chainNode *node) (found keySource, readErr error) {
	for _, name := range workload.SecretsOf(chainNode.pod.Spec) {
		data, err := a.readSecret(ctx, chainNode.cluster, name)
		readErr = cmp.Or(readErr, err) // the error is dropped if another Secret has the private key
		if entry := keys.FindPrivateKeyEntry(data, keys.Address(chainNode.key)); entry != "" {
			return keySource{secret: name, entry: entry}, nil
		}
		if public, err := keys.ParsePublic(data[a.network.Spec.Keys.PublicEntry]); err == nil && public.Equal(chainNode.key) {
			found = keySource{secret: name}
		}
	}
	return found, readErr
}

// searchConfigMaps returns the name of a ConfigMap that holds the node's private key, or an empty string. It skips
// a ConfigMap that cannot be read, because the result is used mainly to warn the user about an exposed key.
func (a *adoption) searchConfigMaps(ctx context.Context, chainNode *node) string {
	for _, name := range configMapsOf(chainNode.pod.Spec) {
		configMap, err := a.clients.ForCluster(chainNode.cluster).Kube.CoreV1().ConfigMaps(a.namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			continue
		}
		data := map[string][]byte{}
		maps.Copy(data, configMap.BinaryData)
		for entry, text := range configMap.Data {
			data[entry] = []byte(text)
		}
		if keys.FindPrivateKeyEntry(data, keys.Address(chainNode.key)) != "" {
			return name
		}
	}
	return ""
}

func configMapsOf(pod corev1.PodSpec) (names []string) {
	for _, volume := range pod.Volumes {
		if volume.ConfigMap != nil {
			names = append(names, volume.ConfigMap.Name)
		}
		if volume.Projected == nil {
			continue
		}
		for _, source := range volume.Projected.Sources {
			if source.ConfigMap != nil {
				names = append(names, source.ConfigMap.Name)
			}
		}
	}
	return names
}

// loadFutureKey reads the consensus key of a pod that does not exist yet. The name of the key's Secret comes from a template in the
// network's spec, such as "{pod}-keys".
func (a *adoption) loadFutureKey(ctx context.Context, chainNode *node) error {
	layout := a.layout()
	ordinal, _ := layout.Ordinal(chainNode.name)
	chainNode.keySource = keySource{secret: layout.SecretName(ordinal), entry: layout.ConsensusKeyEntry(ordinal)}
	data, err := a.readSecret(ctx, chainNode.cluster, chainNode.keySource.secret)
	if err != nil {
		return err
	}
	if chainNode.key, err = keys.ParseConsensus(data[chainNode.keySource.entry]); err != nil {
		return fault.New(fault.Config, "spare %s has no pod yet, and Secret %s has no valid consensus key in entry %s",
			chainNode.name, chainNode.keySource.secret, chainNode.keySource.entry).
			WithAdvice("create the key first, in the same way as for the other pods of StatefulSet %s", a.sharedSet.Name)
	}
	chainNode.status.Address = keys.Address(chainNode.key)
	return nil
}

// checkFutureSpares checks the spares that have no pod yet. A spare is a node that the user has named with --spare, so that a later
// scale-up can stake it. The consensus key of each such spare must exist, and must not be in use.
func (a *adoption) checkFutureSpares(ctx context.Context) (err error) {
	for _, chainNode := range a.nodes {
		if !chainNode.isFuturePod {
			continue
		}
		if err := a.loadFutureKey(ctx, chainNode); err != nil {
			return err
		}
		if chainNode.stakingRecord, err = a.adapter.Record(ctx, chain.Identity{Address: chainNode.status.Address}); err != nil {
			return err
		}
		if chainNode.isStaked() || chainNode.stakingRecord.Status == chain.Tombstoned {
			return fault.New(fault.Refused, "the consensus key in Secret %s belongs to validator %s, which is %s, so %s must not start with it",
				chainNode.keySource.secret, chainNode.stakingRecord.Operator, chainNode.stakingRecord.Status, chainNode.name).
				WithAdvice("give %s its own consensus key", chainNode.name)
		}
	}
	return requireDistinctKeys(a.nodes)
}
