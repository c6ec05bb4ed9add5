package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestAdoptReportsWhatScalingLacks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		minimum int32
		nodes   []adopt.Node
		want    string
	}{
		"no candidate": {2, nil, `to 3: no, because no further validator has keys.*\n.*add-candidate val-2 .*\n.*to 1: no, because spec.safety.minValidators is 2`},
		"no operator keys": {1, []adopt.Node{{Name: "val-1"}, {Name: "val-2", Role: adopt.Spare}},
			`to 3: no, .*\n.*--operator-key val-2=FILE\n.*to 1: no, .*\n.*--operator-key val-1=FILE`},
		"all keys": {1, []adopt.Node{{Name: "val-1", Account: "a"}, {Name: "val-2", Role: adopt.Spare, Account: "b"}},
			`to 3: yes.* scale 3 --dry-run\n.*to 1: yes`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Validators, n.Spec.Safety.MinValidators, n.Spec.Workload.StatefulSet = 2, c.minimum, "val"
			var out strings.Builder
			writeScaling(&out, remedy.Caller{}, &adopt.Proposal{Network: n, Nodes: c.nodes})
			require.Regexp(t, c.want, out.String())
		})
	}
}
