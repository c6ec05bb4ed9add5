apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2027-01-05T14:18:25Z"
  generation: 4
  managedFields:
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:metadata:
        f:annotations:
          f:rollcall.dev/automatic-rollouts: {}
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
    time: "2027-01-05T14:18:25Z"
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:spec:
        f:token: {}
        f:wanted: {}
    manager: rollcall
    operation: Update
    time: "2027-01-05T14:19:39Z"
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:status:
        .: {}
        f:block:
          .: {}
          f:height: {}
          f:time: {}
        f:bonded: {}
        f:conditions:
          .: {}
          k:{"type":"Drifted"}:
            .: {}
            f:lastTransitionTime: {}
            f:message: {}
            f:observedGeneration: {}
            f:reason: {}
            f:status: {}
            f:type: {}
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
        f:history: {}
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
        f:manifests: {}
        f:members: {}
        f:observedGeneration: {}
        f:provenRevisions: {}
        f:revision: {}
        f:roster: {}
        f:selector: {}
        f:signing: {}
        f:token: {}
        f:validators: {}
        f:wanted: {}
    manager: rollcall
    operation: Update
    subresource: status
    time: "2027-01-05T14:20:04Z"
  name: demo
  namespace: rollcall-demo
  resourceVersion: "1167"
  uid: c216230f-4d58-460e-bec4-d4c696c44d4c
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
    publicEntry: pub_validator_key.json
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
  token: 2
  validators: 5
  wanted: 5
  workload:
    statefulSet: validator
status:
  block:
    height: 46
    time: "2027-01-05T14:19:50.864105346Z"
  bonded: 5
  conditions:
  - lastTransitionTime: "2027-01-05T14:19:19Z"
    message: all 5 validators are in the consensus set and signing
    observedGeneration: 4
    reason: AllSigning
    status: "True"
    type: Ready
  - lastTransitionTime: "2027-01-05T14:19:28Z"
    message: 'no drift: 4 validators are in the desired state at height 26'
    observedGeneration: 4
    reason: AsWanted
    status: "False"
    type: Drifted
  - lastTransitionTime: "2027-01-05T14:20:04Z"
    message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
    observedGeneration: 4
    reason: Succeeded
    status: "False"
    type: Reconciling
  - lastTransitionTime: "2027-01-05T14:19:11Z"
    message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
    observedGeneration: 4
    reason: Succeeded
    status: "False"
    type: Stalled
  height: 55
  history:
  - finishedAt: "2027-01-05T14:19:19Z"
    message: 'scale-up to 4 validators done at height 20: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: repair-demo-1
      uid: b92f5320-eafb-4501-8157-7ef2c8b24281
    startedAt: "2027-01-05T14:19:11Z"
    step: save-state
    token: 1
    type: scale-up
    user: watch
    validators: 4
  lastOperation:
    finishedAt: "2027-01-05T14:20:04Z"
    message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
    phase: Succeeded
    plan: '{"operation":"scale-up","wanted":5,"replicas":4,"height":35,"changes":[{"ordinal":4,"pod":"validator-4","address":"41F41093106BA00D8AC1C0C2F4C1D8C9DDE06CF4","power":100,"state":"Unstaked","transaction":"stake"}],"batches":[{"ordinals":[4],"before":{"Total":400,"Live":400},"during":{"Total":500,"Live":400},"after":{"Total":500,"Live":500}}],"removed":null,"added":["validator-4"],"blockInterval":"1.428s"}'
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-cdjqr
      uid: 607fed94-6bcb-40a4-acf6-5dc0b0ea9fcd
    startedAt: "2027-01-05T14:19:33Z"
    step: save-state
    token: 2
    type: scale-up
    user: admin
    validators: 5
  manifests:
  - by: rollcall
    validators: 5
  - by: kubectl
    validators: 4
  - by: rollcall
    validators: 4
  members:
  - validator-0
  - validator-1
  - validator-2
  - validator-3
  - validator-4
  observedGeneration: 4
  provenRevisions:
    validator-0: validator-868ff6b657
    validator-1: validator-868ff6b657
    validator-2: validator-868ff6b657
    validator-3: validator-868ff6b657
    validator-4: validator-868ff6b657
  revision: 29
  roster:
  - address: 558210EC09C7BD6C5F74FBFE622ED3D49DE054C4
    joinedHeight: 1
    operator: cosmosvaloper1v04w27wh6jrcnz7wvm5ctp46ujcw9drsgyjugd
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
  - address: F1350C6AD785061DDAD6E4911186A01CE29077D6
    joinedHeight: 1
    operator: cosmosvaloper1y2as20m06lumnfzhl38z5y8xr0wcar6z7yvzpf
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
  - address: 2123D77DBE0D91F4AEBB2BD6A7B424A7285CCB8B
    joinedHeight: 1
    operator: cosmosvaloper16xah48ayth35qzr672kw5hmrvvqrwyq8yypyjk
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
  - address: 1C0169890603D74AEE3895CB4FD352E2FBE83F55
    joinedHeight: 1
    operator: cosmosvaloper19nc63shentrlcevnca43gggnfwp4gvhjx5x5e7
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
  - address: 41F41093106BA00D8AC1C0C2F4C1D8C9DDE06CF4
    joinedHeight: 50
    operator: cosmosvaloper1n7y442muwpt3k62s2r7eqnzjsv2k8czg59kpsz
    ordinal: 4
    power: 100
    signing: true
    state: Bonded
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
  signing: 5
  token: 2
  validators: 5
  wanted: 5
