//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// clusterName is that of the embedded cluster that the suite runs on.
func clusterName() string { return cmp.Or(os.Getenv("ROLLCALL_CLUSTER"), "rollcall-e2e") }

var ownControlGroup = regexp.MustCompile(`/rollcall-` + regexp.QuoteMeta(clusterName()) + `-[0-9a-f]+/`)

// ownProcesses yields those in the cluster's containers, which are ordinary processes of this
// machine. Another cluster on it has pods of the same names, and is never touched.
func ownProcesses() iter.Seq[int] {
	return func(yield func(int) bool) {
		all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is sound
		for _, dir := range all {
			pid, _ := strconv.Atoi(filepath.Base(dir)) // digits only, by the pattern
			if ownControlGroup.MatchString(procFile(pid, "cgroup")) && !yield(pid) {
				return
			}
		}
	}
}

// procFile is what the kernel tells of a process; nothing of one that has ended.
func procFile(pid int, name string) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return string(raw)
}

// variable returns a value from the file environ of a process.
func variable(environ, name string) string {
	_, rest, _ := strings.Cut("\x00"+environ, "\x00"+name+"=")
	value, _, _ := strings.Cut(rest, "\x00")
	return value
}

// programOf is the name that a process was started by, without its folder.
func programOf(pid int) string {
	path, _, _ := strings.Cut(procFile(pid, "cmdline"), "\x00")
	return filepath.Base(path)
}

// nodesOf finds the processes of a validator's container.
func nodesOf(pod string) (pids []int) {
	for pid := range ownProcesses() {
		if variable(procFile(pid, "environ"), "POD_NAME") == pod {
			pids = append(pids, pid)
		}
	}
	return pids
}

// process finds a step's process and the pod it is in; pid is 0 when there is none.
func process(w workflow, step string) (pid int, pod string) {
	for pid, env := range processes(w, step) {
		return pid, variable(env, "ROLLCALL_POD")
	}
	return 0, ""
}

// processes yields a run's processes on this machine with their environments: the
// embedded cluster's containers are ordinary processes of their host. Without a step
// it yields those of every step.
func processes(w workflow, step string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		procs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is sound
		for _, dir := range procs {
			pid, _ := strconv.Atoi(filepath.Base(dir)) // digits only, by the pattern
			if step != "" && programOf(pid) != step {
				continue
			}
			if env := procFile(pid, "environ"); variable(env, "ROLLCALL_RUN_UID") == w.uid && !yield(pid, env) {
				return
			}
		}
	}
}

func (d *demo) podOf(t *testing.T, w workflow) string {
	t.Helper()
	pods := d.pods(t, "workflows.argoproj.io/workflow="+w.name)
	require.NotEmpty(t, pods)
	return pods[len(pods)-1].Name
}

// codeKilled is the exit code of a container that SIGKILL has ended.
const codeKilled = 128 + int32(syscall.SIGKILL)

// seekEvery is the interval of the search for a process. The shortest step takes 100 ms.
const seekEvery = 10 * time.Millisecond
