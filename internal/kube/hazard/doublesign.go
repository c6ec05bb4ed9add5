package hazard

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
)

// doubleSignSetting matches the setting as a TOML key, a flag or an environment variable.
var doubleSignSetting = regexp.MustCompile(`(?i)double[_-]sign[_-]check[_-]height["']?[ \t]*[=: \t][ \t]*\\?["']?([0-9]+)`)

// doubleSignEffect is the part of a message that explains why the setting is a hazard.
const doubleSignEffect = "a validator that restarts while the chain is halted then finds its own signature and cannot start"

// DoubleSignAdvice is the advice for a chain node that has exited because of double_sign_check_height, as
// nodelog.HasDoubleSignPanic detects in its log.
const DoubleSignAdvice = "remove consensus.double_sign_check_height from the nodes' settings"

// checkDoubleSignSetting reports validators that set CometBFT's consensus.double_sign_check_height. At its start,
// CometBFT searches that many of the latest commits for the node's own signature, and exits if it finds the signature.
// A halted chain gets no newer commits, so the node can never start.
func (s *search) checkDoubleSignSetting(ctx context.Context) {
	for _, node := range s.nodes {
		if node.IsFollower {
			continue
		}
		if from, value := s.doubleSignHeight(ctx, node.NextPod); value != "" {
			s.add(s.doubleSignFinding(node, from, value))
		} else if node.OutdatedPod != nil {
			if _, value := s.doubleSignHeight(ctx, node.OutdatedPod); value != "" {
				s.add(diag.Finding{
					Check: diag.DoubleSignHeight, Severity: diag.Failed, Reason: reasonOutdatedPod,
					Advice: remedy.New("deploy the pod template: %s", remedy.RollOutdated()),
					Message: fmt.Sprintf("pods of %s have an older revision that sets double_sign_check_height to %s: %s",
						node.workloadName(), value, doubleSignEffect),
				})
			}
		}
	}
}

// DoubleSignSetting is the double_sign_check_height of a pod. It is zero if the pod does not set it, or its settings are unreadable.
type DoubleSignSetting struct {
	diag.Finding
	// Blocks is the value of the setting.
	Blocks int64
}

// FindDoubleSignSetting returns the setting of one node's next pod.
func FindDoubleSignSetting(ctx context.Context, clients *kube.Clients, node Node) DoubleSignSetting {
	scan := newSearch(clients, nil)
	from, value := scan.doubleSignHeight(ctx, node.NextPod)
	if value == "" {
		return DoubleSignSetting{}
	}
	blocks, _ := strconv.ParseInt(value, 10, 64) // the pattern admits only digits, and an overflow gives the maximum
	return DoubleSignSetting{scan.doubleSignFinding(node, from, value), blocks}
}

func (s *search) doubleSignFinding(node Node, from settingSource, value string) diag.Finding {
	where := fmt.Sprintf("container %s of %s", from.container, node.workloadName())
	fix := remedy.New("set it to 0 in the pod template, then run: %s", remedy.RollOutdated())
	if from.configMap != "" {
		where = fmt.Sprintf("entry %s of ConfigMap %s", from.entry, from.configMap)
		fix = remedy.New("set it to 0: %s", edit.Object("ConfigMap", s.configMaps[from.configMap]))
	}
	return diag.Finding{
		Check: diag.DoubleSignHeight, Severity: diag.Failed,
		Message: fmt.Sprintf("%s sets double_sign_check_height to %s: %s", where, value, doubleSignEffect), Advice: fix,
	}
}

// doubleSignHeight returns the double_sign_check_height that a pod's chain node would use, and where it is set. value
// is empty if the setting is absent or 0.
func (s *search) doubleSignHeight(ctx context.Context, pod *corev1.Pod) (from settingSource, value string) {
	for i, from := range s.settingSources(ctx, pod) {
		matches := doubleSignSetting.FindAllStringSubmatch(from.text, -1)
		if len(matches) == 0 {
			continue
		}
		// The last value counts, as in a sed command that replaces one value with another.
		value := strings.TrimLeft(matches[len(matches)-1][1], "0")
		// A 0 normally lets the search continue with the next source. The exception is the first source, which is the
		// chain node's container: its flags and variables override all files.
		if value != "" || i == 0 {
			return from, value
		}
	}
	return settingSource{}, ""
}
