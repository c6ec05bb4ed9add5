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
	switch c := s.Common; {
	case c.User != "":
		return c.User
	case c.RunKind == remedy.ViaWorkflow:
		return cmp.Or(creator(c.RunLabels), "Argo")
	case c.Pod != "":
		return "unknown" // a container's user is not a person
	}
	if u, err := user.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return "unknown"
}

// creator returns the user in the labels of a Workflow. It is empty if Argo has recorded none, as for
// a kubeconfig with a credential plugin. With single sign-on, the plain label is an opaque ID.
func creator(encodedLabels string) string {
	const label = "workflows.argoproj.io/creator"
	var labels map[string]string
	if json.Unmarshal([]byte(encodedLabels), &labels) != nil {
		return ""
	}
	return cmp.Or(labels[label+"-preferred-username"], strings.Replace(labels[label+"-email"], ".at.", "@", 1), labels[label])
}
