apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: demo
  # The demo lets Kubernetes roll out a changed template; see components/demo/small.yaml.
  annotations: {rollcall.dev/automatic-rollouts: "true", rollcall.dev/disposable: "true"}
spec:
  validators: 4
  chain:
    adapter: cosmos
    chainID: rollcall-demo-1
    rpc: "http://{pod}.validator.{namespace}:26657"
    options:
      bech32Prefix: cosmos
      denom: stake
  workload:
    statefulSet: validator
  keys:
    secret: "{pod}-keys"
  stake:
    amount: 100000000stake
  safety:
    minValidators: 4
    maxValidators: 16
    signedBlocks: 5
  # The tokens are generated, so reconcile may undo a stake or an unstake that was made with the chain's CLI.
  drift:
    restoreStakes: true
