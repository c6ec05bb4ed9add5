package makegenesis

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// This file builds the Kubernetes objects that hold a new network's keys and genesis.

// configMapName is the name of the ConfigMap with the network's public files: genesis.json (or genesis.json.gz),
// persistent_peers (the genesis validators), later_peers (the validators that may join later), chain_id, network.json
// and inputs.json.
const configMapName = nodeapi.GenesisConfigMap

// networkLabel is on the generated objects, and on the validators' claims.
const networkLabel = "rollcall.dev/network"

// maxUncompressedSize is the size in bytes above which the genesis is compressed, because a ConfigMap holds only 1 MiB.
const maxUncompressedSize = 900_000

// Secret returns a Secret with a validator's keys. The Secret is mutable on purpose: a kubelet keeps its cached copy of
// an immutable Secret while any pod on its Kubernetes node references the name. A restarted pod could then get the old
// key, even after the Secret was deleted and recreated.
func Secret(name, networkName string, validator genesis.Node, content map[string][]byte) *corev1.Secret {
	secret := &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: objectMeta(name, networkName, "validator-keys"),
		Type:       corev1.SecretTypeOpaque,
		Data:       content,
	}
	secret.Annotations = map[string]string{
		"rollcall.dev/operator-address": validator.Operator, "rollcall.dev/consensus-address": validator.ConsensusAddress,
		"rollcall.dev/node-id": validator.NodeID,
	}
	return secret
}

// OperatorSecret returns a Secret that holds only an operator key.
func OperatorSecret(name, networkName, entry string, key []byte) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: objectMeta(name, networkName, "operator-key"), Data: map[string][]byte{entry: key}}
}

// ConfigMap returns the ConfigMap with a network's genesis. hostOf returns a chain node's DNS name in the headless
// Service.
func ConfigMap(networkName string, hostOf func(genesis.Node) string, summary *genesis.Summary, genesisJSON []byte) (*corev1.ConfigMap, error) {
	summaryJSON, err := json.MarshalIndent(summary, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode summary: %w", err)
	}
	genesisPeers, laterPeers := summary.Peers(hostOf)
	object := &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: objectMeta(configMapName, networkName, "genesis"),
		Immutable:  new(true),
		Data: map[string]string{
			"persistent_peers": strings.Join(genesisPeers, ",") + "\n", "later_peers": strings.Join(laterPeers, ",") + "\n",
			"chain_id": summary.ChainID + "\n", nodeapi.SummaryFile: string(summaryJSON) + "\n",
		},
	}
	if len(genesisJSON) <= maxUncompressedSize {
		object.Data[nodeapi.GenesisFile] = string(genesisJSON)
		return object, nil
	}
	var compressed bytes.Buffer
	gzipWriter := gzip.NewWriter(&compressed)
	_, err = gzipWriter.Write(genesisJSON)
	if err == nil {
		err = gzipWriter.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("compress genesis: %w", err)
	}
	object.BinaryData = map[string][]byte{nodeapi.CompressedGenesisFile: compressed.Bytes()}
	return object, nil
}

// objectMeta returns the metadata of a generated object. It omits the label app.kubernetes.io/part-of, so that
// uninstalling Rollcall by that label keeps the keys and the genesis.
func objectMeta(name, networkName, component string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{"app.kubernetes.io/component": component, networkLabel: networkName}}
}
