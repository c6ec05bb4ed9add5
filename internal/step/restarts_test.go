package step

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestRestartsOfWorkloadsThatOthersManageAreRefused(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"selected", "keyless", "usual"}, Nodes: []v1alpha1.NodeSpec{
		{Name: "selected", Selector: "app=selected"}, {Name: "keyless", PublicKey: strings.Repeat("A", 43) + "="},
	}}
	all := roster.Ordinals{0, 1, 2}
	for name, c := range map[string]struct {
		run     Common
		wanted  roster.Ordinals
		refused bool
	}{
		"a roll of a selected pod":              {Common{Operation: operation.Roll, Names: Names{"selected"}}, all, true},
		"a roll of only selected pods":          {Common{Operation: operation.Roll}, roster.Ordinals{0}, true},
		"a roll of a StatefulSet beside them":   {Common{Operation: operation.Roll, Names: Names{"keyless"}}, all, false},
		"a roll whose plan selects the pods":    {Common{Operation: operation.Roll}, all, false},
		"an upgrade, which needs every pod":     {Common{Operation: operation.Upgrade}, all, true},
		"a rotation of a key outside a Secret":  {Common{Operation: operation.Rotate, Names: Names{"keyless"}}, all, true},
		"a handover of a key in a Secret":       {Common{Operation: operation.Handover, Names: Names{"usual"}}, all, false},
		"a run that finishes accepted restarts": {Common{Operation: operation.Upgrade, Resume: true}, all, false},
		"a replacement, which restarts nothing": {Common{Operation: operation.Replace, Names: Names{"selected"}}, all, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &Session{Common: c.run, DesiredValidators: c.wanted}
			s.Layout = roster.LayoutOf(n)
			err := s.checkRestartsAllowed()
			require.Equal(t, c.refused, fault.HasCode(err, fault.Refused), "%v", err)
		})
	}
}
