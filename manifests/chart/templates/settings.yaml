{{- with include "rollcall.settings" . | fromJson }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: rollcall-settings
  namespace: {{ quote $.Release.Namespace }}
  labels:
    app.kubernetes.io/name: rollcall
    app.kubernetes.io/part-of: rollcall
data: {{ toJson . }}
{{- end }}
