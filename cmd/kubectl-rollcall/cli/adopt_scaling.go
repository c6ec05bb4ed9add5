package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/adopt"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// writeScaling prints whether the adopted network can gain and lose a validator, and what it lacks.
func writeScaling(w io.Writer, caller remedy.Caller, proposal *adopt.Proposal) {
	if adapters.IsStakeless(proposal.Network.Spec.Chain) {
		fmt.Fprintln(w, "\nScaling: no, because Rollcall cannot stake on this chain.")
		return
	}
	count := int(network.TargetCount(proposal.Network, network.CountInputs{}))
	fmt.Fprintln(w)
	for _, to := range []int{count + 1, count - 1} {
		if to < 1 {
			continue
		}
		obstacle, fix := scalingObstacle(proposal, count, to)
		if obstacle == "" {
			fmt.Fprintf(w, "Scaling to %d: yes. Check the funds and the quorum with: %s\n", to, caller.Render(remedy.New("%s --dry-run", remedy.Scale(to))))
			continue
		}
		fmt.Fprintf(w, "Scaling to %d: no, because %s\n    fix: %s\n", to, obstacle, caller.Render(fix))
	}
}

// scalingObstacle returns the first thing that a change of the count by one lacks; empty if nothing is lacking.
func scalingObstacle(proposal *adopt.Proposal, count, to int) (obstacle string, fix remedy.Advice) {
	spec, layout := proposal.Network.Spec, roster.LayoutOf(proposal.Network)
	if to < int(spec.Safety.MinValidators) {
		return fmt.Sprintf("spec.safety.minValidators is %d", spec.Safety.MinValidators), remedy.Text("add validators first, or lower that field")
	}
	name := "NAME"
	larger, err := layout.ValidatorsForCount(max(count, to))
	smaller, _ := layout.ValidatorsForCount(min(count, to))
	if changed := larger.Without(smaller); err == nil && len(changed) == 1 {
		name = layout.Name(changed[0])
	}
	i := slices.IndexFunc(proposal.Nodes, func(n adopt.Node) bool { return n.Name == name && n.Role != adopt.Ignored })
	switch {
	case i < 0 && to > count:
		return "no further validator has keys and funds", remedy.New(
			"store the key of an account that pays with --operator-key VALIDATOR=FILE, and after the adoption run: %s", remedy.AddCandidate(name))
	case i < 0:
		return name + " has no running node", remedy.New("start it, and %s", remedy.RunCommandAgain)
	case proposal.Nodes[i].Account == "" && !spec.Keys.Offline:
		return "Rollcall has no operator key of " + name, remedy.New("add --operator-key %s=FILE", name)
	}
	return "", remedy.Advice{}
}
