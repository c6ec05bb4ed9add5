apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}-headless
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "node.selector" . | nindent 6 }}
  template:
    metadata: {{- include "node.metadata" . | nindent 6 }}
    spec:
      {{- include "node.spec" . | nindent 6 }}
            - {name: keys, mountPath: /node/config/node_key.json, subPathExpr: $(POD_NAME)/node_key.json}
            - {name: keys, mountPath: /node/config/priv_validator_key.json, subPathExpr: $(POD_NAME)/priv_validator_key.json}
      volumes:
        - {name: chain, configMap: {name: {{ .Values.chain }}}}
        - name: keys
          projected:
            sources:
              {{- range $i := until (int .Values.secrets) }}
              - secret:
                  name: signing-{{ $i }}
                  items:
                    - {key: node_key.json, path: {{ $.Release.Name }}-{{ $i }}/node_key.json}
                    - {key: priv_validator_key.json, path: {{ $.Release.Name }}-{{ $i }}/priv_validator_key.json}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "node.claim" . | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "node.selector" . | nindent 4 }}
  ports: [{name: rpc, port: 26657}]
