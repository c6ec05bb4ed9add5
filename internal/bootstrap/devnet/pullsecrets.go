package devnet

import (
	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func (o *Options) checkPullSecrets() error {
	for _, name := range o.PullSecrets {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return fault.New(fault.Config, "a value of --image-pull-secret is not a valid name for a Secret").
				Hint("specify the name of a Secret of type kubernetes.io/dockerconfigjson, such as registry")
		}
	}
	return nil
}

// addPullSecrets gives an object the pull secrets. The ServiceAccounts pass them to the pods of all runs. A workload
// has them in its template, so that a manifest that adds them also replaces the pods that wait for an image.
func (o *Options) addPullSecrets(document *yaml.Node) {
	if len(o.PullSecrets) == 0 {
		return
	}
	holder := document.Content[0]
	switch kind(document) {
	case "ServiceAccount":
	case "StatefulSet", "Deployment", "Job":
		holder = field(field(field(holder, "spec"), "template"), "spec")
	default:
		return
	}
	secrets := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, name := range o.PullSecrets {
		secrets.Content = append(secrets.Content, &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{text("name"), text(name)}})
	}
	holder.Content = append(holder.Content, text("imagePullSecrets"), secrets)
}
