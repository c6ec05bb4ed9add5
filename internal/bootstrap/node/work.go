package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// The least work within workEvery that counts. An idle Go runtime and a periodic log line stay below it.
const (
	leastTicks = 4 // of 10 ms each
	leastBytes = 64 << 10
)

// work is what processes have done since their start.
type work struct {
	ticks int64 // CPU time
	bytes int64 // read and written
	disk  int64 // bytes read from and written to storage
}

func (w work) exceeds(before work) bool {
	return w.ticks-before.ticks >= leastTicks || w.bytes-before.bytes >= leastBytes
}

// exceedsServing is exceeds for a daemon whose peers and clients cause some work all the time.
func (w work) exceedsServing(before work) bool {
	return w.ticks-before.ticks >= 5*leastTicks || w.disk-before.disk >= leastBytes
}

// workOf sums the work of a process's descendants, because a script or cosmovisor may run the
// daemon. It is zero where /proc is unreadable.
func workOf(ancestor int) (sum work) {
	children, own := map[int][]int{}, map[int]work{}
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
		own[pid] = work{ticks: sumOf(fields[11:15]...)} // utime, stime, cutime and cstime
	}
	for queue := children[ancestor]; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // a kernel may lack this file
		sum.ticks, sum.bytes = sum.ticks+own[pid].ticks, sum.bytes+sumOf(strings.Fields(string(raw))...)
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
