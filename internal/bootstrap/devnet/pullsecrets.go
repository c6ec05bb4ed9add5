package devnet

import (
	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func (o *Options) checkPullSecrets() error {
	for _, name := range o.PullSecrets {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return fault.New(fault.Config, "a value of --image-pull-secret is not a valid name for a Secret").
				WithAdvice("specify the name of a Secret of type kubernetes.io/dockerconfigjson, such as registry")
		}
	}
	return nil
}

// addPullSecrets adds imagePullSecrets to a ServiceAccount or a workload. The pods of Rollcall's operations inherit
// them from their ServiceAccount. A workload lists them in its pod template instead, because a change of a ServiceAccount does not
// affect existing pods. New pull secrets thus change the template, so that the pods that cannot pull their image are replaced.
func (o *Options) addPullSecrets(document *yaml.Node) {
	if len(o.PullSecrets) == 0 {
		return
	}
	target := document.Content[0]
	switch kindOf(document) {
	case "ServiceAccount":
	case "StatefulSet", "Deployment", "Job":
		target = yamlField(yamlField(yamlField(target, "spec"), "template"), "spec")
	default:
		return
	}
	secrets := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, name := range o.PullSecrets {
		secrets.Content = append(secrets.Content, &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{stringNode("name"), stringNode(name)}})
	}
	target.Content = append(target.Content, stringNode("imagePullSecrets"), secrets)
}
