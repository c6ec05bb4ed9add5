package probe

import (
	"fmt"
	"io"
	"math/bits"
	"os"
	"sync"
)

// Report is the format of a line in the output of a recording run: a mutant's ID, and how often its
// value has differed since the previous line.
const Report = "=== DIFFERS %s %d\n"

// reporter writes between the lines of a verbose test run, which shows the test that a line belongs
// to. The output must be a regular file.
type reporter struct {
	mu     sync.Mutex
	out    *os.File
	offset int64
	counts map[string]uint
}

// Tests replace os.Stdout, so the recorder keeps the file that the process began with.
var recorder = reporter{out: os.Stdout, counts: map[string]uint{}}

// note reports the 1st, 2nd, 4th, ... difference of a mutant since the last foreign output, which may
// have begun another test. A line for each difference would fill the disk.
func (r *reporter) note(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	offset, err := r.out.Seek(0, io.SeekCurrent)
	if err != nil {
		return // a child of the test, which reads this output from a pipe
	}
	if offset != r.offset {
		r.offset = offset
		clear(r.counts)
	}
	r.counts[id]++
	if bits.OnesCount(r.counts[id]) == 1 {
		n, _ := fmt.Fprintf(r.out, Report, id, (r.counts[id]+1)/2) // a lost line can only make a mutant survive
		r.offset += int64(n)
	}
}
