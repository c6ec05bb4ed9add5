package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// This file builds the commands that the checks suggest to the user. Each is a remedy.Advice: text with embedded commands, to which the user's
// connection flags are added when it is printed.

// kubectlCommand returns a kubectl command for the examined namespace.
func (e *examination) kubectlCommand(format string, args ...any) remedy.Advice {
	return remedy.Kubectl(format, args...).InNamespace(e.session.Clients.Namespace).Advice()
}

// pluginCommand returns a "kubectl rollcall" command for the examined network.
func (e *examination) pluginCommand(c remedy.Command) remedy.Advice {
	return c.ForNetwork(e.network.Namespace, e.network.Name).Advice()
}

// adviceForFinding returns the advice for a problem of a chain node or the chain, with commands for the examined network.
func (e *examination) adviceForFinding(f diag.Finding) remedy.Advice {
	return f.FullAdvice().MapCommands(e.qualifyCommand)
}

// qualifyCommand adds the examined namespace to a kubectl command, and the examined network to a "kubectl rollcall" command.
func (e *examination) qualifyCommand(c remedy.Command) remedy.Advice {
	if c.External {
		return c.Advice()
	}
	if c.Type == remedy.TypeKubectl || c.Type == remedy.TypeEdit {
		return c.InNamespace(cmp.Or(c.Namespace, e.network.Namespace)).Advice()
	}
	return e.pluginCommand(c)
}

func (e *examination) editNetworkCommand() remedy.Advice {
	return edit.Object("ValidatorNetwork", e.network).Advice()
}

// chartPath returns the file name of this version's Helm chart, for use in a helm command.
func chartPath() string {
	if version.HasImage(version.Version) {
		return "./rollcall-" + strings.TrimPrefix(version.Version, "v") + ".tgz"
	}
	return "./rollcall-VERSION.tgz"
}

// helmUpgradeCommand returns the command that upgrades Rollcall's Helm release. The command is empty if Helm did not install Rollcall. The
// result installed is false only if Rollcall is known to be absent from the namespace.
func (e *examination) helmUpgradeCommand(ctx context.Context) (command string, installed bool) {
	ns := e.session.Clients.Namespace
	cronJobs, err := e.session.Clients.Kube.BatchV1().CronJobs(ns).List(ctx, metav1.ListOptions{LabelSelector: installationSelector})
	if err != nil {
		return "", true
	}
	for _, cronJob := range cronJobs.Items {
		if release := cronJob.Annotations["meta.helm.sh/release-name"]; release != "" {
			return fmt.Sprintf("helm upgrade %s %s -n %s --reset-then-reuse-values", release, chartPath(), ns), true
		}
	}
	return "", len(cronJobs.Items) > 0
}

// reinstallAdvice returns the command that restores Rollcall's objects, using the tool that has installed them.
func (e *examination) reinstallAdvice(ctx context.Context) remedy.Advice {
	switch upgrade, installed := e.helmUpgradeCommand(ctx); {
	case upgrade != "":
		return remedy.Text(upgrade)
	case installed:
		return remedy.New("apply the installation of this version again: %s, or %s",
			e.kubectlCommand("apply -f FILE"), remedy.Kubectl("apply -k DIRECTORY"))
	}
	return remedy.New("install Rollcall in this namespace: helm install rollcall %s -n %s", chartPath(), e.session.Clients.Namespace)
}
