package doctor

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/version"
)

// kubectl returns a command for the examined namespace.
func (x *examination) kubectl(format string, args ...any) remedy.Advice {
	return remedy.Kubectl(format, args...).In(x.session.Clients.Namespace).Advice()
}

// plugin returns a command of the plugin for the examined network.
func (x *examination) plugin(c remedy.Command) remedy.Advice {
	return c.Of(x.network.Namespace, x.network.Name).Advice()
}

// fix returns the remedy of a finding, with commands for the examined network.
func (x *examination) fix(f census.Finding) remedy.Advice { return f.Next().Map(x.qualified) }

// qualified adds the examined namespace, or the examined network, to a command.
func (x *examination) qualified(c remedy.Command) remedy.Advice {
	if c.Type == remedy.TypeKubectl || c.Type == remedy.TypeEdit {
		return c.In(x.network.Namespace).Advice()
	}
	return x.plugin(c)
}

func (x *examination) editNetwork() remedy.Advice {
	return edit.Object("ValidatorNetwork", x.network).Advice()
}

// chart returns the argument for Helm that names the chart of this version.
func chart() string {
	if version.HasImage(version.Version) {
		return "./rollcall-" + strings.TrimPrefix(version.Version, "v") + ".tgz"
	}
	return "./rollcall-VERSION.tgz"
}

// helmUpgrade returns the command that upgrades Rollcall's release; empty if Helm did not install it.
// installed is false only if Rollcall is known to be absent.
func (x *examination) helmUpgrade(ctx context.Context) (command string, installed bool) {
	ns := x.session.Clients.Namespace
	l, err := x.session.Clients.Kube.BatchV1().CronJobs(ns).List(ctx, metav1.ListOptions{LabelSelector: ownObjects})
	if err != nil {
		return "", true
	}
	for _, j := range l.Items {
		if release := j.Annotations["meta.helm.sh/release-name"]; release != "" {
			return fmt.Sprintf("helm upgrade %s %s -n %s --reset-then-reuse-values", release, chart(), ns), true
		}
	}
	return "", len(l.Items) > 0
}

// reinstall returns the command that restores Rollcall's objects, with the tool that has installed them.
func (x *examination) reinstall(ctx context.Context) remedy.Advice {
	switch upgrade, installed := x.helmUpgrade(ctx); {
	case upgrade != "":
		return remedy.Text(upgrade)
	case installed:
		return remedy.New("apply the installation of this version again: %s, or %s",
			x.kubectl("apply -f FILE"), remedy.Kubectl("apply -k DIRECTORY"))
	}
	return remedy.New("install Rollcall in this namespace: helm install rollcall %s -n %s", chart(), x.session.Clients.Namespace)
}
