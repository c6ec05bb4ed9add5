# All validators of a testnet, as the pods of StatefulSet "validator". Rollcall acts on each edit without a command.
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: my-chain
spec:
  # A change of this count starts and stakes validators, or unstakes and stops them.
  validators: 4
  chain:
    chainID: my-testnet-1
    # Each pod's own address, through the StatefulSet's headless Service.
    rpc: "http://{pod}.validator.{namespace}:26657"
    options: {bech32Prefix: my, denom: umy, gasPrice: 0.025umy}
  workload:
    statefulSet: validator
  keys:
    secret: "{pod}-keys" # has priv_validator_key.json
    operatorSecret: "{pod}-operator" # has operator.mnemonic; no pod mounts it
  stake:
    amount: 100000000umy
  safety:
    maxValidators: 10
    unjail: true
  drift:
    # Reverts a manual change of the StatefulSet's replicas, and a stake or an unstake with the chain's CLI.
    policy: restore
    # Deploys a changed pod template to one validator at a time.
    templates: roll
  # The image for the upgrade plan "v2", once governance has approved it.
  upgrades:
    - {name: v2, image: "registry.example.com/chain:v2"}
