package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

func TestDoctorGroupsItsFindingsAndPutsProblemsFirst(t *testing.T) {
	t.Parallel()
	r := doctorResult{Checks: []doctor.Check{
		{Name: "CRDs", Result: doctor.OK, Message: "served"},
		{Name: "Argo", Result: doctor.Absent, Message: "not installed"},
		{Name: "pods", Result: doctor.Warning, Message: "the request is 24Mi", Fix: "change the LimitRange"},
		{Name: "pods", Result: doctor.Warning, Message: "the request is 32Mi", Fix: "change the LimitRange"},
		{Name: "strategy", Result: doctor.Failed, Message: "StatefulSet v0 is not paused", Fix: "patch v0"},
		{Name: "strategy", Result: doctor.Failed, Message: "StatefulSet v1 is not paused", Fix: "patch v1"},
	}}
	var out strings.Builder
	require.NoError(t, r.writeText(&out))
	require.Equal(t, `CHECK     RESULT   MESSAGE
strategy  failed   StatefulSet v0 is not paused (likewise v1)
                     fix: patch v0
                     fix: patch v1
pods      warning  the request is 24Mi
pods      warning  the request is 32Mi
                     fix: change the LimitRange
Argo      info     not installed
CRDs      ok       served
`, out.String())
	require.ErrorContains(t, r.err(), "1 of 4 checks failed: strategy; ")
}

func TestAdoptPrintsAHazardOfSeveralNodesOnce(t *testing.T) {
	t.Parallel()
	var hazards []adopt.Hazard
	for _, message := range []string{"a deletes a-data", "bob deletes bob-data", "carol deletes shared-data", "dave deletes dave-data"} {
		hazards = append(hazards, adopt.Hazard{Message: "helm uninstall " + message, Fix: remedy.Text("retain the volume")})
	}
	var out strings.Builder
	writeHazards(&out, remedy.Caller{}, hazards)
	require.Equal(t, `
Hazards:
- helm uninstall a deletes a-data (likewise bob, dave)
  helm uninstall carol deletes shared-data
  fix: retain the volume
`, out.String())
}
