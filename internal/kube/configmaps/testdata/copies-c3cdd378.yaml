apiVersion: v1
data:
  operator.mnemonic: abandon abandon abandon abandon abandon abandon abandon abandon
    abandon abandon abandon about
  start.sh: |
    set -e
    H=/root/.demo
    if [ ! -f $H/config/config.toml ]; then
      demo-chain init $POD --home $H 2>/dev/null
      busybox cp /chain/genesis.json /chain/config.toml /keys/$POD/*.json $H/config/
    fi
    if [ -n "$LIFETIME" ]; then (busybox sleep $LIFETIME; kill 1) & fi
    exec demo-chain "$@" --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 --log_no_color
kind: ConfigMap
metadata:
  annotations:
    meta.helm.sh/release-name: node
    meta.helm.sh/release-namespace: untried-4lps
  creationTimestamp: "2027-01-09T22:52:33Z"
  labels:
    app.kubernetes.io/managed-by: Helm
  name: start
  namespace: untried-4lps
  resourceVersion: "1356"
  uid: 36ed7f33-4a05-4ee2-8519-907d2668d948
---
apiVersion: v1
data:
  operator.mnemonic: abandon abandon abandon abandon abandon abandon abandon abandon
    abandon abandon abandon about
  start.sh: |
    set -e
    H=/root/.demo
    if [ ! -f $H/config/config.toml ]; then
      demo-chain init $POD --home $H 2>/dev/null
      busybox cp /chain/genesis.json /chain/config.toml /keys/$POD/*.json $H/config/
    fi
    if [ -n "$LIFETIME" ]; then (busybox sleep $LIFETIME; kill 1) & fi
    exec demo-chain "$@" --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 --log_no_color
kind: ConfigMap
metadata:
  creationTimestamp: "2027-01-09T22:52:51Z"
  labels:
    app.kubernetes.io/part-of: rollcall
  name: start.rollcall-working
  namespace: untried-4lps
  ownerReferences:
  - apiVersion: apps/v1
    kind: StatefulSet
    name: validator
    uid: d5bcf30c-c84b-4236-aaa1-f9d48f30ef54
  resourceVersion: "1634"
  uid: ad1f600c-fc66-4d26-940e-5b730795fa9f
---
apiVersion: v1
data:
  GAS: 0stake
  PRUNING: default
kind: ConfigMap
metadata:
  annotations:
    meta.helm.sh/release-name: node
    meta.helm.sh/release-namespace: untried-4lps
  creationTimestamp: "2027-01-09T22:52:33Z"
  labels:
    app.kubernetes.io/managed-by: Helm
  name: node-settings
  namespace: untried-4lps
  resourceVersion: "1820"
  uid: bdd0ac0f-c89d-4ef4-b8b3-dd8986667bdf
---
apiVersion: v1
data:
  GAS: 0stake
  PRUNING: default
kind: ConfigMap
metadata:
  creationTimestamp: "2027-01-09T22:52:51Z"
  labels:
    app.kubernetes.io/part-of: rollcall
  name: node-settings.rollcall-working
  namespace: untried-4lps
  ownerReferences:
  - apiVersion: apps/v1
    kind: StatefulSet
    name: validator
    uid: d5bcf30c-c84b-4236-aaa1-f9d48f30ef54
  resourceVersion: "1633"
  uid: 0c420552-8efb-46a5-af78-f88a1c4aa359
---
apiVersion: v1
data:
  GAS: 0stake
  PRUNING: sometimes
kind: ConfigMap
metadata:
  creationTimestamp: "2027-01-09T22:53:22Z"
  labels:
    app.kubernetes.io/part-of: rollcall
  name: node-settings.rollcall-rejected
  namespace: untried-4lps
  ownerReferences:
  - apiVersion: apps/v1
    kind: StatefulSet
    name: validator
    uid: d5bcf30c-c84b-4236-aaa1-f9d48f30ef54
  resourceVersion: "1818"
  uid: 50e688fe-a7e8-47ba-a713-7770bc984086
