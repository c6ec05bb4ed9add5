# Written by `make generate` from internal/bootstrap/devnet/network.yaml, as every devnet's.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: validator
  labels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
spec:
  maxUnavailable: 1
  # A pod that isn't ready may still be needed for a quorum.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
