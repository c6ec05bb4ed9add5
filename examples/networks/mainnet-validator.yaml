# One validator on a chain that others run. The validator and each sentry have their own StatefulSet and Service.
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: my-chain
spec:
  validators: 1
  chain:
    chainID: my-mainnet-1
    rpc: "http://{name}.{namespace}:26657"
    options: {bech32Prefix: my, denom: umy, gasPrice: 0.025umy}
    # These nodes show whether the chain continues while the validator is down.
    witnesses:
      - http://sentry-a:26657
      - http://sentry-b:26657
      - https://rpc.example.com
  workload:
    statefulSet: "{name}"
    names: [validator]
    followers:
      - {name: sentry-a, statefulSet: sentry-a, rpc: "http://sentry-a:26657"}
      - {name: sentry-b, statefulSet: sentry-b, rpc: "http://sentry-b:26657"}
  keys:
    # With a remote signer, this Secret has only pub_validator_key.json.
    secret: "{name}-keys"
    # Rollcall prepares each transaction, and you sign it outside the cluster.
    offline: true
  stake:
    # The self-delegation, if Rollcall ever stakes the validator.
    amount: 1000000umy
  safety:
    minValidators: 1
    maxValidators: 1
    protectDelegations: true
    # Measure this: the time from the pod's deletion to the validator's next signature.
    restartSeconds: 240
  drift:
    policy: report
