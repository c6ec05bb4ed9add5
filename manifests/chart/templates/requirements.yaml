{{- if and .Values.drainGuard.enabled (not (and .Values.watcher.enabled .Values.cronjob.enabled)) }}
{{- fail "drainGuard needs the watcher and the CronJob to reopen the budgets: add --set watcher.enabled=true,cronjob.enabled=true" }}
{{- end }}
{{- if and .Values.prometheusOperator.enabled (not .Values.watcher.enabled) }}
{{- fail "prometheusOperator needs the watcher, which serves the metrics: add --set watcher.enabled=true" }}
{{- end }}
