package plan_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/workload"
)

// midnight is when the first of the last commits was made; there is one each second.
var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// ready gives each validator a ready pod with its ordinal as a label.
func (f facts) ready() facts {
	for i := range f.Commits {
		f.Commits[i].Time = midnight.Add(time.Duration(i) * time.Second)
	}
	for i := range f.Validators {
		v := &f.Validators[i]
		v.Pod = &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"validator": fmt.Sprint(v.Ordinal)}}}
		v.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		f.Units.Each[v.Ordinal] = workload.Unit{Pod: v.Pod.DeepCopy()} // what happens to it, the census doesn't know
	}
	return f
}

// restarted lets a validator's process have begun so many blocks ago.
func (f facts) restarted(o, blocks int) facts {
	began := midnight.Add(time.Duration(len(f.Commits)-blocks)*time.Second - time.Millisecond)
	f.Units.Each[o].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(began)}}},
	}
	return f
}

func (f facts) ending(o int) facts {
	f.Units.Each[o].Pod.DeletionTimestamp = &metav1.Time{}
	return f
}

func TestWhoMayBeDrained(t *testing.T) {
	t.Parallel()
	const stops = "the chain would stop without any of them"
	for name, c := range map[string]struct {
		facts  facts
		covers string // ordinal; all when empty
		want   string
	}{
		"one of four":                                   {facts: running(4).ready()},
		"none of three":                                 {facts: running(3).ready(), want: stops},
		"nobody while another one is silent":            {facts: running(7).ready().silent(2), want: "validator 2 hasn't signed 5 blocks since its pod started"},
		"nobody while another one goes":                 {facts: running(7).ready().ending(6), want: "validator 6 hasn't signed 5 blocks since its pod started"},
		"nobody until the last one has signed enough":   {facts: running(7).ready().restarted(1, 4), want: "validator 1 hasn't signed 5 blocks since its pod started"},
		"the next one when the last one signs again":    {facts: running(7).ready().restarted(1, 5)},
		"one that isn't in the set can go without harm": {facts: running(4).add(4, chain.Unstaked).ready().ending(4)},
		"a weak one beside a strong one":                {facts: running(4).add(4, chain.Bonded).in(4, 200).ready()},
		"the strong one has a budget of its own":        {facts: running(4).add(4, chain.Bonded).in(4, 200).ready(), covers: "4", want: stops},
		"a budget without validators of the set":        {facts: running(3).add(3, chain.Unstaked).ready(), covers: "3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			covered := labels.Everything()
			if c.covers != "" {
				covered = labels.SelectorFromSet(labels.Set{"validator": c.covers})
			}
			n := network()
			n.Spec.Safety.SignedBlocks = 5
			require.Equal(t, c.want, plan.RefuseDrain(n, c.facts.Census, c.facts.Units, covered))
		})
	}
}
