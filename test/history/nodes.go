package history

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Faults of Kubernetes nodes, besides LoseNode.
const (
	LoseRun Kind = "cut off the Kubernetes node of the run that holds the lock for N s"
	Cordon  Kind = "cordon the Kubernetes node of NAME for N s"
)

// IsNodeFault reports whether the kind is a fault that only the family "nodes" has.
func (k Kind) IsNodeFault() bool { return k == LoseRun || k == Cordon }

func init() { Families["nodes"] = Nodes }

// Nodes returns a random history in which Kubernetes nodes are lost or cordoned before or during a command.
func Nodes(seed uint64) History {
	r := rand.New(rand.NewPCG(seed, 43))
	oneIn := dice{r}.oneIn
	other := Generate(r.Uint64())
	h := History{Seed: seed, Setup: other.Setup}
	h.Setup.NodeStatus, h.Setup.NodeReader, h.Setup.Watcher = true, oneIn(2), !oneIn(5)
	focus := other.Actions[0].Validator

	command := Action{Kind: pick(r, slices.Concat(commands, []Kind{Roll, RollOne, RollTemplate, RollTemplate, Upgrade})), Validator: focus, N: pick(r, []int{4, 6})}
	fault := Action{Kind: pick(r, []Kind{LoseRun, LoseRun, Cordon, LoseNode}), Validator: focus, N: pick(r, []int{20, 70, 150, 420})}
	if fault.Kind == LoseRun || oneIn(2) {
		fault.During = 2 + r.IntN(14)
		h.Actions = []Action{command, fault}
	} else {
		command.Delay = time.Duration(r.IntN(50)) * time.Second
		h.Actions = []Action{fault, command}
	}
	if fault.Kind == LoseRun && oneIn(3) { // a validator shares the run's node
		h.Actions = append(h.Actions, Action{Kind: LoseNode, Validator: r.IntN(InitialValidators), N: fault.N, During: fault.During})
	}
	h.Actions = append(h.Actions, other.Actions[:r.IntN(2)]...)
	return h
}
