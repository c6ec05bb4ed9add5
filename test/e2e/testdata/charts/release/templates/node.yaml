apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-chaind
spec:
  serviceName: {{ .Release.Name }}-chaind
  replicas: 1
  updateStrategy: {type: {{ .Values.updateStrategy }}}
  selector:
    matchLabels: {{- include "node.selector" . | nindent 6 }}
  template:
    metadata: {{- include "node.metadata" . | nindent 6 }}
    spec:
      {{- include "node.spec" . | nindent 6 }}
            - {name: keys, mountPath: /node/config/node_key.json, subPath: node_key.json}
            - {name: keys, mountPath: /node/config/priv_validator_key.json, subPath: priv_validator_key.json}
      volumes:
        - {name: chain, configMap: {name: {{ .Values.chain }}}}
        - {name: keys, secret: {secretName: {{ .Values.keys }}}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "node.claim" . | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-chaind
spec:
  selector: {{- include "node.selector" . | nindent 4 }}
  ports: [{name: rpc, port: 26657, targetPort: rpc}]
