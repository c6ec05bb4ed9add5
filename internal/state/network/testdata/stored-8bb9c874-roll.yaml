apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2027-01-05T14:18:25Z"
  generation: 4
  name: demo
  namespace: rollcall-demo
  resourceVersion: "1238"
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
  - lastTransitionTime: "2027-01-05T14:20:16Z"
    message: 'in progress: restart of validator-1'
    observedGeneration: 4
    reason: TransitionPending
    status: "False"
    type: Ready
  - lastTransitionTime: "2027-01-05T14:19:28Z"
    message: 'no drift: 4 validators are in the desired state at height 26'
    observedGeneration: 4
    reason: AsWanted
    status: "False"
    type: Drifted
  - lastTransitionTime: "2027-01-05T14:20:14Z"
    message: roll is running
    observedGeneration: 4
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2027-01-05T14:19:11Z"
    message: roll is running
    observedGeneration: 4
    reason: Operation
    status: "False"
    type: Stalled
  height: 55
  history:
  - finishedAt: "2027-01-05T14:20:04Z"
    message: 'scale-up to 5 validators done at height 55: 5 bonded, 5 signing'
    phase: Succeeded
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
    phase: Running
    plan: '{"operation":"roll","wanted":5,"replicas":5,"height":64,"changes":[{"ordinal":1,"pod":"validator-1","address":"F1350C6AD785061DDAD6E4911186A01CE29077D6","power":100,"state":"Bonded","transaction":"restart"}],"batches":[{"ordinals":[1],"before":{"Total":500,"Live":500},"during":{"Total":500,"Live":400},"after":{"Total":500,"Live":500}}],"removed":null,"added":null,"rolling":{"ordinals":[1],"fresh":false,"since":"2027-01-05T14:19:40Z","run":"4c76df65-3b35-4af4-bc72-27cb763ab092"},"blockInterval":"1.351s"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-wnwb2
      uid: 4c76df65-3b35-4af4-bc72-27cb763ab092
    startedAt: "2027-01-05T14:20:14Z"
    step: roll
    token: 3
    type: roll
    user: root
    validators: 5
  lockHolder: 'root: roll'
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
  revision: 35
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
    transition:
      before:
        blockHash: 83B8EE188A46927B5B00DDE87336C8B97D1C35B3A6597EF41EBDC3FD7458E302
        blockHeight: 62
        dataHeight: 65
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:973f7465827c84322e5a6ebfa420271d6751fd77b306b812004eba2df9e84808
        podCreated: "2027-01-05T14:18:37Z"
      fromRevision: validator-868ff6b657
      height: 65
      jailHeight: 125
      kind: Restart
      pod: bd0895ca-5b71-49f1-ba50-a8f5e5a8967d
      toKey: F1350C6AD785061DDAD6E4911186A01CE29077D6
      toRevision: validator-868ff6b657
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
  token: 3
  validators: 5
  wanted: 5
