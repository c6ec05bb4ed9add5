package upgrade

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A node without the wrapper rollcall-node gets its halt height through the chain binary's environment variable. A
// flag, a start script or a renamed binary can override that variable, so the restarted node must confirm the
// setting.

// setManually is the advice for nodes whose halt height Rollcall cannot set.
var setManually = remedy.New("without an entry in spec.upgrades, set halt-height in the nodes' settings and run %s; at the halt, remove the setting and run: %s",
	remedy.Roll(), remedy.RecoverWith("IMAGE"))

func variableAdvice(n *v1alpha1.ValidatorNetwork) remedy.Advice {
	return remedy.New("set the chain option %s after the binary's file name, such as GAIAD_HALT_HEIGHT for gaiad: %s",
		chain.HaltVariableOption, edit.Network(n))
}

// RefuseIgnored returns the refusal for nodes that do not confirm a halt height; nil if there are none.
func RefuseIgnored(n *v1alpha1.ValidatorNetwork, u *workload.Units, height int64, ignored map[int]string) error {
	nodes := roster.Ordinals(slices.Sorted(maps.Keys(ignored)))
	if len(nodes) == 0 {
		return nil
	}
	halting := slices.DeleteFunc(u.AskedNodes().Without(nodes), func(o int) bool {
		return workload.HaltHeight(workload.NodeContainer(u.Each[o].Pod)) != height
	})
	others := "no other node has the setting"
	if len(halting) > 0 {
		others = plan.Count(len(halting), "other node") + " would stop there"
	}
	return fault.New(fault.Refused, "%s did not confirm halt height %d, and %s", fault.Names(u.Order.Names(nodes)), height, others).
		Because("%s", ignored[nodes[0]]).
		Hint("if the variable's name is wrong, %s; if a flag or a script overrides it, fix that and run: %s; to cancel, %s, and reconcile removes the setting",
			variableAdvice(n), remedy.Roll(u.Order.Names(nodes)...), remedy.RemoveUpgrade.As("remove the entry from spec.upgrades"))
}

// refuseUncorrected is RefuseIgnored for the nodes whose restart would not help, because they would get the same
// variable and value again.
func refuseUncorrected(n *v1alpha1.ValidatorNetwork, c *census.Census, h plan.HaltHeightChange) error {
	ignored := maps.Clone(c.HaltIgnored)
	maps.DeleteFunc(ignored, func(o int, _ string) bool {
		node := workload.NodeContainer(c.Units.Each[o].Pod)
		return !h.Pods.Has(o) || workload.HaltHeight(node) != h.Height || plan.ReplacesHaltVariable(n, workload.HaltVariable(node))
	})
	return RefuseIgnored(n, c.Units, h.Height, ignored)
}

// plainPods returns the nodes whose pod is ready, and does not run rollcall-node.
func plainPods(u *workload.Units, nodes roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes), func(o int) bool {
		return !workload.Ready(u.Each[o].Pod) || nodepod.Runs(workload.NodeContainer(u.Each[o].Pod))
	})
}

// checkReports refuses a node that cannot report its halt height, or whose own configuration already sets one. A
// node whose query fails is accepted, but must confirm the setting after its restart.
func checkReports(ctx context.Context, s *step.Session, u *workload.Units, nodes roster.Ordinals) error {
	nodes = plainPods(u, nodes)
	heights, failed := s.HaltHeights(ctx, nodes)
	for _, o := range nodes {
		switch {
		case errors.Is(failed[o], chain.ErrHaltUnreported):
			return fault.New(fault.Refused, "%s does not run rollcall-node, and could not confirm a halt height", u.Order.Title(o)).
				Because("%s", failed[o].Error()).
				Hint("fix that first; or, %s", setManually)
		case heights[o] != 0 && workload.HaltHeight(workload.NodeContainer(u.Each[o].Pod)) == 0:
			return fault.New(fault.Refused, "%s has halt height %d in its own settings, which would also stop the new binary",
				u.Order.Title(o), heights[o]).
				Hint("remove that setting, then run: %s", remedy.Roll())
		}
	}
	return nil
}

// chooseVariables returns the name of the halt height's environment variable, by ordinal, for the nodes that do not
// run rollcall-node.
func chooseVariables(ctx context.Context, s *step.Session, u *workload.Units, nodes roster.Ordinals) (map[int]string, error) {
	variables, byImage := map[int]string{}, map[string]string{}
	for _, o := range nodes {
		unit := u.Each[o]
		if nodepod.Runs(workload.NodeContainer(unit.Pod)) {
			continue
		}
		template, err := s.Checks(u).Template(ctx, o, "")
		if err != nil {
			return nil, err
		}
		node := workload.NodeContainer(template)
		if nodepod.Runs(node) {
			continue
		}
		variables[o] = cmp.Or(plan.HaltVariable(s.Network), byImage[unit.Image])
		if variables[o] == "" {
			if variables[o], err = deriveVariable(ctx, s, u, o); err != nil {
				return nil, err
			}
			byImage[unit.Image] = variables[o]
		}
		if setting := ownSetting(node, variables[o]); setting != "" {
			return nil, fault.New(fault.Refused, "the pod template of %s sets %s itself, so Rollcall cannot set its halt height",
				u.Order.Title(o), setting).
				Hint("remove it and run %s; or, %s", remedy.Roll(), setManually)
		}
	}
	return variables, nil
}

// deriveVariable returns the variable's name for a node. It queries any ready node with the same image, because the
// node itself may be down.
func deriveVariable(ctx context.Context, s *step.Session, u *workload.Units, ordinal int) (name string, err error) {
	halter, ok := s.Adapter.(chain.Halter)
	for _, o := range u.AskedNodes() {
		if pod := u.Each[o].Pod; ok && workload.Ready(pod) && workload.NodeContainer(pod).Image == u.Each[ordinal].Image {
			name, err = halter.HaltVariable(ctx, census.Endpoint(s.Network, o))
			if name != "" {
				return name, nil
			}
		}
	}
	if err != nil { // a run retries, and reconcile continues with its other work
		return "", haltRefusal{err}
	}
	return "", fault.New(fault.Refused, "%s does not report the name of its binary, so the variable for its halt height is unknown",
		u.Order.Title(ordinal)).
		Hint("%s", variableAdvice(s.Network))
}

// ownSetting returns the flag or environment variable with which a container already sets a halt height, or "" if
// there is none.
func ownSetting(node corev1.Container, variable string) string {
	const flag = "--halt-height"
	args := slices.Concat(node.Command, node.Args)
	hasFlag := slices.ContainsFunc(args, func(arg string) bool { return arg == flag || strings.HasPrefix(arg, flag+"=") })
	switch {
	case hasFlag && !strings.Contains(strings.Join(args, " "), "$("+variable+")"):
		return flag
	case workload.HaltVariable(node) != variable && slices.ContainsFunc(node.Env, func(e corev1.EnvVar) bool { return e.Name == variable }):
		return variable
	}
	return ""
}

// haltHeight returns the halt height of a node's pod. It returns 0 if the node has reached that height, and ignores
// the setting.
func (f *Facts) haltHeight(ctx context.Context, ordinal int) int64 {
	height := workload.HaltHeight(workload.NodeContainer(f.Units.Each[ordinal].Pod))
	if f.Nodes[ordinal].Height+1 >= height {
		// If the query fails, the pod's setting is trusted.
		if ignored, _ := f.s.ConfirmHaltHeights(ctx, f.Units, []int{ordinal}); len(ignored) > 0 {
			return 0
		}
	}
	return height
}
