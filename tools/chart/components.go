package main

import (
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/rbac"
)

// component is a directory below manifests that becomes a template of the chart.
type component struct {
	dir string
	// value is the path of its switch in values.yaml; empty if it is always installed.
	value string
	// detector is the named template that evaluates a switch whose value can be "auto".
	detector string
	// needsArgo is true if all its objects are useless without Argo.
	needsArgo bool
}

// The component openshift has no objects; withValues applies its switch.
var components = []component{
	{dir: "base"},
	{dir: "components/backup", value: "backup.enabled", needsArgo: true},
	{dir: "components/cronjob", value: "cronjob.enabled"},
	{dir: "components/keep-replicas", value: "keepReplicas.enabled"},
	{dir: "components/monitoring", value: "monitoring.enabled"},
	{dir: "components/own-workloads", value: "ownWorkloads.enabled"},
	{dir: "components/prometheus-operator", value: "prometheusOperator.enabled", detector: "rollcall.prometheusOperator"},
	{dir: "components/resync-job", value: "resyncJob.enabled"},
	{dir: "components/user-roles", value: "userRoles.enabled"},
	{dir: "components/watcher", value: "watcher.enabled"},
	{dir: "helm/scheduled-backup", value: "backup.schedule"},
}

// condition returns the Helm expression under which an object of an API group is installed; empty
// if it always is.
func (c component) condition(group string) string {
	var all []string
	if c.detector != "" {
		all = append(all, `(include "`+c.detector+`" .)`)
	} else if c.value != "" {
		all = append(all, ".Values."+c.value)
	}
	if c.needsArgo || group == "argoproj.io" {
		all = append(all, `(include "rollcall.argo" .)`)
	}
	if len(all) > 1 {
		return "and " + strings.Join(all, " ")
	}
	return strings.Join(all, "")
}

// sharedRules returns the rules of the chart's Role rollcall, as YAML.
func sharedRules() (string, error) {
	rules, err := rbac.SharedRules()
	if err != nil {
		return "", err
	}
	text, err := yaml.Marshal(rules)
	return strings.TrimSpace(string(text)), err
}

// networkRoles returns the kustomization of the component network-roles.
func networkRoles() (string, error) {
	rules, err := sharedRules()
	const margin = "\n        "
	return "# " + generated + `
# Removes the default names and the permission to patch every StatefulSet from the Role rollcall. Each network
# then needs its own Role: kubectl rollcall rbac --apply
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Role, name: rollcall}
    patch: |
      - op: replace
        path: /rules
        value:` + margin + strings.ReplaceAll(rules, "\n", margin) + "\n", err
}
