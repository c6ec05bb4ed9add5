apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: |
      {"apiVersion":"rollcall.dev/v1alpha1","kind":"ValidatorNetwork","metadata":{"annotations":{},"name":"demo-qh8h","namespace":"demo-qh8h"},"spec":{"chain":{"adapter":"cosmos","chainID":"interactions-1","options":{"bech32Prefix":"cosmos","coinType":"118","denom":"stake","powerReduction":"1000000"},"rpc":"http://{pod}.validator.{namespace}:26657"},"keys":{"operatorSecret":"{name}-operator","secret":"{pod}-keys"},"safety":{"faultBudget":1,"maxValidators":6,"minValidators":4,"unjail":true},"stake":{"amount":"100000000stake"},"validators":4,"workload":{"statefulSet":"validator"}}}
  creationTimestamp: "2026-12-27T06:28:35Z"
  generation: 3
  name: demo-qh8h
  namespace: demo-qh8h
  resourceVersion: "1971"
  uid: 8789d0b8-51e2-4fa7-8d84-58459ca51fca
spec:
  chain:
    adapter: cosmos
    chainID: interactions-1
    options:
      bech32Prefix: cosmos
      coinType: "118"
      denom: stake
      powerReduction: "1000000"
    rpc: http://{pod}.validator.{namespace}:26657
  drift:
    policy: adopt
  keys:
    consensusEntry: priv_validator_key.json
    operatorEntry: operator.mnemonic
    operatorSecret: '{name}-operator'
    publicEntry: pub_validator_key.json
    secret: '{pod}-keys'
  lock:
    ttlSeconds: 180
  safety:
    faultBudget: 1
    maxValidators: 6
    minValidators: 4
    signedBlocks: 5
    unjail: true
  stake:
    amount: 100000000stake
  token: 1
  upgrades:
  - image: local.test/rollcall-demo-chain:v2
    name: v2
  validators: 4
  wanted: 4
  workload:
    statefulSet: validator
status:
  bonded: 4
  conditions:
  - lastTransitionTime: "2026-12-27T06:31:52Z"
    message: upgrade is running
    observedGeneration: 3
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2026-12-27T06:28:58Z"
    message: upgrade is running
    observedGeneration: 3
    reason: Operation
    status: "False"
    type: Stalled
  - lastTransitionTime: "2026-12-27T06:33:28Z"
    message: 'in progress: upgrade of validator-0, upgrade of validator-1, upgrade
      of validator-2, upgrade of validator-3'
    observedGeneration: 3
    reason: TransitionPending
    status: "False"
    type: Ready
  - lastTransitionTime: "2026-12-27T06:29:13Z"
    message: 'Silent: validator-2 is in the consensus set, but is not signing: pod
      validator-2 on Kubernetes node rollcall-interactions is not ready; RunDied:
      Workflow resync-58cs8 resync by root ended unexpectedly in step resync: Workflow
      resync-58cs8 no longer exists, and still holds the lock; TransitionPending:
      validator-2 has an unfinished resync'
    observedGeneration: 3
    reason: Silent
    status: "True"
    type: Drifted
  height: 77
  history:
  - finishedAt: "2026-12-27T06:30:59Z"
    message: 'resync done at height 77: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: repair-demo-qh8h-5
      uid: 32a12cb8-190f-45b5-bc8c-6fda9a623fe2
    startedAt: "2026-12-27T06:30:47Z"
    step: save-state
    token: 5
    type: resync
    user: reconcile
    validators: 4
  - finishedAt: "2026-12-27T06:30:47Z"
    message: 'RunDied: the run ended unexpectedly in step resync; run the command
      again'
    phase: Failed
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: resync-58cs8
      uid: da325fa9-6578-466d-96ca-ba9988c7df68
    startedAt: "2026-12-27T06:30:31Z"
    step: resync
    token: 4
    type: resync
    user: root
    validators: 4
  - finishedAt: "2026-12-27T06:30:13Z"
    message: 'roll done at height 50: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: repair-demo-qh8h-3
      uid: 3afb4a85-ec92-4964-9b62-f9dfa56a958f
    startedAt: "2026-12-27T06:29:16Z"
    step: save-state
    token: 3
    type: roll
    user: reconcile
    validators: 4
  - finishedAt: "2026-12-27T06:29:16Z"
    message: 'RunDied: the run ended unexpectedly in step roll; run the command again'
    phase: Failed
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: roll-sf2df
      uid: bd671d84-a4c4-4c07-9384-b8b8106f56d7
    startedAt: "2026-12-27T06:29:06Z"
    step: roll
    token: 2
    type: roll
    user: root
    validators: 4
  - finishedAt: "2026-12-27T06:29:01Z"
    message: 'scale-up to 4 validators done at height 8: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: scale-up-lm979
      uid: 44ba0d13-221b-4212-9470-99c8f4221406
    startedAt: "2026-12-27T06:28:58Z"
    step: save-state
    token: 1
    type: scale-up
    user: root
    validators: 4
  lastOperation:
    phase: Running
    plan: '{"operation":"upgrade","wanted":4,"replicas":4,"height":115,"changes":[{"ordinal":0,"pod":"validator-0","address":"3E10218CEE32BF05B9F551ADB6CB3A90BF6FEDEE","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":1,"pod":"validator-1","address":"589230EEA7C4654BD4B7867B231B55DAD1D748C3","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":2,"pod":"validator-2","address":"4342324FF0FFEA1249B469A8295E77BAD23E0078","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":3,"pod":"validator-3","address":"F6B8D853FBBD20F87235AA3E0220661AEE0235D8","power":100,"state":"Bonded","transaction":"new
      binary"}],"batches":null,"removed":null,"added":null,"rolling":{"ordinals":[0,1,2,3],"fresh":true,"since":"0001-01-01T00:00:00Z","upgrade":{"name":"v2","height":183,"image":"local.test/rollcall-demo-chain:v2","from":"local.test/rollcall-demo-chain:dev","requested":"local.test/rollcall-demo-chain:v2","entered":true,"ours":400,"total":400}},"blockInterval":"1.556s","takes":"68
      blocks, about 2 min"}'
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: upgrade-q8c48
      uid: 6cbf1683-3420-4aee-a136-5f8d16267df2
    startedAt: "2026-12-27T06:31:52Z"
    step: roll
    token: 6
    type: upgrade
    user: root
    validators: 4
  lockHolder: 'root: upgrade'
  manifests:
  - by: rollcall
    validators: 4
  - by: last-applied-configuration
    validators: 4
  members:
  - validator-0
  - validator-1
  - validator-2
  - validator-3
  observedGeneration: 3
  revision: 55
  roster:
  - address: 3E10218CEE32BF05B9F551ADB6CB3A90BF6FEDEE
    joinedHeight: 1
    operator: cosmosvaloper1eh2k67qme08fvhrzzuv3n7cg9atrkdjernv744
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-6ddb8dc8d4
      height: 183
      kind: Upgrade
      noRollback: true
      pod: 0ea4b80d-c7d2-4a0b-b6c7-f4f6ef8c77be
  - address: 589230EEA7C4654BD4B7867B231B55DAD1D748C3
    joinedHeight: 1
    operator: cosmosvaloper1zwzc7dfn0vjl9jpn2x6xv68xf6mlv5yzpues4w
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-6ddb8dc8d4
      height: 183
      kind: Upgrade
      noRollback: true
      pod: 71f30181-a4b0-4900-8416-24a1636d4d97
  - address: 4342324FF0FFEA1249B469A8295E77BAD23E0078
    joinedHeight: 1
    operator: cosmosvaloper1qulmrvewndsp62mcdr0epue762wv6rtjned6qg
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-6ddb8dc8d4
      height: 183
      kind: Upgrade
      noRollback: true
      pod: 4057071c-d88c-4407-9816-c477b9b04fde
  - address: F6B8D853FBBD20F87235AA3E0220661AEE0235D8
    joinedHeight: 1
    operator: cosmosvaloper12l048hezlnew0ruj78nyj43ye6fnt3ds8hn9ra
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-6ddb8dc8d4
      height: 183
      kind: Upgrade
      noRollback: true
      pod: 6eaea444-07de-44cd-913f-305f0ad1f157
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo-qh8h
  signing: 4
  token: 6
  upgrades:
  - height: 183
    image: local.test/rollcall-demo-chain:v2
    name: v2
    previousImages:
    - local.test/rollcall-demo-chain:dev
    previousRevisions:
    - validator-6ddb8dc8d4
  validators: 4
  wanted: 4
