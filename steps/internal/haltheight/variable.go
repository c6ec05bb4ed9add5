package haltheight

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

// This file sets the halt height of chain nodes that do not run Rollcall's optional wrapper, rollcall-node. Such a node
// gets the height through an environment variable of the chain's binary, such as GAIAD_HALT_HEIGHT. A flag, a start
// script or a renamed binary can defeat that variable, so each restarted node is queried to confirm the setting.

// manualHaltAdvice is the advice for nodes whose halt height Rollcall cannot set.
var manualHaltAdvice = remedy.New(
	"without an entry in spec.upgrades, set halt-height in the nodes' settings and run %s; at the halt, remove the setting and run: %s",
	remedy.RollOutdated(), remedy.RecoverWith("IMAGE"))

func variableAdvice(vnet *v1alpha1.ValidatorNetwork) remedy.Advice {
	return remedy.New("set the chain option %s after the binary's file name, such as GAIAD_HALT_HEIGHT for gaiad: %s",
		chain.HaltVariableOption, edit.Network(vnet))
}

// RequireConfirmed returns an error if any node ignores the halt height. ignored maps the ordinal of each
// such node to the evidence.
func RequireConfirmed(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates, height int64, ignored map[int]string) error {
	nodes := roster.Ordinals(slices.Sorted(maps.Keys(ignored)))
	if len(nodes) == 0 {
		return nil
	}
	halting := slices.DeleteFunc(states.ExpectedNodes().Without(nodes), func(o int) bool {
		return workload.HaltHeight(workload.NodeContainer(states.ByOrdinal[o].Pod)) != height
	})
	others := "no other node has the setting"
	if len(halting) > 0 {
		others = plan.CountNoun(len(halting), "other node") + " would stop there"
	}
	return fault.New(fault.Refused, "%s did not confirm halt height %d, and %s", fault.JoinNames(states.Layout.Names(nodes)), height, others).
		Because("%s", ignored[nodes[0]]).
		WithAdvice(
			"if the variable's name is wrong, %s; if a flag or a script overrides it, fix that and run: %s; to cancel, %s, and reconcile removes the setting",
			variableAdvice(vnet), remedy.Roll(states.Layout.Names(nodes)...), remedy.RemoveUpgrade.WithText("remove the entry from spec.upgrades"))
}

// checkRestartCanFixHaltHeight returns an error if a node ignores the halt height, and a restart would not help,
// because the node would get the same variable and value again.
func checkRestartCanFixHaltHeight(vnet *v1alpha1.ValidatorNetwork, snapshot *census.Census, change plan.HaltHeightChange) error {
	ignored := maps.Clone(snapshot.IgnoredHaltHeights)
	maps.DeleteFunc(ignored, func(o int, _ string) bool {
		node := workload.NodeContainer(snapshot.NodeStates.ByOrdinal[o].Pod)
		return !change.PodsToRestart.Has(o) || workload.HaltHeight(node) != change.Height || plan.ReplacesHaltVariable(vnet, workload.HaltVariable(node))
	})
	return RequireConfirmed(vnet, snapshot.NodeStates, change.Height, ignored)
}

// readyNodesWithoutWrapper returns the nodes whose pod is ready, and does not run rollcall-node.
func readyNodesWithoutWrapper(states *workload.NodeStates, nodes roster.Ordinals) roster.Ordinals {
	return slices.DeleteFunc(slices.Clone(nodes), func(o int) bool {
		return !workload.IsReady(states.ByOrdinal[o].Pod) || nodepod.UsesWrapper(workload.NodeContainer(states.ByOrdinal[o].Pod))
	})
}

// checkNodesReportHaltHeight returns an error if a node cannot report its halt height, or if its own configuration
// already sets a halt height. A node whose query merely fails is accepted, but must confirm the setting after its
// restart.
func checkNodesReportHaltHeight(ctx context.Context, session *step.Session, states *workload.NodeStates, nodes roster.Ordinals) error {
	nodes = readyNodesWithoutWrapper(states, nodes)
	heights, queryErrors := session.QueryHaltHeights(ctx, nodes)
	for _, ordinal := range nodes {
		switch {
		case errors.Is(queryErrors[ordinal], chain.ErrHaltHeightUnreported):
			return fault.New(fault.Refused, "%s does not run rollcall-node, and could not confirm a halt height",
				states.Layout.DisplayName(ordinal)).
				Because("%s", queryErrors[ordinal].Error()).
				WithAdvice("fix that first; or, %s", manualHaltAdvice)
		case heights[ordinal] != 0 && workload.HaltHeight(workload.NodeContainer(states.ByOrdinal[ordinal].Pod)) == 0:
			return fault.New(fault.Refused, "%s has halt height %d in its own settings, which would also stop the new binary",
				states.Layout.DisplayName(ordinal), heights[ordinal]).
				WithAdvice("remove that setting, then run: %s", remedy.Roll())
		}
	}
	return nil
}

// chooseVariables returns the name of the halt height's environment variable, by ordinal, for the nodes that do not
// run rollcall-node.
func chooseVariables(ctx context.Context, session *step.Session, states *workload.NodeStates, nodes roster.Ordinals) (map[int]string, error) {
	variables, byImage := map[int]string{}, map[string]string{}
	for _, ordinal := range nodes {
		state := states.ByOrdinal[ordinal]
		if nodepod.UsesWrapper(workload.NodeContainer(state.Pod)) {
			continue
		}
		template, err := session.RestartChecker(states).PodFromRevision(ctx, ordinal, "")
		if err != nil {
			return nil, err
		}
		node := workload.NodeContainer(template)
		if nodepod.UsesWrapper(node) {
			continue
		}
		variables[ordinal] = cmp.Or(plan.HaltVariable(session.Network), byImage[state.TemplateImage])
		if variables[ordinal] == "" {
			if variables[ordinal], err = deriveVariable(ctx, session, states, ordinal); err != nil {
				return nil, err
			}
			byImage[state.TemplateImage] = variables[ordinal]
		}
		if setting := existingHaltSetting(node, variables[ordinal]); setting != "" {
			return nil, fault.New(fault.Refused, "the pod template of %s sets %s itself, so Rollcall cannot set its halt height",
				states.Layout.DisplayName(ordinal), setting).
				WithAdvice("remove it and run %s; or, %s", remedy.Roll(), manualHaltAdvice)
		}
	}
	return variables, nil
}

// deriveVariable asks a running binary for the name of its halt-height variable. It queries any ready node with the
// same image, because the node with the given ordinal may itself be down.
func deriveVariable(ctx context.Context, session *step.Session, states *workload.NodeStates, ordinal int) (name string, err error) {
	reporter, ok := session.Adapter.(chain.HaltHeightReporter)
	for _, o := range states.ExpectedNodes() {
		if pod := states.ByOrdinal[o].Pod; ok && workload.IsReady(pod) && workload.NodeContainer(pod).Image == states.ByOrdinal[ordinal].TemplateImage {
			name, err = reporter.HaltVariable(ctx, census.Endpoint(session.Network, o))
			if name != "" {
				return name, nil
			}
		}
	}
	if err != nil { // with this error type, a user's run retries, and the periodic reconciliation continues with its other work
		return "", RejectedError{Cause: err}
	}
	return "", fault.New(fault.Refused, "%s does not report the name of its binary, so the variable for its halt height is unknown",
		states.Layout.DisplayName(ordinal)).
		WithAdvice("%s", variableAdvice(session.Network))
}

// existingHaltSetting returns the flag or environment variable with which a container already sets a halt height, or "" if
// there is none.
func existingHaltSetting(node corev1.Container, variable string) string {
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
