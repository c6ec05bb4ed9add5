{{- range $role, $peerRoles := dict "validator" (list "sentry") "sentry" (list "validator" "sentry") }}
{{- $ids := get $.Values.nodeIDs $role }}
{{- if not $ids }}
{{- fail (printf "nodeIDs.%s is empty: run prepare.sh, and add -f out/sentries/values.yaml" $role) }}
{{- end }}
{{- $peers := list }}
{{- range $peerRole := $peerRoles }}
{{- range $i, $id := get $.Values.nodeIDs $peerRole }}
{{- $peers = append $peers (printf "%s@p2p-%s-%d:26656" $id $peerRole $i) }}
{{- end }}
{{- end }}
{{- $labels := dict "app.kubernetes.io/instance" $.Release.Name "app.kubernetes.io/component" $role }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $role }}
spec:
  serviceName: nodes
  {{- if and (eq $role "validator") $.Values.initialValidators }}
  replicas: {{ dig "spec" "replicas" $.Values.initialValidators (lookup "apps/v1" "StatefulSet" $.Release.Namespace $role) }}
  {{- else }}
  replicas: {{ len $ids }}
  {{- end }}
  podManagementPolicy: Parallel
  {{- with $.Values.updateStrategy }}
  updateStrategy: {{ toJson . }}
  {{- end }}
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
    spec:
      securityContext: {fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm: {topologyKey: {{ . }}, labelSelector: {matchLabels: {{ toJson $labels }}}}
            {{- end }}
      containers:
        - name: node
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag }}
          command: [busybox, sh, /start/start.sh]
          args: [start, --home, /home/node, --pruning, {{ quote $.Values.pruning }}]
          env:
            - {name: HOME, value: /home/node}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PEERS, value: {{ join "," $peers | quote }}}
          ports: [{name: p2p, containerPort: 26656}, {name: rpc, containerPort: 26657}]
          readinessProbe: {httpGet: {path: /health, port: rpc}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /home/node}
            - {name: start, mountPath: /start}
            - {name: genesis, mountPath: /genesis}
            - {name: keys, mountPath: /keys}
      volumes:
        - {name: start, configMap: {name: start}}
        - {name: genesis, configMap: {name: genesis}}
        - name: keys
          projected:
            sources:
              {{- range $i, $_ := $ids }}
              - secret:
                  name: {{ $role }}-{{ $i }}-keys
                  items:
                    - {key: node_key.json, path: {{ $role }}-{{ $i }}/node_key.json}
                    {{- if eq $role "validator" }}
                    - {key: priv_validator_key.json, path: {{ $role }}-{{ $i }}/priv_validator_key.json}
                    {{- end }}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $.Values.storage }}}}
{{- end }}
