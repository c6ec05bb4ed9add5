package node

import (
	"github.com/prometheus/procfs"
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
	children, ticks := map[int][]procfs.Proc{}, map[int]int64{}
	processes, _ := procfs.AllProcs()
	for _, process := range processes {
		if stat, err := process.Stat(); err == nil { // the process may have ended
			children[stat.PPID] = append(children[stat.PPID], process)
			ticks[stat.PID] = int64(stat.UTime+stat.STime) + int64(stat.CUTime+stat.CSTime)
		}
	}
	for queue := children[ancestorPID]; len(queue) > 0; queue = queue[1:] {
		pid := queue[0].PID
		counters, _ := queue[0].IO() // a kernel may lack this file
		disk := int64(counters.ReadBytes + counters.WriteBytes)
		sum.cpuTicks, sum.diskBytes = sum.cpuTicks+ticks[pid], sum.diskBytes+disk
		sum.ioBytes += int64(counters.RChar+counters.WChar) + disk
		queue = append(queue, children[pid]...)
		delete(children, pid) // a reused process ID could form a cycle
	}
	return sum
}
