package upgrade

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestTheRemedyForAnUpgradedValidatorWithoutItsKey(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "another key", func(t *testing.T, f *steptest.Fake) {
		for o := range f.Validators {
			network.SetTransition(f.Network, o, &v1alpha1.Transition{Kind: v1alpha1.TransitionUpgrade})
		}
		f.Validators[1].SecretKeyNumber = steptest.SpareKey
		d := &upgradeRun{session: f.Session(t)}
		require.Empty(t, d.missingKeyAdvice(t.Context(), roster.Ordinals{0}).String())
		require.Contains(t, d.missingKeyAdvice(t.Context(), roster.Ordinals{0, 1}).String(), "restore the staked key in the Secret of validator-1")
	})
	steptest.Run(t, "the private key of a remote signer", func(t *testing.T, f *steptest.Fake) {
		f.Network.Status.Roster[1].RemoteSigner = true
		d := &upgradeRun{session: f.Session(t)}
		require.Contains(t, d.missingKeyAdvice(t.Context(), roster.Ordinals{0, 1}).String(),
			"replace the private key with its public key in the Secret of validator-1")
	})
}

func TestAnUpgradeOnlyWarnsOfANodeThatWouldKeepItsPod(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "another key", func(t *testing.T, f *steptest.Fake) {
		f.Validators[1].SecretKeyNumber, f.Network.Status.Roster[1].State = steptest.SpareKey, v1alpha1.BondState(chain.Tombstoned)
		s := f.Session(t)
		u, err := s.Workload.List(t.Context())
		require.NoError(t, err)
		require.NoError(t, preflight(t.Context(), s, u, haltrestart.RestartsToCheck(s, u, s.DesiredValidators, "", nil)))
		warnings := refusedStartWarnings(t.Context(), s, s.DesiredValidators, &plan.Upgrade{})
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0].String(), "validator-1 would not be upgraded")
	})
}

func TestAnUpgradeIsRefusedIfAProbeWouldKillItsMigration(t *testing.T) {
	t.Parallel()
	for probes, refused := range map[string]bool{
		`"livenessProbe":{}`: true,
		`"livenessProbe":{},"startupProbe":{"failureThreshold":30}`:  true,
		`"livenessProbe":{},"startupProbe":{"failureThreshold":360}`: false,
	} {
		steptest.Run(t, probes, func(t *testing.T, f *steptest.Fake) {
			revision := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: steptest.Revision, Namespace: f.Network.Namespace}}
			revision.Data.Raw = fmt.Appendf(nil, `{"spec":{"template":{"spec":{"volumes":[{"name":"data","hostPath":{"path":"/srv"}}],"containers":[
				{"name":"node","args":["start","--home","/data"],"volumeMounts":[{"name":"data","mountPath":"/data"}],%s}]}}}}`, probes)
			require.NoError(t, f.Kube.Tracker().Add(revision))
			_, err := CheckFeasible(t.Context(), f.Session(t), &plan.Upgrade{Upgrade: chain.Upgrade{Name: "v2", Height: 2000}, RequestedImage: "chain:v2"})
			if refused {
				require.ErrorContains(t, err, "set a startupProbe")
			} else {
				require.NoError(t, err)
			}
		})
	}
}
