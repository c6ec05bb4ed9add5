# A chain without x/staking. Rollcall watches, rolls, upgrades and recovers the validators, but sends no transaction,
# so the network needs neither a stake nor operator keys.
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: my-chain
spec:
  validators: 4
  chain:
    chainID: my-chain-1
    rpc: "http://{pod}.validator.{namespace}:26657"
    options: {bech32Prefix: my, validatorSet: consensus}
  workload:
    statefulSet: validator
  drift:
    policy: report
