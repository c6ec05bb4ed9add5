package reconciler

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	clienttesting "k8s.io/client-go/testing"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/verdict"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// observeKeys takes a census and records it, as a reconciliation does. It returns why drains are blocked.
func observeKeys(t *testing.T, s *step.Session, o Options) (blocked string) {
	t.Helper()
	c, err := s.TakeCensus(t.Context(), census.Options{})
	require.NoError(t, err)
	s.RefreshKeyMismatches(t.Context(), c, o.secretsToRead(s.Network, c.NodeStates))
	require.NoError(t, recordDrift(t.Context(), s, c, drift.Find(s.Network, c, drift.Options{}), 0))
	if len(c.KeyFindings(s.Network)) > 0 {
		require.NotEqual(t, verdict.Healthy, network.EvaluateHealth(s.Network, c, verdict.Options{}).State)
	}
	return evictionRefusal(t, s, c.NodeStates, slices.DeleteFunc(slices.Clone(c.Validators), func(v census.Validator) bool { return v.KeyMismatch == "" })...)
}

func stalledBy(s *step.Session) string {
	c := meta.FindStatusCondition(s.Network.Status.Conditions, v1alpha1.ConditionStalled)
	if c == nil || c.Status != metav1.ConditionTrue {
		return ""
	}
	return c.Reason + ": " + c.Message
}

func secretReads(f *steptest.Fake) (count int) {
	for _, a := range f.Kube.Actions() {
		if a.GetResource().Resource == "secrets" {
			count++
		}
	}
	return count
}

func TestWhichSecretStallsTheNetwork(t *testing.T) {
	t.Parallel()
	otherKey := func(f *steptest.Fake) { f.Validators[2].SecretKeyNumber = steptest.SpareKey }
	publicOnly := func(f *steptest.Fake) { f.Validators[2].HasRemoteSigner = true }
	for name, c := range map[string]struct {
		change func(*steptest.Fake)
		want   string
	}{
		"the staked key":  {func(*steptest.Fake) {}, "^$"},
		"another key":     {otherKey, "^KeyMismatch: validator-2: its Secret holds consensus key " + steptest.Address(steptest.SpareKey) + ".*rotate validator-2$"},
		"the public half": {publicOnly, "^KeyMismatch: validator-2: its Secret holds only the public key.*handover validator-2$"},
		"no valid key":    {func(f *steptest.Fake) { f.Network.Spec.Keys.ConsensusEntry = "absent" }, "no valid consensus key.*restore the staked key in the Secret$"},
		"a halted chain": {func(f *steptest.Fake) {
			otherKey(f)
			f.LastBlock = steptest.LongPastHeight
		}, "^KeyMismatch: .*restore the staked key in the Secret$"},
		"a remote signer": {func(f *steptest.Fake) {
			publicOnly(f)
			network.RosterEntryOf(f.Network, 2).RemoteSigner = true
		}, "^$"},
		"no run has recorded the signers": {func(f *steptest.Fake) {
			publicOnly(f)
			f.Network.Status.History[0].Type = operation.Roll
		}, "^$"},
		"a pending rotation": {func(f *steptest.Fake) {
			otherKey(f)
			network.RosterEntryOf(f.Network, 2).Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRotate}
		}, "^$"},
		"no stake": {func(f *steptest.Fake) {
			otherKey(f)
			f.Validators[2].Status = chain.Unstaked
		}, "^$"},
		"no permission": {func(f *steptest.Fake) {
			otherKey(f)
			f.Kube.PrependReactor("get", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "keys", errors.New("denied by the fake"))
			})
		}, "^$"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Network.Status.History = []v1alpha1.Operation{{Type: operation.Unjail, Step: "save-state"}}
			c.change(f)
			s := f.Session(t)
			observeKeys(t, s, Options{})
			require.Regexp(t, c.want, stalledBy(s))
		})
	}
}

func TestAWatcherReadsOnlyTheSecretsThatNeedIt(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "a recorded mismatch", func(t *testing.T, f *steptest.Fake) {
		f.Validators[2].SecretKeyNumber = steptest.SpareKey
		s, watcher := f.Session(t), Options{IsWatcher: true}
		require.Empty(t, observeKeys(t, s, watcher))
		require.Zero(t, secretReads(f), "a healthy network")

		require.Contains(t, observeKeys(t, s, Options{}), "the Secret of validator-2 holds", "the CronJob")
		f.Kube.ClearActions()
		require.Contains(t, observeKeys(t, s, watcher), "the Secret of validator-2 holds")
		require.False(t, slices.ContainsFunc(f.Kube.Actions(), func(a clienttesting.Action) bool {
			get, isGet := a.(clienttesting.GetAction)
			return isGet && a.GetResource().Resource == "secrets" && get.GetName() != s.Layout.SecretName(2)
		}))

		f.Validators[2].SecretKeyNumber = 2
		_, err := f.Kube.CoreV1().Secrets("test").Update(t.Context(), f.Validators[2].Secret(named(s.Layout.SecretName(2))), metav1.UpdateOptions{})
		require.NoError(t, err)
		require.Empty(t, observeKeys(t, s, watcher))
		require.Empty(t, stalledBy(s))
		require.Empty(t, network.RosterEntryOf(s.Network, 2).KeyMismatch)
	})
	steptest.Run(t, "no census", func(t *testing.T, f *steptest.Fake) {
		f.Validators[2].SecretKeyNumber, f.Validators[2].Pod = steptest.SpareKey, nil
		s := f.Session(t)
		units, err := s.Workload.List(t.Context())
		require.NoError(t, err)
		require.NoError(t, recordUnreachable(t.Context(), s, census.ErrNoConsensusData, readSecretKeys(t.Context(), s, Options{IsWatcher: true}, units)))
		require.Contains(t, stalledBy(s), "KeyMismatch: validator-2")
		require.Equal(t, 1, secretReads(f))
	})
}

func TestAWatcherReadsFewSecretsOfALargeHaltedNetwork(t *testing.T) {
	t.Parallel()
	f := steptest.New(steptest.SpareKey)
	for i := range f.Network.Status.Roster {
		f.Network.Status.Roster[i].Signing = false
	}
	network.RosterEntryOf(f.Network, 90).KeyMismatch = census.SecretUnusable
	selected := Options{IsWatcher: true}.secretsToRead(f.Network, &workload.NodeStates{})
	require.Len(t, selected, maxWatchedSecrets)
	require.Contains(t, selected, 90)
}
