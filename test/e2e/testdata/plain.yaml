# A network as people write it by hand: a shell script starts the daemon, and the peers are pod DNS
# names. Only the block time differs from the daemon's default settings.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/component: validator}
  ports: [{name: p2p, port: 26656}, {name: rpc, port: 26657}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: start
data:
  start.sh: |
    set -e
    H=/home/node
    if [ ! -f $H/config/config.toml ]; then
      demo-chain init $POD --home $H
      # The first start needs a peer. Later starts take whatever the DNS answers.
      until [ $POD = validator-0 ] || busybox nslookup -type=a validator-0.nodes.$NAMESPACE.svc.cluster.local; do busybox sleep 1; done
    elif [ $POD = "$SLOW_POD" ]; then
      busybox sleep $SLOW_SECONDS
    fi
    busybox cp /cfg/genesis.json $H/config/
    for f in node_key priv_validator_key; do busybox cat /keys/$POD/$f.json >$H/config/$f.json; done
    busybox sed -i -e 's/^addr_book_strict = .*/addr_book_strict = false/' -e 's/^timeout_commit = .*/timeout_commit = "1s"/' $H/config/config.toml
    # The test's way to give the binary a defect.
    if [ -f $H/panic-height ] && [ -z "$FIXED" ]; then export DEMO_CHAIN_PANIC=$(busybox cat $H/panic-height); fi
    exec demo-chain start --home $H --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 \
      --p2p.persistent_peers $PEERS --minimum-gas-prices 0stake --log_no_color $FLAGS
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validator
spec:
  serviceName: nodes
  replicas: {{ .Validators }}
  podManagementPolicy: {{ .Policy }}
  selector:
    matchLabels: {app.kubernetes.io/component: validator}
  template:
    metadata:
      labels: {app.kubernetes.io/component: validator}
    spec:
      containers:
        - name: node
          image: {{ .Image }}
          command: [busybox, sh, /start/start.sh]
          env:
            - {name: HOME, value: /home/node}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PEERS, value: "{{ .Peers }}"}
            - {name: FLAGS, value: "{{ .Flags }}"}
            - {name: SLOW_POD, value: "{{ .SlowPod }}"}
            - {name: SLOW_SECONDS, value: "{{ .SlowSeconds }}"}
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
              {{- range $i := .Validators }}
              - secret:
                  name: validator-{{ $i }}-keys
                  items:
                    - {key: node_key.json, path: validator-{{ $i }}/node_key.json}
                    - {key: priv_validator_key.json, path: validator-{{ $i }}/priv_validator_key.json}
              {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
