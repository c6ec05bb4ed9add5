package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Genesis is the ConfigMap of the genesis Job, which is in no manifest. A nil *Genesis has nothing to restore.
type Genesis struct {
	Labels     map[string]string `json:"labels,omitempty"`
	Data       map[string]string `json:"data"`
	BinaryData map[string][]byte `json:"binaryData,omitempty"`
}

// genesisSummary has the fields of nodeapi.SummaryFile that a backup needs.
type genesisSummary struct {
	ChainID string
	Nodes   []struct{ Name, Account string }
}

// summary is empty unless the genesis Job has written the ConfigMap.
func (g *Genesis) summary() (summary genesisSummary) {
	if g == nil || json.Unmarshal([]byte(g.Data[nodeapi.SummaryFile]), &summary) != nil {
		return genesisSummary{}
	}
	return summary
}

// file returns the genesis as it is stored. A network that has joined a chain stores none.
func (g *Genesis) file() []byte {
	if g == nil {
		return nil
	}
	return append([]byte(g.Data[nodeapi.GenesisFile]), g.BinaryData[nodeapi.CompressedGenesisFile]...)
}

// HasFile reports whether the ConfigMap has a chain's genesis, and not only the accounts of generated keys.
func (g *Genesis) HasFile() bool { return len(g.file()) > 0 }

// getGenesis reads the ConfigMap from the cluster of the first validator.
func getGenesis(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork) (*Genesis, error) {
	stored, err := genesisCluster(clients, n).Kube.CoreV1().ConfigMaps(clients.Namespace).Get(ctx, nodeapi.GenesisConfigMap, metav1.GetOptions{})
	if err != nil {
		return nil, kube.WrapAPIError(err, "get", "configmaps", clients.Namespace, nodeapi.GenesisConfigMap)
	}
	return &Genesis{Labels: stored.Labels, Data: stored.Data, BinaryData: stored.BinaryData}, nil
}

func genesisCluster(clients *kube.Clients, n *v1alpha1.ValidatorNetwork) *kube.Clients {
	layout := roster.LayoutOf(n)
	return clients.ForCluster(layout.Cluster(firstValidator(layout)))
}

func firstValidator(layout roster.Layout) int { return append(layout.Members(), 0)[0] }

// readGenesis returns the network's generated genesis; nil if it has none. It returns a failure if the validators' pods
// mount a genesis that does not exist.
func readGenesis(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork, layout roster.Layout) (_ *Genesis, failures []string, _ error) {
	genesis, err := getGenesis(ctx, clients, n)
	switch {
	case err == nil && genesis.summary().ChainID == n.Spec.Chain.ChainID:
		return genesis, nil, nil
	case err == nil: // the ConfigMap comes from a manifest, or belongs to another network
		return nil, nil, nil
	case !fault.HasCode(err, fault.Config):
		return nil, nil, fmt.Errorf("back up the genesis: %w", err)
	}
	set, setErr := workload.StatefulSetOf(ctx, clients, layout, firstValidator(layout))
	switch {
	case fault.HasCode(setErr, fault.Config): // the workload is lost too
		return nil, nil, nil
	case setErr != nil:
		return nil, nil, setErr
	case !slices.Contains(workload.ReferencedNames(&set.Spec.Template.Spec, workload.KindConfigMap), nodeapi.GenesisConfigMap):
		return nil, nil, nil
	case apierrors.IsNotFound(err):
		return nil, []string{"ConfigMap " + nodeapi.GenesisConfigMap + " does not exist: the genesis Job has not finished, or the ConfigMap is lost"}, nil
	}
	return nil, nil, fmt.Errorf("back up the genesis: %w", err)
}

// IsMissing reports whether the cluster lacks the ConfigMap. It fails if the cluster has another genesis.
func (g *Genesis) IsMissing(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork) (bool, error) {
	if g == nil {
		return false, nil
	}
	existing, err := getGenesis(ctx, clients, n)
	switch {
	case apierrors.IsNotFound(err):
		return true, nil
	case err != nil:
		return false, err
	case !bytes.Equal(existing.file(), g.file()):
		return false, fault.New(fault.Refused, "restore the genesis: ConfigMap %s has another genesis than the backup", nodeapi.GenesisConfigMap).
			WithAdvice("use a newer backup; if the volumes belong to this backup's chain, save the other genesis with %s, delete that ConfigMap, and %s",
				remedy.Kubectl("get configmap %s -o yaml >other-genesis.yaml", nodeapi.GenesisConfigMap).InNamespace(clients.Namespace), remedy.RunCommandAgain)
	}
	return false, nil
}

// Restore creates the ConfigMap if it is missing.
func (g *Genesis) Restore(ctx context.Context, clients *kube.Clients, n *v1alpha1.ValidatorNetwork) error {
	if isMissing, err := g.IsMissing(ctx, clients, n); !isMissing {
		return err
	}
	_, err := genesisCluster(clients, n).Kube.CoreV1().ConfigMaps(clients.Namespace).Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: nodeapi.GenesisConfigMap, Labels: g.Labels}, Immutable: new(true), Data: g.Data, BinaryData: g.BinaryData,
	}, metav1.CreateOptions{FieldManager: fieldmanager.RollcallName})
	return kube.WrapAPIError(err, "create", "configmaps", clients.Namespace, nodeapi.GenesisConfigMap)
}
