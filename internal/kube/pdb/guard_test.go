package pdb

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// step closes a budget for a reason, or opens it without one, at so many minutes. It reports whether that took a patch.
func step(t *testing.T, b *policyv1.PodDisruptionBudget, why string, minute int) (changed bool) {
	t.Helper()
	state, err := (&Coverage{}).stateOf(b, "")
	require.NoError(t, err)
	var closure *closedRecord
	if why != "" {
		closure = nextClosure(state, cause{Reason: why}, time.Date(2026, 1, 1, 0, minute, 0, 0, time.UTC))
	}
	patch := patchFor(state, closure)
	if patch == nil {
		return false
	}
	raw, err := json.Marshal(b)
	require.NoError(t, err)
	p, err := json.Marshal(patch)
	require.NoError(t, err)
	raw, err = jsonpatch.MergePatch(raw, p)
	require.NoError(t, err)
	*b = policyv1.PodDisruptionBudget{}
	require.NoError(t, json.Unmarshal(raw, b))
	return true
}

func TestABudgetGetsItsOwnSettingBack(t *testing.T) {
	t.Parallel()
	number, percent := new(intstr.FromInt32(1)), new(intstr.FromString("30%"))
	for name, own := range map[string]setting{
		"a number that may be away":     {MaxUnavailable: number},
		"a share that may be away":      {MaxUnavailable: percent},
		"a number that has to stay":     {MinAvailable: number},
		"a share that has to stay":      {MinAvailable: percent},
		"no setting":                    {},
		"one that lets nobody go":       {MaxUnavailable: new(intstr.FromInt32(0))},
		"one by which all have to stay": {MinAvailable: new(intstr.FromString("100%"))},
		"one that lets unready pods go": {MaxUnavailable: number, EvictsUnready: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{MinAvailable: own.MinAvailable, MaxUnavailable: own.MaxUnavailable}}
			if own.EvictsUnready {
				b.Spec.UnhealthyPodEvictionPolicy = new(policyv1.AlwaysAllow)
			}
			require.False(t, step(t, b, "", 0), "nothing to do, nothing written")
			guarded := own.hasLimit()
			require.Equal(t, guarded, step(t, b, "a run is at work", 1))
			require.Zero(t, b.Spec)
			require.False(t, step(t, b, "a run is at work", 2), "written once")
			require.Equal(t, guarded, step(t, b, "validator-2 is silent", 3), "another reason")
			record, _, err := readClosure(b)
			require.NoError(t, err)
			if guarded {
				require.Equal(t, closedRecord{setting: own, Reason: "validator-2 is silent", ClosedAt: time.Date(2026, 1, 1, 0, 1, 0, 0, time.UTC)}, *record)
			}
			require.Equal(t, guarded, step(t, b, "", 4))
			require.Equal(t, own, settingOf(b.Spec))
			require.Empty(t, b.Annotations)
		})
	}
}

func TestWhatTheOwnerSaysMeanwhileCounts(t *testing.T) {
	t.Parallel()
	b := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(1))}}
	require.True(t, step(t, b, "a run is at work", 1))
	require.False(t, IsReopened(b))
	b.Spec.MaxUnavailable = new(intstr.FromInt32(2))
	require.True(t, IsReopened(b))
	require.True(t, step(t, b, "a run is at work", 2))
	require.Zero(t, b.Spec)
	b.Annotations[v1alpha1.DrainGuardAnnotation] = "off"
	require.True(t, step(t, b, "a run is at work", 3))
	require.EqualValues(t, 2, b.Spec.MaxUnavailable.IntVal)
	require.Equal(t, map[string]string{v1alpha1.DrainGuardAnnotation: "off"}, b.Annotations)
	require.False(t, step(t, b, "a run is at work", 4))
}

func TestANoteThatCantBeReadIsTold(t *testing.T) {
	t.Parallel()
	_, _, err := readClosure(&policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "validator", Annotations: map[string]string{recordAnnotation: "1"}}})
	require.True(t, fault.HasCode(err, fault.Config))
	require.ErrorContains(t, err, "set minAvailable or maxUnavailable to the intended value, then remove the annotation")
}
