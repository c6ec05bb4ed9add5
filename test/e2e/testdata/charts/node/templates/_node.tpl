{{- define "node.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "node.metadata" -}}
labels:
  {{- include "node.selector" . | nindent 2 }}
  app.kubernetes.io/component: {{ .Values.component }}
  app.kubernetes.io/version: {{ .Chart.Version }}
annotations: {{ toJson .Values.podAnnotations }}
{{- end }}

{{- /* The pod's spec. It ends within the node's volumeMounts, so a chart continues with the mounts of its keys. */ -}}
{{- define "node.spec" -}}
terminationGracePeriodSeconds: 10
initContainers:
  # Creates the signing state on a new volume, and keeps an existing one.
  - name: init
    image: {{ .Values.image }}
    args: [init, node, --overwrite, --home=/node]
    env: [{name: HOME, value: /node}]
    volumeMounts: [{name: data, mountPath: /node}]
containers:
  - name: node
    image: {{ .Values.image }}
    args:
      - start
      - --home=/node
      - --rpc.laddr=tcp://{{ .Values.rpcHost }}:26657
      - --api.enable
      - --api.address=tcp://0.0.0.0:1317
      - --minimum-gas-prices={{ .Values.gasPrices | default "0.001uadopt" }}
      - --log_no_color
    env:
      - {name: HOME, value: /node}
      - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    resources: {requests: {cpu: 10m}}
    ports:
      - {name: p2p, containerPort: 26656}
      - {name: rpc, containerPort: 26657}
    readinessProbe: {httpGet: {path: /health, port: rpc}, periodSeconds: 2, timeoutSeconds: 5}
    volumeMounts:
      - {name: data, mountPath: /node}
      - {name: chain, mountPath: /node/config/genesis.json, subPath: genesis.json}
      - {name: chain, mountPath: /node/config/config.toml, subPath: config.toml}
{{- end }}

{{- define "node.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: 1Gi}}
{{- end }}
