//go:build integration

package cli

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// hasty is the screen of somebody who types Ctrl-C at the first line.
type hasty struct {
	strings.Builder
	leave context.CancelFunc
}

func (h *hasty) Write(p []byte) (int, error) {
	h.leave()
	return h.Builder.Write(p)
}

// Without Argo a command makes a Job. No kubelet runs it here: what it would get is the test.
func TestWhatACommandSubmits(t *testing.T) {
	s := kubetest.NewSite(t)
	for _, o := range kubetest.ReadManifest(t, "../../../manifests/base/jobs.yaml") {
		s.Create(t, o)
	}
	s.CreateStatefulSet(t, "validator", 5, map[string]string{"app": "validator"})
	s.CreateNetwork(t, "demo", map[string]any{
		"validators": int64(5), "stake": map[string]any{"amount": "100upokt"},
		// Its nodes are asked inside of the cluster, so a plan takes a run, too.
		"chain": map[string]any{"adapter": "pocket", "chainID": "test-1", "rpc": "http://127.0.0.1:1/{ordinal}"},
	})
	for line, want := range map[string]string{
		"scale 6 --trouble-after=1m --lock-wait=0s":   "OPERATION=scale VALIDATORS=6 TROUBLE_AFTER=1m0s LOCK_WAIT=0s",
		"scale 4 --reason=$(ROLLCALL_POD)":            "OPERATION=scale VALIDATORS=4 REASON=$$(ROLLCALL_POD)",
		"scale 6 --dry-run":                           "OPERATION=scale VALIDATORS=6 DRY_RUN=true",
		"roll --no-rollback":                          "OPERATION=roll NO_ROLLBACK=true",
		"plan 6":                                      "OPERATION=scale VALIDATORS=6 DRY_RUN=true",
		"remove validator-1 --yes":                    "OPERATION=remove NAMES=validator-1",
		"remove validator-1 --trouble-after=2m --yes": "OPERATION=remove TROUBLE_AFTER=2m0s",
		"roll --trouble-after=2m":                     "OPERATION=roll TROUBLE_AFTER=2m0s",
		"replace validator-1 validator-3 --yes":       "OPERATION=replace NAMES=validator-1,validator-3",
		"roll --ready-timeout=1m":                     "OPERATION=roll NAMES= AT_ONCE=1 READY_TIMEOUT=1m0s",
		"roll --at-once=2 --dry-run":                  "OPERATION=roll AT_ONCE=2 DRY_RUN=true",
		"upgrade chain:v2":                            "OPERATION=upgrade IMAGE=chain:v2 READY_TIMEOUT=1h",
		"upgrade --height=70 --dry-run":               "OPERATION=upgrade IMAGE= HEIGHT=70 DRY_RUN=true",
		"handover validator-2 --old-is-stopped":       "OPERATION=handover NAMES=validator-2 OLD_IS_STOPPED=true",
		"handover validator-0 --in --floor=9":         "OPERATION=handover SIDE=in FLOOR=9 OLD_IS_STOPPED=false",
		"handover validator-2 --out --dry-run":        "OPERATION=handover SIDE=out DRY_RUN=true",
		"rotate validator-2":                          "OPERATION=rotate NAMES=validator-2",
	} {
		t.Run(line, func(t *testing.T) {
			ctx, leave := context.WithCancel(t.Context())
			out, root := &hasty{leave: leave}, Command()
			root.SetOut(out)
			root.SetArgs(append(strings.Fields(line), "--kubeconfig", s.Kubeconfig(), "-n", s.NS))
			require.ErrorContains(t, root.ExecuteContext(ctx), "stopped following job")

			name, _, _ := strings.Cut(strings.TrimPrefix(out.String(), "job "), ":")
			job, err := s.Admin().BatchV1().Jobs(s.NS).Get(t.Context(), name, metav1.GetOptions{})
			require.NoError(t, err)
			var got []string
			for _, v := range job.Spec.Template.Spec.Containers[0].Env {
				got = append(got, strings.TrimPrefix(v.Name, "ROLLCALL_")+"="+v.Value)
			}
			require.Subset(t, got, strings.Fields(want+" NETWORK=demo"))
			require.Equal(t, strings.Contains(want, "DRY_RUN"), strings.Contains(strings.Join(got, " "), "DRY_RUN"), got)
		})
	}
}
