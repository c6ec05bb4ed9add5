# Each validator is a Helm release with a StatefulSet and a Service NAME-node, and a Secret NAME-keys.
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: my-chain
spec:
  validators: 4
  chain:
    chainID: my-chain-1
    rpc: "http://{name}-node.{namespace}:26657"
    options: {bech32Prefix: my, denom: umy}
  workload:
    statefulSet: "{name}-node"
    # In the order of joining. After you install erin's release, "kubectl rollcall scale 5" stakes it.
    names: [alice, bob, carol, dave, erin]
    # A validator whose objects have other names.
    nodes:
      - {name: bob, statefulSet: legacy, rpc: "http://legacy:26657", secret: legacy-keys}
  keys:
    secret: "{name}-keys"
  stake:
    amount: 100000000umy
  safety:
    # Refuses a change of the members after which the loss of one zone would halt the chain. This needs four zones.
    survive: zone
  drift:
    policy: report
