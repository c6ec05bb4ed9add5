//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// The entries of a validator's Secret.
const (
	privateEntry  = "priv_validator_key.json"
	publicEntry   = "pub_validator_key.json"
	nodeEntry     = "node_key.json"
	mnemonicEntry = "operator.mnemonic"
)

// keyFile is the public part of a priv_validator_key.json.
type keyFile struct {
	Address string
	Public  json.RawMessage `json:"pub_key"`
}

func parseKey(t *testing.T, content []byte) (k keyFile) {
	t.Helper()
	require.NoError(t, json.Unmarshal(content, &k))
	return k
}

// newKey returns a random value for an entry of a validator's Secret.
func newKey(t *testing.T, entry string) []byte {
	t.Helper()
	data, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	return data[entry]
}

func (n *network) secret(t *testing.T, ordinal int) *corev1.Secret {
	t.Helper()
	s, err := n.kube.CoreV1().Secrets(n.namespace).Get(t.Context(), validator(ordinal)+"-keys", metav1.GetOptions{})
	require.NoError(t, err)
	return s
}

// mnemonic returns the operator key of a validator.
func (n *network) mnemonic(t *testing.T, ordinal int) string {
	t.Helper()
	s, err := n.kube.CoreV1().Secrets(n.namespace).Get(t.Context(), validator(ordinal)+"-operator", metav1.GetOptions{})
	require.NoError(t, err)
	return string(s.Data[mnemonicEntry])
}

// replaceKey deletes a validator's Secret and creates it with another consensus key entry. It
// returns the previous private key.
func (n *network) replaceKey(t *testing.T, ordinal int, entry string, content []byte) (previous []byte) {
	t.Helper()
	secrets, old := n.kube.CoreV1().Secrets(n.namespace), n.secret(t, ordinal)
	data := maps.Clone(old.Data)
	delete(data, privateEntry)
	data[entry] = content
	require.NoError(t, secrets.Delete(t.Context(), old.Name, metav1.DeleteOptions{}))
	_, err := secrets.Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: old.Name, Labels: old.Labels}, Data: data}, metav1.CreateOptions{})
	require.NoError(t, err)
	return old.Data[privateEntry]
}

// awaitRefusal waits until rollcall-node refuses to start the node of a pod, and returns its message.
func (n *network) awaitRefusal(t *testing.T, name string) string {
	t.Helper()
	var exit *corev1.ContainerStateTerminated
	n.until(t, "the refusal of pod "+name, func() bool {
		pod, err := n.kube.CoreV1().Pods(n.namespace).Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(t, err)
		var status struct {
			Validator struct{ Address string } `json:"validator_info"`
		}
		err = n.node(name).RPC(t.Context(), "status", nil, &status)
		require.Error(t, err, "the node in pod %s has started with key %s", name, status.Validator.Address)
		exit = lastExit(pod, "node")
		return exit != nil
	})
	require.Equal(t, fault.Refused, fault.Code(exit.ExitCode), exit.Message)
	return exit.Message
}

// The consensus key in a Secret is replaced, and the pod is deleted. The new pod must get the new
// key, which rollcall-node refuses because the chain does not know it.
func replacedSecret(t *testing.T, n *network) {
	key := newKey(t, privateEntry)
	original := n.replaceKey(t, 2, privateEntry, key)
	require.Contains(t, n.awaitRefusal(t, n.deletePod(t, 2).Name), parseKey(t, key).Address)

	n.replaceKey(t, 2, privateEntry, original)
	n.deletePod(t, 2)
}

// A copy of a validator's volume starts beside the original, with its own node key.
func copiedVolume(t *testing.T, n *network) {
	const name = "standby"
	original, key := n.pod(t, 1), n.secret(t, 1).Data[privateEntry]
	n.copyClaim(t, "data-"+original.Name, name)
	_, err := n.kube.CoreV1().Secrets(n.namespace).Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string][]byte{privateEntry: key, nodeEntry: newKey(t, nodeEntry)},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	n.awaitHealthy(t) // the original signs above the signing state of the copy

	standby := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: original.Spec}
	standby.Spec.Hostname, standby.Spec.Subdomain, standby.Spec.RestartPolicy = "", "", corev1.RestartPolicyNever
	for i := range standby.Spec.Volumes {
		switch v := &standby.Spec.Volumes[i]; v.Name {
		case "data":
			v.PersistentVolumeClaim.ClaimName = name
		case "secrets":
			v.VolumeSource = corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, Items: []corev1.KeyToPath{
				{Key: privateEntry, Path: name + "/" + privateEntry}, {Key: nodeEntry, Path: name + "/" + nodeEntry},
			}}}
		}
	}
	_, err = n.kube.CoreV1().Pods(n.namespace).Create(t.Context(), standby, metav1.CreateOptions{})
	require.NoError(t, err)
	require.Contains(t, n.awaitRefusal(t, name), parseKey(t, key).Address)
}

// hostPath returns the directory of a claim's volume, in the cluster's namespaces.
func (n *network) hostPath(t *testing.T, name string) string {
	t.Helper()
	var claim *corev1.PersistentVolumeClaim
	observe.Until(t, limit, pollInterval, "the volume of claim "+name, func(ctx context.Context) (err error) {
		if claim, err = n.kube.CoreV1().PersistentVolumeClaims(n.namespace).Get(ctx, name, metav1.GetOptions{}); err == nil && claim.Status.Phase != corev1.ClaimBound {
			err = errors.New("the claim is not bound")
		}
		return err
	})
	volume, err := n.kube.CoreV1().PersistentVolumes().Get(t.Context(), claim.Spec.VolumeName, metav1.GetOptions{})
	require.NoError(t, err)
	return volume.Spec.HostPath.Path
}

// copyClaim creates a claim with the files of another, like a restored volume snapshot.
func (n *network) copyClaim(t *testing.T, from, to string) {
	t.Helper()
	claims := n.kube.CoreV1().PersistentVolumeClaims(n.namespace)
	source, err := claims.Get(t.Context(), from, metav1.GetOptions{})
	require.NoError(t, err)
	_, err = claims.Create(t.Context(), &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: to},
		Spec:       corev1.PersistentVolumeClaimSpec{AccessModes: source.Spec.AccessModes, Resources: source.Spec.Resources},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	args := clusterArgs("exec", "--", "cp", "-a", n.hostPath(t, from)+"/.", n.hostPath(t, to))
	// cp fails when the running node renames a temporary file during the copy.
	observe.Until(t, limit, pollInterval, "a copy of the volume", func(context.Context) error {
		_, err := tryExecute(t, "", "cluster", args...)
		return err
	})
}

// A handover to a remote signer is killed after it has deleted the pod that has the key.
func killedHandover(t *testing.T, n *network) {
	signer := signerBinary(t)
	before, key := n.podUIDs(t), n.secret(t, 2).Data[privateEntry]
	n.replaceKey(t, 2, publicEntry, parseKey(t, key).Public)
	p := n.submit(t, "handover", validator(2))
	n.during(t, p, "the deletion of the pod", func() bool { return n.podUIDs(t)[n.podName(2)] != before[n.podName(2)] })
	n.killRun(t)

	started := false
	n.reconcileUntil(t, "the end of the handover", func() bool {
		transition := n.rosterEntry(t, 2).Transition
		if !started && transition != nil && transition.MinSigningHeight > 0 {
			started = true
			n.requireSilentFrom(t, parseKey(t, key).Address, transition.MinSigningHeight)
			n.startSigner(t, signer, 2, key, transition.MinSigningHeight)
		}
		return started && transition == nil
	})
	require.True(t, n.rosterEntry(t, 2).RemoteSigner)
	require.Contains(t, n.validatorSet(t), parseKey(t, key).Address)
	n.requireOnlyRestarted(t, before, 2)
}

// requireSilentFrom checks that a key has signed none of the 20 blocks below a height, nor any later.
func (n *network) requireSilentFrom(t *testing.T, address string, height int64) {
	t.Helper()
	for h, head := height-19, n.height(t); h < head; h++ {
		n.query(t, fmt.Sprint("commit ", h), func(ctx context.Context, node chainview.Node) error {
			commit, err := node.Commit(ctx, h)
			require.NotContains(t, commit.Signers, address, "the old signer signed block %d; the new signer starts at %d", h, height)
			return err
		})
	}
}

// A rotation is killed as soon as the chain has accepted its transaction.
func killedRotation(t *testing.T, n *network) {
	before, members := n.podUIDs(t), n.validatorSet(t)
	key, sent := newKey(t, privateEntry), n.transactions(t)
	oldAddress, newAddress := parseKey(t, n.replaceKey(t, 2, privateEntry, key)).Address, parseKey(t, key).Address
	p := n.submit(t, "rotate", validator(2))
	n.during(t, p, "the transaction", func() bool { return n.transactions(t) > sent })
	n.killRun(t)

	n.reconcileUntil(t, "the end of the rotation", func() bool {
		entry := n.rosterEntry(t, 2)
		return entry.Address == newAddress && entry.Transition == nil && n.condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue
	})
	members[slices.Index(members, oldAddress)] = newAddress
	require.ElementsMatch(t, members, n.validatorSet(t))
	require.Equal(t, sent+1, n.transactions(t), "transactions")
	n.requireOnlyRestarted(t, before, 2)
}
