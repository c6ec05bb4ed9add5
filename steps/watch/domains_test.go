package watch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestAnUnknownOutcomeIsNoMetric(t *testing.T) {
	t.Parallel()
	c := &census.Census{
		NodeStates: &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{}}, Power: quorum.Power{Total: 5, Live: 5},
		Commits: []chain.Commit{{Votes: map[string]chain.Vote{}}},
	}
	for o, zone := range []string{"a", "a", "b", "c", ""} {
		address, pod := fmt.Sprint(o), &corev1.Pod{Spec: corev1.PodSpec{NodeName: fmt.Sprint("n", o)}}
		pod.Labels = map[string]string{corev1.LabelTopologyZone: zone}
		c.Commits[0].Votes[address], c.NodeStates.ByOrdinal[o] = chain.VoteForBlock, workload.NodeState{Pod: pod}
		c.Validators = append(c.Validators, census.Validator{Ordinal: o, Identity: chain.Identity{Address: address}, SetEntry: &chain.SetMember{Power: 1}, Pod: pod})
	}
	names := map[*prometheus.Desc]string{domainPower: "power", domainLossHalts: "halts", domainUnknownPower: "unknown", survivalRequirementMet: "met"}
	values := map[string]float64{}
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Safety.Survive = v1alpha1.DomainZone
	(&sample{Census: c, network: n}).collectDomains(func(d *prometheus.Desc, value float64, labels ...string) {
		values[names[d]+" "+strings.Join(labels, " ")] = value
	})
	require.Subset(t, values, map[string]float64{"power zone a": 2, "halts zone a": 1, "halts node n0": 0, "unknown zone": 1, "unknown node": 0, "met zone": 0})
	require.NotContains(t, values, "halts zone b")
	require.NotContains(t, values, "met node")
}
