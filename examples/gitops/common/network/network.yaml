apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: my-chain
spec:
  validators: 4
  drift:
    # Reconcile pauses the StatefulSets' rollouts, and deploys each committed pod template to one node at a time.
    templates: roll
    # Stake moves only by command. With restore, a commit of the count also stakes or unstakes.
    policy: report
  chain:
    chainID: my-chain
    rpc: "http://{pod}.nodes.{namespace}:26657"
    options: {bech32Prefix: cosmos, denom: stake}
  workload:
    statefulSet: validator
    followers:
      - {name: sentry-0, statefulSet: sentry, rpc: "http://{pod}.nodes.{namespace}:26657"}
      - {name: sentry-1, statefulSet: sentry, replica: 1, rpc: "http://{pod}.nodes.{namespace}:26657"}
      - {name: rpc-0, statefulSet: rpc, rpc: "http://{pod}.nodes.{namespace}:26657"}
  keys:
    secret: "{pod}-keys"
    operatorSecret: "{pod}-operator"
  stake:
    amount: 100000000stake
  safety:
    maxValidators: 5
