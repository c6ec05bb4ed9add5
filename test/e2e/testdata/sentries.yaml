# StatefulSets whose nodes connect only to the peers that they list. Every pod has the label by which the
# test's chain reader finds nodes, whether it signs or not.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/component: validator}
  ports: [{name: rpc, port: 26657}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: start
data:
  start.sh: |
    set -e
    setting() { busybox sed -i "s|^$1 = .*|$1 = $2|" $HOME/config/config.toml; }
    if [ ! -f $HOME/config/config.toml ]; then
      {{ .Binary }} init $POD --chain-id {{ .ChainID }} --home $HOME >/dev/null 2>&1
      for f in /cfg/genesis.json /keys/$POD/*.json; do busybox cat $f >$HOME/config/${f##*/}; done
      setting pex false
      setting addr_book_strict false
      setting allow_duplicate_ip true
      setting flush_throttle_timeout '"10ms"'
      setting timeout_propose '"2s"'
      for step in prevote precommit commit; do setting timeout_$step '"1s"'; done
    fi
    # The test's way to give the binary a defect.
    if [ -f $HOME/defect ] && [ "$RELEASE" != fixed ]; then . $HOME/defect; fi
    exec {{ .Binary }} "$@" --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 \
      --p2p.persistent_peers $PEERS --minimum-gas-prices 0{{ .Denom }} --log_no_color $FLAGS
{{- range $set := .Sets }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Name }}
spec:
  serviceName: nodes
  replicas: {{ .Replicas }}
  podManagementPolicy: Parallel
  updateStrategy: {rollingUpdate: {partition: 1000}}
  selector:
    matchLabels: {app: {{ .Name }}}
  template:
    metadata:
      labels: {app: {{ .Name }}, app.kubernetes.io/component: validator}
    spec:
      containers:
        - name: node
          image: {{ $.Image }}
          command: [busybox, sh, /start/start.sh]
          args: [start, --home, /home/node]
          env:
            - {name: HOME, value: /home/node}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PEERS, value: "{{ index $.Peers .Name }}"}
          ports: [{name: p2p, containerPort: 26656}, {name: rpc, containerPort: 26657}]
          readinessProbe: {httpGet: {path: /health, port: rpc}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {cpu: 10m}}
          volumeMounts:
            - {name: data, mountPath: /home/node}
            - {name: start, mountPath: /start}
            - {name: chain, mountPath: /cfg}
            - {name: keys, mountPath: /keys}
      volumes:
        - {name: start, configMap: {name: start}}
        - {name: chain, configMap: {name: chain}}
        - name: keys
          projected:
            sources:
              {{- range $i := .Replicas }}
              - secret:
                  name: {{ $set.Name }}-{{ $i }}-keys
                  items:
                    - {key: node_key.json, path: {{ $set.Name }}-{{ $i }}/node_key.json}
                    {{- if $set.Power }}
                    - {key: priv_validator_key.json, path: {{ $set.Name }}-{{ $i }}/priv_validator_key.json}
                    {{- end }}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
{{- end }}
