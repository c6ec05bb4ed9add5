# The nodes of one validator, without rollcall-node. They use a remote signer unless their Secret has
# the private key.
apiVersion: v1
kind: ConfigMap
metadata:
  name: start
data:
  start.sh: |
    set -e
    H=/home/node
    [ -f $H/config/config.toml ] || demo-chain init $POD --home $H
    busybox cp /cfg/genesis.json $H/config/
    busybox cat /keys/$POD.json >$H/config/node_key.json
    if [ -f /keys/priv_validator_key.json ]; then
      busybox cat /keys/priv_validator_key.json >$H/config/priv_validator_key.json
    else
      busybox rm -f $H/config/priv_validator_key.json
      FLAGS="--priv_validator_laddr tcp://0.0.0.0:26659 $FLAGS"
    fi
    busybox sed -i -e 's/^addr_book_strict = .*/addr_book_strict = false/' -e 's/^timeout_commit = .*/timeout_commit = "{{ .BlockTime }}"/' $H/config/config.toml
    exec demo-chain start --home $H --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 \
      --p2p.persistent_peers $PEERS --minimum-gas-prices 0stake --log_no_color $FLAGS
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "{{ .Name }}-node"
spec:
  serviceName: nodes
  replicas: {{ .Replicas }}
  updateStrategy: {rollingUpdate: {partition: 1000}}
  selector:
    matchLabels: {app.kubernetes.io/instance: "{{ .Name }}"}
  template:
    metadata:
      labels: {app.kubernetes.io/component: validator, app.kubernetes.io/instance: "{{ .Name }}"}
    spec:
      containers:
        - name: node
          image: "{{ .Image }}"
          command: [busybox, sh, /start/start.sh]
          env:
            - {name: HOME, value: /home/node}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PEERS, value: "{{ .Peers }}"}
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
        - {name: keys, secret: {secretName: "{{ .Name }}-keys"}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
