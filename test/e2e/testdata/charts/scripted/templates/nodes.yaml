apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validator
spec:
  serviceName: nodes
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}
  persistentVolumeClaimRetentionPolicy: {whenScaled: {{ .Values.whenScaled }}}
  selector:
    matchLabels: {app.kubernetes.io/component: validator}
  template:
    metadata:
      labels: {app.kubernetes.io/component: validator}
      {{- if not .Values.hidden }}
      annotations: {checksum/settings: {{ toJson .Values.settings | sha256sum | quote }}}
      {{- end }}
    spec:
      {{- if .Values.restricted }}
      securityContext: {runAsNonRoot: true, runAsUser: 1025, fsGroup: 1025, seccompProfile: {type: RuntimeDefault}}
      {{- else }}
      # As in most chains' images, the node can write to the container's own file system.
      securityContext: {runAsUser: 0}
      {{- end }}
      containers:
        - name: node
          image: {{ .Values.image }}
          command: [busybox, sh, /start/start.sh]
          {{- if not .Values.hidden }}
          args: [start, --home, {{ .Values.home }}, --minimum-gas-prices, $(GAS), --pruning, $(PRUNING), --query-gas-limit, $(GAS_LIMIT)]
          envFrom:
            - configMapRef: {name: node-settings}
            - configMapRef: {name: {{ include "scripted.tuning" . }}}
          {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- range $name, $value := .Values.env }}
            - {name: {{ $name }}, value: {{ quote $value }}}
            {{- end }}
          ports: [{name: p2p, containerPort: 26656}, {name: rpc, containerPort: 26657}, {name: rest, containerPort: 1317}]
          readinessProbe: {httpGet: {path: /health, port: rpc}, periodSeconds: 2, timeoutSeconds: 5}
          {{- with .Values.livenessProbe }}
          livenessProbe: {{ toJson . }}
          {{- end }}
          {{- if .Values.restricted }}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          {{- end }}
          resources: {requests: {cpu: 10m}}
          volumeMounts:
            {{- if .Values.scratchHome }}
            - {name: home, mountPath: {{ .Values.home }}}
            {{- end }}
            - {name: data, mountPath: {{ .Values.claimPath }}}
            - {name: start, mountPath: /start}
            - {name: chain, mountPath: /chain}
            - {name: keys, mountPath: /keys}
            {{- if .Values.hidden }}
            - {name: settings, mountPath: /settings}
            - {name: tuning, mountPath: /tuning}
            {{- end }}
      volumes:
        {{- if .Values.scratchHome }}
        - {name: home, emptyDir: {}}
        {{- end }}
        - {name: start, configMap: {name: start}}
        - {name: chain, configMap: {name: chain}}
        {{- if .Values.hidden }}
        - {name: settings, configMap: {name: node-settings}}
        - {name: tuning, configMap: {name: {{ include "scripted.tuning" . }}}}
        {{- end }}
        - name: keys
          projected:
            sources:
              {{- range $i := until (int .Values.replicas) }}
              - secret:
                  name: validator-{{ $i }}-keys
                  optional: {{ $.Values.keysOnVolume }}
                  items:
                    - {key: node_key.json, path: validator-{{ $i }}/node_key.json}
                    - {key: priv_validator_key.json, path: validator-{{ $i }}/priv_validator_key.json}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [{{ .Values.accessMode }}]
        resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/component: validator}
  ports: [{name: rpc, port: 26657}]
