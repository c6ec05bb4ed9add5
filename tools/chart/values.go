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
	d.withValues(o)
	text, err := d.encode()
	if condition := c.condition(o.GetGvk().Group); condition != "" {
		return "{{- if " + condition + " }}\n---\n" + text + "{{- end }}\n", err
	}
	return "---\n" + text, err
}

// withValues replaces the fields that values.yaml configures.
func (d *document) withValues(o *resource.Resource) {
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
	case kind == "CronJob":
		d.cronJob(name, spec)
	case kind == "Deployment":
		d.watcher(spec)
	case kind == "WorkflowTemplate":
		d.addOptional(child(metadata, "labels"), "workflows.argoproj.io/controller-instanceid", ".Values.argo.instanceID")
		d.workflow(spec)
	case o.GetGvk().Group == "monitoring.coreos.com":
		d.add(child(metadata, "labels"), "{{- with .Values.prometheusOperator.labels }}{{ toYaml . | nindent INDENT }}{{ end }}")
	}
}

func (d *document) cronJob(name string, spec *yaml.Node) {
	template := child(spec, "jobTemplate", "spec", "template")
	switch name {
	case "reconcile":
		d.set(spec, "schedule", ".Values.cronjob.schedule")
	case "rollcall-backup":
		d.set(spec, "schedule", ".Values.backup.schedule")
		d.backupDestination(child(template, "spec"))
	}
	d.pod(template, ".Values.resources", ".Values.podAnnotations")
}

// backupDestination makes each run write a new file to the claim.
func (d *document) backupDestination(pod *yaml.Node) {
	container := items(pod, "containers")[0]
	addItem := func(list *yaml.Node, text string) *yaml.Node {
		item := yaml.MustParse(text).YNode()
		list.Content = append(list.Content, item)
		return item
	}
	addItem(child(container, "env"), "name: ROLLCALL_BACKUP_TO\nvalue: /backup/$(ROLLCALL_POD).yaml")
	d.set(addItem(child(container, "env"), "name: ROLLCALL_BACKUP_RECIPIENTS"), "value", `join "," .Values.backup.recipients`)
	addItem(child(container, "volumeMounts"), "name: backup\nmountPath: /backup")
	d.set(addItem(child(pod, "volumes"), "name: backup"), "persistentVolumeClaim", `dict "claimName" .Values.backup.claim`)
}

func (d *document) watcher(spec *yaml.Node) {
	d.set(spec, "replicas", ".Values.watcher.replicas | default 2")
	// The watcher reads the ConfigMap only when it starts.
	const checksum = `include "rollcall.settings" . | sha256sum`
	d.pod(child(spec, "template"), ".Values.watcher.resources", `(merge (dict "rollcall.dev/values-checksum" (`+checksum+`)) (default dict .Values.podAnnotations))`)
}

func (d *document) pod(template *yaml.Node, resources, annotations string) {
	spec := child(template, "spec")
	d.podMetadata(child(template, "metadata"), annotations)
	d.podSecurity(spec)
	d.containers(items(spec, "containers"), resources)
	d.scheduling(spec)
}

// workflow sets the scheduling for each template, because the workflow's would also keep an image
// trial off the validators' Kubernetes nodes.
func (d *document) workflow(spec *yaml.Node) {
	for _, template := range items(spec, "templates") {
		main := child(template, "container")
		if main == nil {
			continue
		}
		d.podMetadata(child(template, "metadata"), ".Values.podAnnotations")
		d.podSecurity(template)
		d.argoContainers(template)
		if d.containers(append(items(template, "sidecars"), main), ".Values.resources") {
			d.scheduling(template)
		}
	}
}

// argoContainers configures the containers init and wait, which are text in the podSpecPatch.
func (d *document) argoContainers(spec *yaml.Node) {
	lines := []string{"podSpecPatch: |"}
	for line := range strings.Lines(child(spec, "podSpecPatch").Value) {
		line = strings.TrimSuffix(line, "\n")
		switch key, value, _ := strings.Cut(line, ": "); strings.TrimSpace(key) {
		case "resources":
			line = key + ": {{ with .Values.argo.resources }}{{ toJson . }}{{ else }}" + value + "{{ end }}"
		case "tolerations", "imagePullSecrets": // an expression of Argo
			line = key + ": {{ `" + value + "` }}"
		case "securityContext":
			line = key + ": {{ if .Values.securityContext }}{{ " + merged(literal(value), ".Values.securityContext") + " }}{{ else }}" + value + "{{ end }}"
		}
		lines = append(lines, "  "+line)
	}
	d.replace(spec, "podSpecPatch", lines...)
}

// containers configures the containers, and reports whether any runs Rollcall's image.
func (d *document) containers(all []*yaml.Node, resources string) (found bool) {
	for _, c := range all {
		d.set(c, "resources", resources)
		d.replace(c, "securityContext", "securityContext: {{ "+merged(mapping(child(c, "securityContext")), ".Values.securityContext")+" }}")
		if child(c, "image").Value == "rollcall" {
			d.set(c, "image", `include "rollcall.image" .`)
			d.addOptional(c, "imagePullPolicy", ".Values.image.pullPolicy")
			found = true
		}
	}
	return found
}

func (d *document) scheduling(spec *yaml.Node) {
	d.add(spec, `{{- with include "rollcall.scheduling" . }}{{ trim . | nindent INDENT }}{{ end }}`)
}

// podMetadata gives Rollcall's own labels precedence, because selectors depend on them.
func (d *document) podMetadata(metadata *yaml.Node, annotations string) {
	d.replace(metadata, "labels", "labels: {{ "+merged(".Values.podLabels", mapping(child(metadata, "labels")))+" }}")
	d.replace(metadata, "annotations", "annotations: {{ "+merged(mapping(child(metadata, "annotations")), annotations)+" }}")
}

func (d *document) podSecurity(spec *yaml.Node) {
	d.replace(spec, "securityContext", `securityContext: {{ include "rollcall.podSecurity" (list . `+mapping(child(spec, "securityContext"))+") }}")
}

// merged returns the Helm expression for the JSON of a map whose fields another map overrides.
func merged(base, overrides string) string {
	return `include "rollcall.merged" (list ` + base + " " + overrides + ")"
}

// mapping returns the Helm expression for the value of a mapping.
func mapping(n *yaml.Node) string {
	text, err := yaml.NewRNode(n).MarshalJSON()
	if err != nil {
		panic(err) // the node was parsed from an object that kustomize has encoded as JSON
	}
	return literal(string(text))
}

// literal returns the Helm expression for a map that is written as one line of YAML.
func literal(text string) string { return "(fromYaml `" + text + "`)" }
