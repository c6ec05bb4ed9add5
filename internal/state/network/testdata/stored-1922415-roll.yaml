apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  creationTimestamp: "2026-12-20T12:37:34Z"
  generation: 2
  name: demo
  namespace: rollcall-demo
  resourceVersion: "755"
  uid: bbc9f9ed-4ff1-481d-9f4e-56f7ada66fc9
spec:
  chain:
    adapter: cosmos
    chainID: rollcall-demo-1
    options:
      bech32Prefix: cosmos
      denom: stake
    rpc: http://{pod}.validator.{namespace}:26657
  drift:
    policy: adopt
  keys:
    consensusEntry: priv_validator_key.json
    operatorEntry: operator.mnemonic
    secret: '{pod}-keys'
  lock:
    ttlSeconds: 180
  retired:
  - validator-1
  safety:
    faultBudget: 1
    maxValidators: 16
    minValidators: 4
    signedBlocks: 5
  stake:
    amount: 100000000stake
  token: 2
  validators: 4
  wanted: 4
  workload:
    statefulSet: validator
status:
  bonded: 4
  conditions:
  - lastTransitionTime: "2026-12-26T05:00:36Z"
    message: roll is running
    observedGeneration: 2
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2026-12-20T12:37:53Z"
    message: roll is running
    observedGeneration: 2
    reason: Operation
    status: "False"
    type: Stalled
  - lastTransitionTime: "2026-12-20T12:38:14Z"
    message: all 4 validators are in consensus and sign
    observedGeneration: 2
    reason: AllSigning
    status: "True"
    type: Ready
  height: 46
  history:
  - finishedAt: "2026-12-21T09:00:00Z"
    message: 'remove to 4 validators done at height 46: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: remove
      uid: remove
    startedAt: "2026-12-21T09:00:00Z"
    step: save-state
    token: 2
    type: remove
    user: demo
    validators: 4
  - finishedAt: "2026-12-20T12:38:14Z"
    message: 'scale-up to 5 validators done at height 29: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-l754q
      uid: 4132406a-9158-47c0-a6ef-47b6e3fd8e10
    startedAt: "2026-12-20T12:37:53Z"
    step: save-state
    token: 1
    type: scale-up
    user: demo
    validators: 5
  jailed: 0
  lastOperation:
    phase: Running
    plan: '{"operation":"roll","wanted":0,"replicas":0,"height":0,"changes":null,"batches":null,"removed":null,"added":null,"asked":{},"blockInterval":""}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll
      uid: roll
    startedAt: "2026-12-21T09:00:00Z"
    step: plan
    token: 3
    type: roll
    user: demo
    validators: 4
  lockHolder: 'demo: roll'
  manifests:
  - by: rollcall
    validators: 4
  observedGeneration: 2
  retired:
  - validator-1
  revision: 14
  roster:
  - address: EC6F16B47F099856759364BD8C00468169AC458E
    joinedHeight: 19
    operator: cosmosvaloper1afzs0pyt3ke6u3sv5gplr70q6lfca5gurjal8w
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
  - address: 6E66A2D977D1048E816BA0DF104F0479F5ECDCF3
    joinedHeight: 19
    leftHeight: 40
    operator: cosmosvaloper1jgr0hhav6cxsllky4mnntvym95fkyzhckcylv5
    ordinal: 1
    state: Unstaking
  - address: 39F2E98C54EF2D6FDC86D58497973E73B6CC39FA
    joinedHeight: 19
    operator: cosmosvaloper1tsafrne2apqyzufnq5pmtay9gw3e36rq3ykv08
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
  - address: BFE3E9D81FBFCBAF88BACFD82F0A83931789ABAE
    joinedHeight: 19
    operator: cosmosvaloper1cpxzvhzxfufhmn7jrvjc7sl924yhhuhvg94ka8
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
  - address: E0F04A32DA6B9FFC52EDE453140E6007EEB812B9
    joinedHeight: 24
    operator: cosmosvaloper1h3a4yl4v0sudc3q3465wr66an7jrakkerv4e86
    ordinal: 4
    power: 100
    signing: true
    state: Bonded
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
  signing: 4
  token: 3
  validators: 4
  wanted: 4
