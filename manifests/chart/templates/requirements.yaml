{{- if and (include "rollcall.prometheusOperator" .) (not .Values.watcher.enabled) }}
{{- fail "prometheusOperator needs the watcher, which serves the metrics: add --set watcher.enabled=true" }}
{{- end }}
{{- if and .Values.backup.schedule (not (and .Values.backup.claim .Values.backup.recipients)) }}
{{- fail "backup.schedule needs a claim for the files and a recipient for the keys: add --set backup.claim=NAME,backup.recipients={age1...}" }}
{{- end }}
