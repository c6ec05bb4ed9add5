package step

import (
	"cmp"
	"encoding/json"
	"os/user"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// user returns who started the run. The name is informational: a run's submitter can choose it.
func (s *Session) user() string {
	switch common := s.Common; {
	case common.User != "":
		return common.User
	case common.RunKind == remedy.ViaWorkflow:
		return cmp.Or(workflowCreator(common.RunLabels), "Argo")
	case common.Pod != "":
		return "unknown" // a container's user is not a person
	}
	if current, err := user.Current(); err == nil && current.Username != "" {
		return current.Username
	}
	return "unknown"
}

// workflowCreator returns the user who submitted a Workflow, from the labels that Argo sets. It is empty if Argo has
// recorded no user, as for a kubeconfig with a credential plugin. With single sign-on, the label "creator" is an opaque
// ID, so the user name and the email address are preferred.
func workflowCreator(encodedLabels string) string {
	const label = "workflows.argoproj.io/creator"
	var labels map[string]string
	if json.Unmarshal([]byte(encodedLabels), &labels) != nil {
		return ""
	}
	return cmp.Or(labels[label+"-preferred-username"], strings.Replace(labels[label+"-email"], ".at.", "@", 1), labels[label])
}
