package main

import (
	"strings"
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
