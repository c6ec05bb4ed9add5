package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/runs"
)

func TestALogIsToldInPlainWords(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ log, want string }{
		"a message":                  {`{"msg":"lock released","level":"INFO","step":"release-lock"}`, "  release-lock     lock released\n"},
		"what it waits for":          {`{"msg":"waiting","for":"a block","level":"INFO","step":"stake"}`, "  stake            waiting (a block)\n"},
		"no step: the container's":   {`{"msg":"hello"}`, "  main             hello\n"},
		"a table passes as it is":    {"BATCH  VALIDATORS\n1      5", "BATCH  VALIDATORS\n1      5\n"},
		"Argo's own words are noise": {`time="2026-12-01T10:00:00Z" level=info msg="capturing logs"`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			retell(strings.NewReader(c.log), "main", &out)
			require.Equal(t, c.want, out.String())
		})
	}
}

func TestTheCommandEndsWithTheStepsCode(t *testing.T) {
	t.Parallel()
	require.Equal(t, fault.Refused, codeOf(runs.Outcome{Code: fault.Refused}))
	require.Equal(t, fault.Unexpected, codeOf(runs.Outcome{Message: "Stopped with strategy 'Terminate'"}), "no step reported a code")
}

func TestATrialOnTheFallbackNodeIsAWarning(t *testing.T) {
	t.Parallel()
	pod := corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{
			Preference: corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Values: []string{"a"}}}},
		}},
	}}}
	for node, warns := range map[string]bool{"a": false, "b": true} {
		var out bytes.Buffer
		pod.NodeName = node
		reportTrial(&out, "chain:v2", pod)
		require.Contains(t, out.String(), "chain:v2 runs on machine "+node)
		require.Equal(t, warns, strings.Contains(out.String(), "node a did not accept the trial pod"), out.String())
	}
}
