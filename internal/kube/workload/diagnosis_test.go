package workload_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestACrashIsReportedWithTheLineThatNamesItsCause(t *testing.T) {
	t.Parallel()
	start := strings.Repeat("\x1b[90m4:12AM\x1b[0m \x1b[32mINF\x1b[0m Starting localClient service module=abci-client\n", 20)
	const stack = "\n\ngoroutine 1 [running]:\ngithub.com/cosmos/cosmos-sdk/baseapp.(*BaseApp).Init(0xc000, {0x1})\n\t/src/baseapp.go:12 +0x1\nmain.main()\n\t/src/main.go:9 +0x2\n"
	const usage = "Usage:\n  chaind start [flags]\n\nFlags:\n      --log_level string   (debug|info|error)\n\n"
	for name, c := range map[string]struct{ log, want string }{
		"a binary that is too new": {
			start + "error during handshake: error on replay: BINARY UPDATED BEFORE TRIGGER! UPGRADE \"v2\" - in binary but not executed on chain\n" + usage,
			`BINARY UPDATED BEFORE TRIGGER! UPGRADE "v2" - in binary but not executed on chain`,
		},
		"a binary that is too old":    {start + "4:12AM ERR UPGRADE \"v2\" NEEDED at height: 108: module=x/upgrade\npanic: failed to apply block" + stack, `UPGRADE "v2" NEEDED at height: 108: module=x/upgrade`},
		"a panic":                     {start + "panic: unknown unit \"d\"" + stack, `panic: unknown unit "d"`},
		"an error before usage text":  {start + "Error: failed to start PEX: seed node configuration has error\n" + usage, "Error: failed to start PEX: seed node configuration has error"},
		"an error before a shutdown":  {start + "4:12AM ERR no space left on device\n4:12AM INF Closing application.db\n", "4:12AM ERR no space left on device"},
		"the last of several errors":  {"4:12AM ERR dial failed\n" + start + `{"level":"ERROR","msg":"bad settings"}`, `{"level":"ERROR","msg":"bad settings"}`},
		"a process that was killed":   {start, "4:12AM INF Starting localClient service module=abci-client"},
		"a cause in a log attribute":  {start + `ERR CONSENSUS FAILURE!!! err="UPGRADE \"v2\" NEEDED at height: 108" module=consensus` + stack, `UPGRADE "v2" NEEDED at height: 108`},
		"one line is reported intact": {`error on replay: UPGRADE "v2" NEEDED at height: 108`, `error on replay: UPGRADE "v2" NEEDED at height: 108`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &corev1.Pod{}
			p.Name, p.Status.ContainerStatuses = "v-0", []corev1.ContainerStatus{{
				Name:                 "node",
				State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
				LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: c.log}},
			}}
			require.Equal(t, "pod v-0, container node: CrashLoopBackOff: "+c.want, workload.StartupProblem(p))
		})
	}
}
