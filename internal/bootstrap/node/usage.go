package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A process counts as busy if it uses at least this much CPU time or I/O within workEvery. An idle Go runtime and a
// periodic log line stay below these thresholds.
const (
	minBusyTicks = 4 // of 10 ms each
	minBusyBytes = 64 << 10
)

// resourceUsage is the CPU time and I/O that processes have used since they started.
type resourceUsage struct {
	ticks int64 // CPU time
	bytes int64 // read and written
	disk  int64 // bytes read from and written to storage
}

func (w resourceUsage) exceeds(before resourceUsage) bool {
	return w.ticks-before.ticks >= minBusyTicks || w.bytes-before.bytes >= minBusyBytes
}

// exceedsServing is like exceeds, for a chain binary that already serves peers and clients. Their requests use some
// CPU and network I/O all the time, so it needs more CPU time, and counts only disk I/O.
func (w resourceUsage) exceedsServing(before resourceUsage) bool {
	return w.ticks-before.ticks >= 5*minBusyTicks || w.disk-before.disk >= minBusyBytes
}

// usageOf sums the usage of a process's descendants, because a script or cosmovisor may run the chain binary. It is
// zero if /proc is unreadable.
func usageOf(ancestor int) (sum resourceUsage) {
	children, own := map[int][]int{}, map[int]resourceUsage{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		raw, _ := os.ReadFile(file) // the process may have ended
		// The fields of proc_pid_stat(5) that follow the name, which may contain spaces.
		fields := strings.Fields(string(raw[strings.LastIndexByte(string(raw), ')')+1:]))
		if len(fields) < 15 {
			continue
		}
		pid, parent := int(sumOf(filepath.Base(filepath.Dir(file)))), int(sumOf(fields[1]))
		children[parent] = append(children[parent], pid)
		own[pid] = resourceUsage{ticks: sumOf(fields[11:15]...)} // utime, stime, cutime and cstime
	}
	for queue := children[ancestor]; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // a kernel may lack this file
		sum.ticks += own[pid].ticks
		sum.bytes += sumOf(strings.Fields(string(raw))...)
		for line := range strings.Lines(string(raw)) {
			if strings.HasPrefix(line, "read_bytes") || strings.HasPrefix(line, "write_bytes") {
				sum.disk += sumOf(strings.Fields(line)...)
			}
		}
		queue = append(queue, children[pid]...)
		delete(children, pid) // a reused process ID could form a cycle
	}
	return sum
}

// sumOf adds the words that are numbers.
func sumOf(words ...string) (sum int64) {
	for _, word := range words {
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			sum += n
		}
	}
	return sum
}
