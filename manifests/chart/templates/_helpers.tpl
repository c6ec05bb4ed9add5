{{/* The image of the steps. A tag or a digest in the values replaces the digest of the release. */}}
{{- define "rollcall.image" -}}
{{- $image := .Values.image -}}
{{- $digest := $image.digest -}}
{{- if not $image.tag -}}
{{- $digest = default (index .Chart.Annotations "rollcall.dev/image-digest") $digest -}}
{{- end -}}
{{ $image.repository }}
{{- if or $image.tag (not $digest) }}:{{ default .Chart.AppVersion $image.tag }}{{ end }}
{{- with $digest }}@{{ . }}{{ end }}
{{- end }}

{{/* "true" if the WorkflowTemplates are installed. The API group alone may belong to Argo CD. */}}
{{- define "rollcall.argo" -}}
{{- $enabled := toString .Values.argo.enabled -}}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") (.Capabilities.APIVersions.Has "argoproj.io/v1alpha1/WorkflowTemplate")) -}}
true
{{- end -}}
{{- end }}

{{/* "true" if the PodMonitor and the alerts are installed. */}}
{{- define "rollcall.prometheusOperator" -}}
{{- $enabled := toString .Values.prometheusOperator.enabled -}}
{{- $apis := .Capabilities.APIVersions -}}
{{- $detected := and ($apis.Has "monitoring.coreos.com/v1/PrometheusRule") ($apis.Has "monitoring.coreos.com/v1/PodMonitor") -}}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") $detected .Values.watcher.enabled) -}}
true
{{- end -}}
{{- end }}

{{/* The scheduling fields of a pod, or of a template of a workflow. */}}
{{- define "rollcall.scheduling" -}}
{{- range $field, $value := pick .Values "nodeSelector" "affinity" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The JSON of a list of maps, merged. A later field replaces an earlier one as a whole, even with false or 0. */}}
{{- define "rollcall.merged" -}}
{{- $all := dict -}}
{{- range . }}{{ range $key, $value := . }}{{ $_ := set $all $key $value }}{{ end }}{{ end -}}
{{ toJson $all }}
{{- end }}

{{/* The JSON of a pod's security context. The arguments are the chart's context and the default. */}}
{{- define "rollcall.podSecurity" -}}
{{- $values := (first .).Values -}}
{{- $default := last . -}}
{{- if $values.openshift.enabled }}{{ $default = omit $default "runAsUser" "runAsGroup" "fsGroup" }}{{ end -}}
{{ include "rollcall.merged" (list $default $values.podSecurityContext) }}
{{- end }}

{{/* The JSON of the ConfigMap rollcall-settings. It passes the values for pods to the steps that create pods. */}}
{{- define "rollcall.settings" -}}
{{- $pods := dict -}}
{{- range $key, $value := dict "labels" .Values.podLabels "annotations" .Values.podAnnotations "pullResources" .Values.pullResources "resyncResources" .Values.resyncJob.resources }}
{{- if $value }}{{ $_ := set $pods $key $value }}{{ end }}
{{- end -}}
{{ include "rollcall.merged" (list (ternary dict (dict "ROLLCALL_HELPER_PODS" (toJson $pods)) (empty $pods)) .Values.settings) }}
{{- end }}
