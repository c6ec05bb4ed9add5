package loadkeys

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

type validOptions struct{ chain.Adapter }

func (validOptions) Check(context.Context, []chain.Identity) error { return nil }

type startRecorder struct {
	workload.Workloads
	started bool
}

func (r *startRecorder) SetRunning(_ context.Context, _ int, running bool, _ workload.WriteAuth) error {
	r.started = running
	return nil
}

func TestOnlyANewValidatorPassesTheFenceOfAReleasedKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ newKeys, dry, starts bool }{
		"the public key": {}, "new keys": {newKeys: true, starts: true}, "a dry run": {newKeys: true, dry: true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.SpanClusters()
			v, e := f.Validators[0], network.RosterEntryOf(f.Network, 0)
			f.Network.Spec.Clusters, e.State, e.RemoteSigner = nil, v1alpha1.BondElsewhere, true
			v.Pod, v.ExpectsPod, v.HasRemoteSigner = nil, false, !c.newKeys
			if c.newKeys {
				v.Status, e.Operator, e.Address = chain.Unstaked, "previous", steptest.Address(steptest.SpareKey)
			}
			s := f.Session(t)
			recorder := &startRecorder{Workloads: s.Workload}
			s.Workload, s.Adapter, s.Common.Operation = recorder, validOptions{s.Adapter}, operation.Roll
			require.NoError(t, f.Kube.Tracker().Add(&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "alice", Namespace: "test"}}))
			require.NoError(t, workload.Fence(t.Context(), s.Clients, "alice", s.WorkloadWriteAuth()))
			if c.dry {
				s.LockHold = nil
			}
			_, err := loadKeys(t.Context(), s, Config{})
			require.NoError(t, err)
			set, err := workload.StatefulSetOf(t.Context(), s.Clients, s.Layout, 0)
			require.NoError(t, err)
			require.Equal(t, !c.starts, workload.HasKeyMovedGate(set))
			require.Equal(t, c.starts, recorder.started)
		})
	}
}

func TestTheSecretOfAReleasedKeyCountsOnlyForANewValidator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		key                      int
		operator, wantValidators string
	}{
		"the public key": {0, "0", "4"},
		"new keys":       {steptest.SpareKey, "previous", "5"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			v, e := f.Validators[0], network.RosterEntryOf(f.Network, 0)
			e.State, e.RemoteSigner, e.Operator = v1alpha1.BondElsewhere, true, c.operator
			v.SecretKeyNumber, v.HasRemoteSigner = c.key, c.key == 0
			s := f.Session(t)
			successors, err := findSuccessors(t.Context(), s)
			require.NoError(t, err)
			units, err := s.Workload.List(t.Context())
			require.NoError(t, err)
			loaded, err := readKeys(t.Context(), s, units, successors)
			require.NoError(t, err)
			require.Equal(t, c.wantValidators, summarize(loaded).Outputs["validators"])
			for o, k := range loaded {
				require.Equal(t, steptest.Address(f.Validators[o].SecretKeyNumber), keys.Address(k.Consensus))
			}
		})
	}
}
