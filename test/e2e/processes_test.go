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
)

// clusterName is that of the embedded cluster that the suite runs on.
func clusterName() string { return cmp.Or(os.Getenv("ROLLCALL_CLUSTER"), "rollcall") }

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

// programOf is the name that a process was started by, without its folder.
func programOf(pid int) string {
	path, _, _ := strings.Cut(procFile(pid, "cmdline"), "\x00")
	return filepath.Base(path)
}

// nodesOf finds the processes of a validator's container.
func nodesOf(pod string) (pids []int) {
	for pid := range ownProcesses() {
		if strings.Contains("\x00"+procFile(pid, "environ"), "\x00POD_NAME="+pod+"\x00") {
			pids = append(pids, pid)
		}
	}
	return pids
}
