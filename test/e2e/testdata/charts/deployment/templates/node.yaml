apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-validator
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "node.selector" . | nindent 6 }}
  template:
    metadata: {{- include "node.metadata" . | nindent 6 }}
    spec:
      {{- include "node.spec" . | nindent 6 }}
            - {name: keys, mountPath: /node/config/node_key.json, subPath: node_key.json}
            - {name: keys, mountPath: /node/config/priv_validator_key.json, subPath: priv_validator_key.json}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: {{ .Release.Name }}-data}}
        - {name: chain, configMap: {name: {{ .Values.chain }}}}
        - {name: keys, configMap: {name: {{ .Values.keys }}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-data
spec: {{- include "node.claim" . | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-validator
spec:
  selector: {{- include "node.selector" . | nindent 4 }}
  publishNotReadyAddresses: true
  ports: [{name: http, port: 80, targetPort: rpc}]
