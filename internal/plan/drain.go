package plan

import (
	"fmt"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/workload"
)

// Available reports whether the chain can rely on a validator while another one restarts: it is a
// member, it signs, and its pod is ready and not terminating. Commits alone show a lost pod only
// two or three blocks later. On a halted chain no validator is available.
func Available(c *census.Census, v census.Validator) bool {
	return c.Health(v).State == census.Healthy
}

// RefuseDrain says why a node drain may take none of the validators whose pods are covered;
// empty when it may take one. The words stay the same as long as the reason does, since each
// change of them is written down. The pods are those of now, which may be newer than the census.
func RefuseDrain(n *v1alpha1.ValidatorNetwork, c *census.Census, now *workload.Units, covered labels.Selector) string {
	blocks := min(int(n.Spec.Safety.SignedBlocks), census.Window)
	some, spare := false, false
	for _, v := range c.Validators {
		if v.Member == nil {
			continue
		}
		pod := now.Each[v.Ordinal].Pod
		if !workload.Ready(pod) || !c.Proven(v.Identity.Address, workload.Started(pod), blocks) {
			return fmt.Sprintf("%s hasn't signed %s since its pod started", c.Title(v.Ordinal), Count(blocks, "block"))
		}
		if covered.Matches(labels.Set(pod.Labels)) {
			some, spare = true, spare || c.Power.MayStop(v.Power())
		}
	}
	if some && !spare {
		return "the chain would stop without any of them"
	}
	return ""
}
