# Written by `make generate` from internal/bootstrap/devnet/network.yaml, as every devnet's.
# Names for the pods. Nodes find their peers through them before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: validator
  labels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
  ports:
    - {name: p2p, port: 26656}
    - {name: rpc, port: 26657}
    - {name: rest, port: 1317}
    - {name: grpc, port: 9090}
    - {name: metrics, port: 26660}
---
# One address for clients: any node that is synced.
apiVersion: v1
kind: Service
metadata:
  name: validator-rpc
  labels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: rpc, rollcall.dev/network: demo}
spec:
  selector: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
  ports:
    - {name: rpc, port: 26657}
    - {name: rest, port: 1317}
    - {name: grpc, port: 9090}
