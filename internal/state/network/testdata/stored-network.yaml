apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  creationTimestamp: "2026-12-20T12:37:34Z"
  generation: 2
  managedFields:
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:spec:
        f:chain:
          f:adapter: {}
          f:chainID: {}
          f:options:
            f:bech32Prefix: {}
            f:denom: {}
          f:rpc: {}
        f:keys:
          f:secret: {}
        f:safety:
          f:maxValidators: {}
          f:minValidators: {}
          f:signedBlocks: {}
        f:stake:
          f:amount: {}
        f:workload:
          f:statefulSet: {}
    manager: kubectl
    operation: Apply
    time: "2026-12-20T12:37:34Z"
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:spec:
        f:token: {}
        f:validators: {}
    manager: rollcall
    operation: Update
    time: "2026-12-20T12:37:55Z"
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:status:
        .: {}
        f:bonded: {}
        f:conditions:
          .: {}
          k:{"type":"Ready"}:
            .: {}
            f:lastTransitionTime: {}
            f:message: {}
            f:observedGeneration: {}
            f:reason: {}
            f:status: {}
            f:type: {}
          k:{"type":"Reconciling"}:
            .: {}
            f:lastTransitionTime: {}
            f:message: {}
            f:observedGeneration: {}
            f:reason: {}
            f:status: {}
            f:type: {}
          k:{"type":"Stalled"}:
            .: {}
            f:lastTransitionTime: {}
            f:message: {}
            f:observedGeneration: {}
            f:reason: {}
            f:status: {}
            f:type: {}
        f:height: {}
        f:lastOperation:
          .: {}
          f:finishedAt: {}
          f:message: {}
          f:phase: {}
          f:plan: {}
          f:run:
            .: {}
            f:apiVersion: {}
            f:kind: {}
            f:name: {}
            f:uid: {}
          f:startedAt: {}
          f:step: {}
          f:token: {}
          f:type: {}
          f:user: {}
          f:validators: {}
        f:observedGeneration: {}
        f:revision: {}
        f:roster: {}
        f:selector: {}
        f:signing: {}
        f:token: {}
        f:validators: {}
    manager: rollcall
    operation: Update
    subresource: status
    time: "2026-12-20T12:38:14Z"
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
  safety:
    faultBudget: 1
    maxValidators: 16
    minValidators: 4
    signedBlocks: 5
  stake:
    amount: 100000000stake
  token: 1
  validators: 5
  workload:
    statefulSet: validator
status:
  bonded: 5
  conditions:
  - lastTransitionTime: "2026-12-20T12:38:14Z"
    message: 'scale-up to 5 validators done at height 29: 5 bonded, 5 signing'
    observedGeneration: 2
    reason: Succeeded
    status: "False"
    type: Reconciling
  - lastTransitionTime: "2026-12-20T12:37:53Z"
    message: 'scale-up to 5 validators done at height 29: 5 bonded, 5 signing'
    observedGeneration: 2
    reason: Succeeded
    status: "False"
    type: Stalled
  - lastTransitionTime: "2026-12-20T12:38:14Z"
    message: all 5 validators are in consensus and sign
    observedGeneration: 2
    reason: AllSigning
    status: "True"
    type: Ready
  height: 29
  lastOperation:
    finishedAt: "2026-12-20T12:38:14Z"
    message: 'scale-up to 5 validators done at height 29: 5 bonded, 5 signing'
    phase: Succeeded
    plan: '{"operation":"scale-up","wanted":5,"replicas":4,"height":11,"changes":[{"ordinal":4,"pod":"validator-4","address":"E0F04A32DA6B9FFC52EDE453140E6007EEB812B9","power":100,"state":"Unstaked","transaction":"stake"}],"batches":[{"ordinals":[4],"before":{"Total":400,"Live":400},"during":{"Total":500,"Live":400},"after":{"Total":500,"Live":500}}],"removed":null,"added":["validator-4"],"blockInterval":"2.506s"}'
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
  observedGeneration: 2
  revision: 13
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
    operator: cosmosvaloper1jgr0hhav6cxsllky4mnntvym95fkyzhckcylv5
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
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
  signing: 5
  token: 1
  validators: 5
