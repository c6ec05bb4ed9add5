{{- define "scripted.tuning" -}}
tuning-{{ toJson .Values.tuning | sha256sum | trunc 6 }}
{{- end }}
