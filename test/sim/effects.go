package sim

import (
	"regexp"
	"time"

	"github.com/rollcall-dev/rollcall/test/sim/cluster"
	"github.com/rollcall-dev/rollcall/test/sim/single"
)

// This file describes a job's effects, from which the package single enumerates its faults.

// onlyStep matches the patch that records the start of a step.
var onlyStep = regexp.MustCompile(`"status":\{"lastOperation":\{"step":"[^"]*"\}(,"(revision|token)":\d+)*\}`)

// noteWrite records a write that has been served. restarted is the number of the job's restarts before it.
func (p *process) noteWrite(to *member, w cluster.Write, restarted int) {
	e := single.Effect{Kind: single.Workload, Cluster: to.index}
	switch {
	case len(p.job.restarted) > restarted:
		e.Kind, e.Node = single.Restart, p.job.restarted[restarted].index
	case w.Resource == cluster.Locks:
		e.Kind = single.Lock
	case onlyStep.Match(w.Patch):
		e.Kind = single.Progress
	case w.Resource == cluster.Networks:
		e.Kind = single.Status
	}
	p.noteEffect(e)
}

func (p *process) noteTransaction(v *validator) {
	p.noteEffect(single.Effect{Kind: single.Transaction, Node: v.index})
}

func (p *process) noteEffect(e single.Effect) {
	e.At, e.Height = time.Now(), p.w.chain.Height()
	p.job.noted = append(p.job.noted, e)
}
