package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// This file reads from /proc how much CPU time and I/O the chain binary has used. That shows whether a binary that logs
// nothing is working or hangs.

// A process counts as busy if it uses at least this much CPU time or I/O within usageSampleInterval. An idle Go runtime and a
// periodic log line stay below these thresholds.
const (
	minBusyTicks = 4 // a clock tick is 10 ms of CPU time
	minBusyBytes = 64 << 10
)

// resourceUsage is the CPU time and I/O that processes have used since they started.
type resourceUsage struct {
	cpuTicks  int64 // CPU time, in clock ticks
	ioBytes   int64 // bytes read and written, including network traffic
	diskBytes int64 // bytes read from and written to storage
}

// isBusySince reports whether the usage has grown enough since an earlier measurement to count as busy.
func (u resourceUsage) isBusySince(earlier resourceUsage) bool {
	return u.cpuTicks-earlier.cpuTicks >= minBusyTicks || u.ioBytes-earlier.ioBytes >= minBusyBytes
}

// isBusyWhileServingSince is like isBusySince, for a chain binary that already serves peers and clients. Their requests use some CPU
// and network I/O all the time. The CPU threshold is therefore higher, and only disk I/O counts.
func (u resourceUsage) isBusyWhileServingSince(earlier resourceUsage) bool {
	return u.cpuTicks-earlier.cpuTicks >= 5*minBusyTicks || u.diskBytes-earlier.diskBytes >= minBusyBytes
}

// descendantsUsage sums the usage of all descendants of a process. The direct child is not enough, because a script or
// cosmovisor may run the chain binary. It is zero if /proc is unreadable.
func descendantsUsage(ancestorPID int) (sum resourceUsage) {
	children, usageByPID := map[int][]int{}, map[int]resourceUsage{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		raw, _ := os.ReadFile(file) // the process may have ended
		// Split the fields of proc_pid_stat(5) that follow the command name. The name is skipped because it may contain
		// spaces.
		fields := strings.Fields(string(raw[strings.LastIndexByte(string(raw), ')')+1:]))
		if len(fields) < 15 {
			continue
		}
		pid := int(sumNumbers(filepath.Base(filepath.Dir(file))))
		parent := int(sumNumbers(fields[1]))
		children[parent] = append(children[parent], pid)
		usageByPID[pid] = resourceUsage{cpuTicks: sumNumbers(fields[11:15]...)} // utime, stime, cutime and cstime
	}
	for queue := children[ancestorPID]; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // a kernel may lack this file
		sum.cpuTicks += usageByPID[pid].cpuTicks
		sum.ioBytes += sumNumbers(strings.Fields(string(raw))...)
		for line := range strings.Lines(string(raw)) {
			if strings.HasPrefix(line, "read_bytes") || strings.HasPrefix(line, "write_bytes") {
				sum.diskBytes += sumNumbers(strings.Fields(line)...)
			}
		}
		queue = append(queue, children[pid]...)
		delete(children, pid) // a reused process ID could form a cycle
	}
	return sum
}

// sumNumbers returns the sum of those words that are integers, and ignores the other words. For a single word it is the
// parsed value.
func sumNumbers(words ...string) (sum int64) {
	for _, word := range words {
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			sum += n
		}
	}
	return sum
}
