package sim

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// This file models templates whose pods are ready, and sign only some blocks.

// starved begins the behavior of such a template.
const starved = "signs one block in "

func signsOneIn(blocks int) string { return starved + strconv.Itoa(blocks) }

// votesOneIn returns the distance between the blocks that a template signs; 0 unless it is starved.
func votesOneIn(p *corev1.PodSpec) int64 {
	text, _ := strings.CutPrefix(behavior(p), starved)
	blocks, _ := strconv.ParseInt(text, 10, 64)
	return blocks
}

// starves reports whether a validator's template has cost it a block. That is never the case while the quorum needs its vote.
func (v *validator) starves() bool { return v.container.running() && v.container.node.Omitted > 0 }

// checkNotStarved checks that a successful command leaves no validator that it has restarted or bonded with such a template.
func (w *world) checkNotStarved(j *job) {
	for _, v := range slices.Concat(j.restarted, j.bonded) {
		if w.mustSign(v) && v.starves() {
			w.violate(Proven, "%s exits 0, but %s %s", j.name, v.name, behavior(&v.container.pod.Spec))
		}
	}
}
