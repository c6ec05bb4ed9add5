apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2027-01-05T14:18:25Z"
  generation: 4
  name: demo
  namespace: rollcall-demo
  resourceVersion: "1364"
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
    height: 70
    time: "2027-01-05T14:20:20.398208189Z"
  bonded: 5
  conditions:
  - lastTransitionTime: "2027-01-05T14:20:49Z"
    message: 'in progress: resync of validator-2'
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
  - lastTransitionTime: "2027-01-05T14:20:41Z"
    message: resync is running
    observedGeneration: 4
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2027-01-05T14:19:11Z"
    message: resync is running
    observedGeneration: 4
    reason: Operation
    status: "False"
    type: Stalled
  height: 79
  history:
  - finishedAt: "2027-01-05T14:20:34Z"
    message: 'roll done at height 79: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-wnwb2
      uid: 4c76df65-3b35-4af4-bc72-27cb763ab092
    startedAt: "2027-01-05T14:20:14Z"
    step: save-state
    token: 3
    type: roll
    user: root
    validators: 5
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
    plan: '{"operation":"resync","wanted":5,"replicas":5,"height":86,"changes":[{"ordinal":2,"pod":"validator-2","address":"2123D77DBE0D91F4AEBB2BD6A7B424A7285CCB8B","power":100,"state":"Bonded","transaction":"new
      data"}],"batches":null,"removed":null,"added":null,"resyncing":{"source":"its
      peers by state sync","mayMiss":60,"run":"ec6f7799-1225-436f-888a-5277188270d0"},"blockInterval":"1.379s"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: resync-c692n
      uid: ec6f7799-1225-436f-888a-5277188270d0
    startedAt: "2027-01-05T14:20:41Z"
    step: resync
    token: 4
    type: resync
    user: root
    validators: 5
  lockHolder: 'root: resync'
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
  revision: 45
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
    transition:
      fromRevision: validator-868ff6b657
      height: 89
      jailHeight: 149
      kind: Resync
      pod: 9bdff09e-29c9-4bb2-8453-02b00f52f04a
      resync:
        id: 20270105-142046-4
      toKey: 2123D77DBE0D91F4AEBB2BD6A7B424A7285CCB8B
      toRevision: validator-868ff6b657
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
  token: 4
  validators: 5
  wanted: 5
