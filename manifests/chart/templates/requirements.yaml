{{- if and .Values.drainGuard.enabled (not (and .Values.watcher.enabled .Values.cronjob.enabled)) }}
{{- fail "drainGuard needs the watcher and the CronJob to reopen the budgets: add --set watcher.enabled=true,cronjob.enabled=true" }}
{{- end }}
{{- if and .Values.prometheusOperator.enabled (not .Values.watcher.enabled) }}
{{- fail "prometheusOperator needs the watcher, which serves the metrics: add --set watcher.enabled=true" }}
{{- end }}
{{- if and .Values.backup.schedule (not (and .Values.backup.claim .Values.backup.recipients)) }}
{{- fail "backup.schedule needs a claim for the files and a recipient for the keys: add --set backup.claim=NAME,backup.recipients={age1...}" }}
{{- end }}
