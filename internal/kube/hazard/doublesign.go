package hazard

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// doubleSignSetting matches the setting as a TOML key, a flag or an environment variable.
var doubleSignSetting = regexp.MustCompile(`(?i)double[_-]sign[_-]check[_-]height["']?[ \t]*[=: \t][ \t]*\\?["']?([0-9]+)`)

const doubleSignEffect = "a validator that restarts while the chain is halted then finds its own signature and cannot start"

// DoubleSignAdvice is the fix for a node whose log shows nodelog.DoubleSignPanic.
const DoubleSignAdvice = "remove consensus.double_sign_check_height from the nodes' settings"

// doubleSignCheck reports CometBFT's consensus.double_sign_check_height. CometBFT searches that
// many of the latest commits for the node's key, and a halted chain has no newer commits.
func (s *search) doubleSignCheck(ctx context.Context) {
	for _, n := range s.nodes {
		if n.Follower {
			continue
		}
		if from, value := s.doubleSignHeight(ctx, n.Pod); value != "" {
			s.add(s.doubleSignFinding(n, from, value))
		} else if n.Running != nil {
			if _, value := s.doubleSignHeight(ctx, n.Running); value != "" {
				s.add(Finding{
					Kind: DoubleSignCheck, Staged: true, Fix: remedy.New("deploy the pod template: %s", remedy.Roll()),
					Message: fmt.Sprintf("pods of %s have an older revision that sets double_sign_check_height to %s: %s", n.workload(), value, doubleSignEffect),
				})
			}
		}
	}
}

func (s *search) doubleSignFinding(n Node, from source, value string) Finding {
	where := fmt.Sprintf("container %s of %s", from.container, n.workload())
	fix := remedy.New("set it to 0 in the pod template, then run: %s", remedy.Roll())
	if from.configMap != "" {
		where = fmt.Sprintf("entry %s of ConfigMap %s", from.entry, from.configMap)
		fix = remedy.New("set it to 0: %s", edit.Object("ConfigMap", s.configMaps[from.configMap]))
	}
	return Finding{
		Kind: DoubleSignCheck, Message: fmt.Sprintf("%s sets double_sign_check_height to %s: %s", where, value, doubleSignEffect), Fix: fix,
	}
}

// doubleSignHeight returns a value above 0 that a pod's node would use, and its source.
func (s *search) doubleSignHeight(ctx context.Context, pod *corev1.Pod) (from source, value string) {
	for i, from := range s.sources(ctx, pod) {
		all := doubleSignSetting.FindAllStringSubmatch(from.text, -1)
		if len(all) == 0 {
			continue
		}
		// The last value counts, as in a sed command that replaces one value with another.
		value := strings.TrimLeft(all[len(all)-1][1], "0")
		if value != "" || i == 0 { // a 0 in the node's container overrides the files
			return from, value
		}
	}
	return source{}, ""
}
