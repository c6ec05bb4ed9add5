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

// step is one look at a budget at so many minutes, whose patch it applies. It reports whether
// there was one.
func step(t *testing.T, b *policyv1.PodDisruptionBudget, why string, minute int) (changed bool) {
	t.Helper()
	before, err := readClosure(b)
	require.NoError(t, err)
	patch := patchFor(b, before, nextClosure(b, before, why, time.Date(2026, 1, 1, 0, minute, 0, 0, time.UTC)))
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
	none, all := new(intstr.FromInt32(0)), new(intstr.FromString("100%"))
	for name, c := range map[string]struct{ own, closed setting }{
		"a number that may be away":     {setting{MaxUnavailable: number}, setting{MaxUnavailable: none}},
		"a share that may be away":      {setting{MaxUnavailable: percent}, setting{MaxUnavailable: none}},
		"a number that has to stay":     {setting{MinAvailable: number}, setting{MinAvailable: all}},
		"a share that has to stay":      {setting{MinAvailable: percent}, setting{MinAvailable: all}},
		"no setting":                    {setting{}, setting{MaxUnavailable: none}},
		"one that lets nobody go":       {setting{MaxUnavailable: none}, setting{MaxUnavailable: none}},
		"one by which all have to stay": {setting{MinAvailable: all}, setting{MinAvailable: all}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{MinAvailable: c.own.MinAvailable, MaxUnavailable: c.own.MaxUnavailable}}
			require.False(t, step(t, b, "", 0), "nothing to do, nothing written")
			guarded := !c.own.equals(c.closed)
			require.Equal(t, guarded, step(t, b, "a run is at work", 1))
			require.Equal(t, c.closed, settingOf(b))
			require.False(t, step(t, b, "a run is at work", 2), "written once")
			require.Equal(t, guarded, step(t, b, "validator-2 is silent", 3), "another reason")
			h, err := readClosure(b)
			require.NoError(t, err)
			if guarded {
				require.Equal(t, closedRecord{setting: c.own, Reason: "validator-2 is silent", ClosedAt: time.Date(2026, 1, 1, 0, 1, 0, 0, time.UTC)}, *h)
			}
			require.Equal(t, guarded, step(t, b, "", 4))
			require.Equal(t, c.own, settingOf(b))
			require.Empty(t, b.Annotations)
		})
	}
}

func TestWhatTheOwnerSaysMeanwhileCounts(t *testing.T) {
	t.Parallel()
	b := &policyv1.PodDisruptionBudget{Spec: policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(1))}}
	require.True(t, step(t, b, "a run is at work", 1))
	b.Spec.MaxUnavailable = new(intstr.FromInt32(2))
	require.True(t, step(t, b, "a run is at work", 2))
	require.EqualValues(t, 0, b.Spec.MaxUnavailable.IntVal)
	b.Annotations[v1alpha1.DrainGuardAnnotation] = "off"
	require.True(t, step(t, b, "a run is at work", 3))
	require.EqualValues(t, 2, b.Spec.MaxUnavailable.IntVal)
	require.Equal(t, map[string]string{v1alpha1.DrainGuardAnnotation: "off"}, b.Annotations)
	require.False(t, step(t, b, "a run is at work", 4))
}

func TestANoteThatCantBeReadIsTold(t *testing.T) {
	t.Parallel()
	_, err := readClosure(&policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "validator", Annotations: map[string]string{ClosureAnnotation: "1"}}})
	require.True(t, fault.HasCode(err, fault.Config))
	require.ErrorContains(t, err, "set minAvailable or maxUnavailable to the intended value, then remove the annotation")
}
