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

{{/* The scheduling fields of a pod, or of a template of a workflow. */}}
{{- define "rollcall.scheduling" -}}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
