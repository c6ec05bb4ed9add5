package main

import (
	"strings"

	"sigs.k8s.io/kustomize/api/resource"
	"sigs.k8s.io/kustomize/kyaml/yaml"
)

// template returns an object of the component as a document of a Helm template.
func (c component) template(o *resource.Resource) (string, error) {
	normalized, err := o.AsYAML() // block style, without anchors
	if err != nil {
		return "", err
	}
	parsed, err := yaml.Parse(string(normalized))
	if err != nil {
		return "", err
	}
	d := &document{root: parsed.YNode()}
	if err := d.withValues(o); err != nil {
		return "", err
	}
	text, err := d.encode()
	if condition := c.condition(o.GetGvk().Group); condition != "" {
		return "{{- if " + condition + " }}\n---\n" + text + "{{- end }}\n", err
	}
	return "---\n" + text, err
}

// withValues replaces the fields that values.yaml configures.
func (d *document) withValues(o *resource.Resource) error {
	metadata, spec := child(d.root, "metadata"), child(d.root, "spec")
	if o.GetGvk().Group != "admissionregistration.k8s.io" { // the only cluster-scoped objects
		d.set(metadata, "namespace", ".Release.Namespace")
	}
	switch kind, name := o.GetKind(), o.GetName(); {
	case kind == "ServiceAccount":
		d.addOptional(d.root, "imagePullSecrets", ".Values.imagePullSecrets")
	case kind == "RoleBinding":
		for _, subject := range items(d.root, "subjects") {
			d.set(subject, "namespace", ".Release.Namespace")
		}
	case kind == "Role" && name == "rollcall":
		rules, err := sharedRules()
		if err != nil {
			return err
		}
		d.replace(d.root, "rules", strings.Split("rules:\n"+rules, "\n")...)
	case kind == "Role" && name == "rollcall-guard":
		d.set(items(d.root, "rules")[0], "resourceNames", ".Values.drainGuard.budgets")
	case kind == "ConfigMap" && strings.HasPrefix(name, "rollcall-guard-"): // kustomize appends a hash
		d.replace(metadata, "name", "name: rollcall-guard")
		d.set(child(d.root, "data"), "budgets", `join "," .Values.drainGuard.budgets`)
	case kind == "CronJob":
		if name == "reconcile" {
			d.set(spec, "schedule", ".Values.cronjob.schedule")
		}
		d.pod(child(spec, "jobTemplate", "spec", "template", "spec"), ".Values.resources")
	case kind == "Deployment":
		d.watcher(spec)
	case kind == "WorkflowTemplate":
		d.addOptional(child(metadata, "labels"), "workflows.argoproj.io/controller-instanceid", ".Values.argo.instanceID")
		d.workflow(spec)
	case o.GetGvk().Group == "monitoring.coreos.com":
		d.add(child(metadata, "labels"), "{{- with .Values.prometheusOperator.labels }}{{ toYaml . | nindent INDENT }}{{ end }}")
	}
	return nil
}

func (d *document) watcher(spec *yaml.Node) {
	// A drain may evict the watcher, so the drain guard needs a standby replica on another Kubernetes node.
	d.addOptional(spec, "replicas", ".Values.watcher.replicas | default (ternary 2 0 .Values.drainGuard.enabled)")
	pod := child(spec, "template", "spec")
	d.pod(pod, ".Values.watcher.resources")
	d.add(pod, "{{- if .Values.drainGuard.enabled }}",
		"topologySpreadConstraints:",
		"- maxSkew: 1",
		"  topologyKey: kubernetes.io/hostname",
		"  whenUnsatisfiable: ScheduleAnyway",
		"  labelSelector: {matchLabels: {rollcall.dev/component: watch}}",
		"{{- end }}")
	// The watcher reads both ConfigMaps only when it starts.
	d.set(child(spec, "template", "metadata", "annotations"), "rollcall.dev/values-checksum", "list .Values.settings .Values.drainGuard | toJson | sha256sum")
}

func (d *document) pod(spec *yaml.Node, resources string) {
	d.userIDs(spec)
	d.containers(items(spec, "containers"), resources)
	d.scheduling(spec)
}

// workflow sets the scheduling for each template, because the workflow's would also keep an image
// trial off the validators' Kubernetes nodes.
func (d *document) workflow(spec *yaml.Node) {
	d.userIDs(spec)
	for _, template := range items(spec, "templates") {
		if d.containers(items(template, "containerSet", "containers"), ".Values.resources") {
			d.scheduling(template)
		}
	}
}

// containers configures the containers that run Rollcall's image, and reports whether there are any.
func (d *document) containers(all []*yaml.Node, resources string) (found bool) {
	for _, c := range all {
		if child(c, "image").Value != "rollcall" {
			continue
		}
		d.set(c, "image", `include "rollcall.image" .`)
		d.set(c, "resources", resources)
		d.addOptional(c, "imagePullPolicy", ".Values.image.pullPolicy")
		found = true
	}
	return found
}

func (d *document) scheduling(spec *yaml.Node) {
	d.add(spec, `{{- with include "rollcall.scheduling" . }}{{ trim . | nindent INDENT }}{{ end }}`)
}

// userIDs omits the pod's user and group IDs on OpenShift.
func (d *document) userIDs(spec *yaml.Node) {
	security := child(spec, "securityContext")
	for _, key := range []string{"fsGroup", "runAsGroup", "runAsUser"} {
		if id := child(security, key); id != nil {
			d.replace(security, key, "{{- if not .Values.openshift.enabled }}", key+": "+id.Value, "{{- end }}")
		}
	}
}
