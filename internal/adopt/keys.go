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

// keySource is where a node's consensus key was found. The zero value stands for a key on a volume
// or with a remote signer.
type keySource struct {
	secret string
	// entry holds the private key; empty if the Secret has only the public key.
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

// findKeys searches the Secrets and ConfigMaps that each pod references for the key that its node
// reports. It reads nothing of nodes that stay outside the network.
func (a *adoption) findKeys(ctx context.Context) (err error) {
	for _, v := range a.nodes {
		if v.absent || v.role == Follower || v.role == Ignored && !a.idles(v) {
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

// searchConfigMaps returns the ConfigMap with the node's private key. That only explains a hazard,
// so a ConfigMap that cannot be read is skipped.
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

// loadFutureKey reads the key that a future pod gets by the network's name templates.
func (a *adoption) loadFutureKey(ctx context.Context, v *node) error {
	order := a.order()
	ordinal, _ := order.Ordinal(v.name)
	v.source = keySource{secret: order.Secret(ordinal), entry: order.ConsensusEntry(ordinal)}
	data, err := a.secret(ctx, v.cluster, v.source.secret)
	if err != nil {
		return err
	}
	if v.key, err = keys.ParseConsensus(data[v.source.entry]); err != nil {
		return fault.New(fault.Config, "spare %s has no pod yet, and Secret %s has no valid consensus key in entry %s", v.name, v.source.secret, v.source.entry).
			Hint("create the key first, in the same way as for the other pods of StatefulSet %s", a.shared.Name)
	}
	v.status.Address = keys.Address(v.key)
	return nil
}

// checkFutureSpares refuses a spare without a pod whose key is missing or in use.
func (a *adoption) checkFutureSpares(ctx context.Context) (err error) {
	for _, v := range a.nodes {
		if !v.absent {
			continue
		}
		if err := a.loadFutureKey(ctx, v); err != nil {
			return err
		}
		if v.record, err = a.adapter.Record(ctx, chain.Identity{Address: v.status.Address}); err != nil {
			return err
		}
		if v.staked() || v.record.Status == chain.Tombstoned {
			return fault.New(fault.Refused, "the consensus key in Secret %s belongs to validator %s, which is %s, so %s must not start with it", v.source.secret, v.record.Operator, v.record.Status, v.name).
				Hint("give %s its own consensus key", v.name)
		}
	}
	return refuseSharedKeys(a.nodes)
}
