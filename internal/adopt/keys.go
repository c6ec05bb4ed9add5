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

// secret returns the data of a Secret; nil if it does not exist.
func (a *adoption) secret(ctx context.Context, cluster, name string) (map[string][]byte, error) {
	id := path.Join(cluster, name)
	if data, read := a.secrets[id]; read {
		return data, nil
	}
	s, err := a.clients.In(cluster).Kube.CoreV1().Secrets(a.namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		a.secrets[id] = nil
	case err != nil:
		return nil, kube.FailedIn(cluster, explain(err, "get", "secrets", a.namespace, name))
	default:
		a.secrets[id] = map[string][]byte{}
		maps.Copy(a.secrets[id], s.Data)
	}
	return a.secrets[id], nil
}

// findKeys searches the Secrets and ConfigMaps that each pod references for the consensus key that its node
// reports. It skips nodes that the network does not list as validators, so that their Secrets are not read.
func (a *adoption) findKeys(ctx context.Context) (err error) {
	for _, v := range a.nodes {
		leftOut := v.role == Ignored && !a.idleInSharedSet(v)
		if v.future || v.role == Follower || leftOut {
			continue
		}
		if v.source, err = a.searchSecrets(ctx, v); err != nil {
			return err
		}
		if v.source.secret == "" {
			v.source.configMap = a.searchConfigMaps(ctx, v)
		}
	}
	return nil
}

func (a *adoption) searchSecrets(ctx context.Context, v *node) (found keySource, denied error) {
	for _, name := range workload.SecretsOf(v.pod.Spec) {
		data, err := a.secret(ctx, v.cluster, name)
		denied = cmp.Or(denied, err) // irrelevant if another Secret has the key
		if entry := keys.PrivateEntry(data, keys.Address(v.key)); entry != "" {
			return keySource{secret: name, entry: entry}, nil
		}
		if public, err := keys.ParsePublic(data[a.network.Spec.Keys.PublicEntry]); err == nil && public.Equal(v.key) {
			found = keySource{secret: name}
		}
	}
	return found, denied
}

// searchConfigMaps returns the name of a ConfigMap that holds the node's private key, or an empty string. It skips
// a ConfigMap that cannot be read, because the result mainly serves a warning.
func (a *adoption) searchConfigMaps(ctx context.Context, v *node) string {
	for _, name := range configMapsOf(v.pod.Spec) {
		m, err := a.clients.In(v.cluster).Kube.CoreV1().ConfigMaps(a.namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			continue
		}
		data := map[string][]byte{}
		maps.Copy(data, m.BinaryData)
		for entry, text := range m.Data {
			data[entry] = []byte(text)
		}
		if keys.PrivateEntry(data, keys.Address(v.key)) != "" {
			return name
		}
	}
	return ""
}

func configMapsOf(pod corev1.PodSpec) (names []string) {
	for _, v := range pod.Volumes {
		if v.ConfigMap != nil {
			names = append(names, v.ConfigMap.Name)
		}
		if v.Projected == nil {
			continue
		}
		for _, source := range v.Projected.Sources {
			if source.ConfigMap != nil {
				names = append(names, source.ConfigMap.Name)
			}
		}
	}
	return names
}

// loadFutureKey reads the consensus key of a pod that does not exist yet. The network's name templates determine
// its Secret.
func (a *adoption) loadFutureKey(ctx context.Context, v *node) error {
	order := a.order()
	ordinal, _ := order.Ordinal(v.name)
	v.source = keySource{secret: order.Secret(ordinal), entry: order.ConsensusEntry(ordinal)}
	data, err := a.secret(ctx, v.cluster, v.source.secret)
	if err != nil {
		return err
	}
	if v.key, err = keys.ParseConsensus(data[v.source.entry]); err != nil {
		return fault.New(fault.Config, "spare %s has no pod yet, and Secret %s has no valid consensus key in entry %s",
			v.name, v.source.secret, v.source.entry).
			Hint("create the key first, in the same way as for the other pods of StatefulSet %s", a.shared.Name)
	}
	v.status.Address = keys.Address(v.key)
	return nil
}

// checkFutureSpares checks the nodes that --spare names but that have no pod yet. Their consensus keys must exist,
// and must not be in use.
func (a *adoption) checkFutureSpares(ctx context.Context) (err error) {
	for _, v := range a.nodes {
		if !v.future {
			continue
		}
		if err := a.loadFutureKey(ctx, v); err != nil {
			return err
		}
		if v.record, err = a.adapter.Record(ctx, chain.Identity{Address: v.status.Address}); err != nil {
			return err
		}
		if v.staked() || v.record.Status == chain.Tombstoned {
			return fault.New(fault.Refused, "the consensus key in Secret %s belongs to validator %s, which is %s, so %s must not start with it",
				v.source.secret, v.record.Operator, v.record.Status, v.name).
				Hint("give %s its own consensus key", v.name)
		}
	}
	return refuseSharedKeys(a.nodes)
}
