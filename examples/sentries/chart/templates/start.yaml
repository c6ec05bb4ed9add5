apiVersion: v1
kind: ConfigMap
metadata:
  name: start
data:
  start.sh: {{ .Files.Get "files/start.sh" | quote }}
