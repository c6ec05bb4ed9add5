package makegenesis

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

// configMap is the name of the ConfigMap with the network's public files: genesis.json (or genesis.json.gz),
// persistent_peers, later_peers, chain_id, network.json and inputs.json.
const configMap = genesis.ConfigMap

// maxPlain is the size in bytes above which the genesis is compressed, because a ConfigMap holds only 1 MiB.
const maxPlain = 900_000

// Secret returns a Secret with a validator's keys. It is mutable, because a kubelet does not
// refresh an immutable Secret while any pod on its Kubernetes node references the name.
func Secret(name, network string, v genesis.Node, content map[string][]byte) *corev1.Secret {
	s := &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: objectMeta(name, network, "validator-keys"),
		Type:       corev1.SecretTypeOpaque,
		Data:       content,
	}
	s.Annotations = map[string]string{
		"rollcall.dev/operator-address": v.Operator, "rollcall.dev/consensus-address": v.ConsensusAddress, "rollcall.dev/node-id": v.NodeID,
	}
	return s
}

// OperatorSecret returns a Secret that holds only an operator key.
func OperatorSecret(name, network, entry string, key []byte) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: objectMeta(name, network, "operator-key"), Data: map[string][]byte{entry: key}}
}

// ConfigMap returns the ConfigMap with a network's genesis. host returns a node's DNS name in the headless Service.
func ConfigMap(network string, host func(genesis.Node) string, stored *genesis.Summary, text []byte) (*corev1.ConfigMap, error) {
	public, err := json.MarshalIndent(stored, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode summary: %w", err)
	}
	first, later := stored.Peers(host)
	c := &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}, ObjectMeta: objectMeta(configMap, network, "genesis"), Immutable: ptr.To(true),
		Data: map[string]string{
			"persistent_peers": strings.Join(first, ",") + "\n", "later_peers": strings.Join(later, ",") + "\n",
			"chain_id": stored.ChainID + "\n", "network.json": string(public) + "\n",
		},
	}
	if len(text) <= maxPlain {
		c.Data["genesis.json"] = string(text)
		return c, nil
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write(text)
	if err == nil {
		err = z.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("compress genesis: %w", err)
	}
	c.BinaryData = map[string][]byte{"genesis.json.gz": packed.Bytes()}
	return c, nil
}

// objectMeta omits app.kubernetes.io/part-of, so that uninstalling Rollcall by that label keeps
// the keys and the genesis.
func objectMeta(name, network, component string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{"app.kubernetes.io/component": component, "rollcall.dev/network": network}}
}
