apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: demo
  # The demo lets Kubernetes roll out a changed template; see components/demo/small.yaml.
  annotations: {rollcall.dev/automatic-rollouts: "true", rollcall.dev/disposable: "true"}
spec:
  validators: 4
  chain:
    chainID: rollcall-demo-1
    rpc: "http://{pod}.validator.{namespace}:26657"
    options: {bech32Prefix: cosmos, denom: stake}
  workload:
    statefulSet: "{name}-node"
    names: [validator-0, validator-1, validator-2, validator-3, validator-4, validator-5, validator-6, validator-7]
    template: validator-0-node
  keys: {secret: "{name}-keys"}
  stake: {amount: 100000000stake}
  safety: {maxValidators: 8}
  drift: {restoreStakes: true}
