package backupstate

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/backup"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestABackupCountsItsKeysAndNamesTheMissingOnes(t *testing.T) {
	t.Parallel()
	identity, err := age.GenerateHybridIdentity()
	require.NoError(t, err)
	for name, c := range map[string]struct {
		change func(*steptest.Fake)
		want   string // the message; that of a failure begins with "incomplete"
	}{
		"complete":          {func(*steptest.Fake) {}, `5 consensus keys and 2 operator keys, encrypted[^;]*$`},
		"offline operators": {func(f *steptest.Fake) { f.Network.Spec.Keys.Offline = true }, `5 consensus keys and 0 operator keys`},
		"keys on volumes": {func(f *steptest.Fake) {
			f.SpanClusters()
			spec := &f.Network.Spec
			spec.Clusters = nil
			for _, name := range spec.Workload.Names {
				spec.Workload.Nodes = append(spec.Workload.Nodes, v1alpha1.NodeSpec{Name: name, PublicKey: base64.StdEncoding.EncodeToString(make([]byte, 32))})
			}
		}, `0 consensus keys and 2 operator keys.*warning: no consensus key of alice, bob, carol, dave, erin .the key is in no Secret`},
		"a remote signer and another key": {func(f *steptest.Fake) {
			f.Validators[1].HasRemoteSigner, f.Validators[3].SecretKeyNumber = true, steptest.SpareKey
		},
			`incomplete.* 4 consensus keys.*no consensus key of validator-3 .*another key`},
		"a remote signer": {func(f *steptest.Fake) { f.Validators[1].HasRemoteSigner = true }, `4 consensus keys.*warning: no consensus key of validator-1 .*remote signer`},
		"a wrong entry":   {func(f *steptest.Fake) { f.Network.Spec.Keys.ConsensusEntry = "other" }, `incomplete.* 0 consensus keys.*no valid private key`},
		"a handover": {func(f *steptest.Fake) {
			f.Network.Status.Roster[2].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover}
		}, `incomplete.* 5 consensus keys.*no consensus key of validator-2 .a restore omits`},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Keys.OperatorSecret, f.Network.Spec.Keys.OperatorEntry = "operator-{ordinal}", "operator"
			for o, key := range []string{strings.Repeat("1", 64), strings.Repeat("2", 64), "invalid"} {
				meta := metav1.ObjectMeta{Name: fmt.Sprint("operator-", o), Namespace: f.Network.Namespace}
				require.NoError(t, f.Kube.Tracker().Add(&corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"operator": []byte(key)}}))
			}
			c.change(f)
			s, config := f.Session(t), Config{To: backup.Location(t.TempDir() + "/backup.yaml"), Recipients: identity.Recipient().String()}
			for _, config.DryRun = range []bool{true, false} {
				result, err := writeBackup(t.Context(), s, config)
				if strings.HasPrefix(c.want, "incomplete") {
					require.Equal(t, fault.Config, fault.CodeOf(err))
					require.Regexp(t, c.want, err.Error())
					continue
				}
				require.NoError(t, err)
				require.Regexp(t, c.want, result.Message)
			}
		})
	}
}

func TestABackupWithoutARecipient(t *testing.T) {
	t.Parallel()
	genesisOf := func(chainID string) runtime.Object {
		summary := fmt.Sprintf(`{"chainID": %q, "nodes": [{"name": "validator-0"}]}`, chainID)
		return &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: nodeapi.GenesisConfigMap, Namespace: "test"}, Data: map[string]string{nodeapi.SummaryFile: summary},
		}
	}
	secretWith := func(annotation string) runtime.Object {
		return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "keys-5", Namespace: "test", Annotations: map[string]string{annotation: "validator-5"}}}
	}
	for name, c := range map[string]struct {
		object    runtime.Object
		isRefused bool
	}{
		"is refused if the genesis Job has generated the keys":     {genesisOf("demo-1"), true},
		"is refused if add-candidate has generated a key":          {secretWith(roster.CandidateAnnotation), true},
		"is written if the user has supplied every key":            {secretWith("example.com/owner"), false},
		"is written if the generated genesis is another network's": {genesisOf("other-1"), false},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Spec.Chain.ChainID = "demo-1"
			require.NoError(t, f.Kube.Tracker().Add(c.object))
			s, config := f.Session(t), Config{To: backup.Location(t.TempDir() + "/backup.yaml")}
			for _, config.DryRun = range []bool{true, false} {
				_, err := writeBackup(t.Context(), s, config)
				if !c.isRefused {
					require.NoError(t, err)
					continue
				}
				require.Equal(t, fault.Refused, fault.CodeOf(err), err)
				require.NoFileExists(t, string(config.To))
			}
			config.WithoutKeys = true
			result, err := writeBackup(t.Context(), s, config)
			require.NoError(t, err)
			require.Contains(t, result.Message, "no keys")

			config.Recipients = "age1"
			_, err = writeBackup(t.Context(), s, config)
			require.ErrorContains(t, err, "contradict")
		})
	}
}
