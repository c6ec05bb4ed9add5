apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: |
      {"apiVersion":"rollcall.dev/v1alpha1","kind":"ValidatorNetwork","metadata":{"annotations":{},"name":"demo-qh8h","namespace":"demo-qh8h"},"spec":{"chain":{"adapter":"cosmos","chainID":"interactions-1","options":{"bech32Prefix":"cosmos","coinType":"118","denom":"stake","powerReduction":"1000000"},"rpc":"http://{pod}.validator.{namespace}:26657"},"keys":{"operatorSecret":"{name}-operator","secret":"{pod}-keys"},"safety":{"faultBudget":1,"maxValidators":6,"minValidators":4,"unjail":true},"stake":{"amount":"100000000stake"},"validators":4,"workload":{"statefulSet":"validator"}}}
  creationTimestamp: "2026-12-27T06:28:35Z"
  generation: 2
  name: demo-qh8h
  namespace: demo-qh8h
  resourceVersion: "1172"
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
  validators: 4
  wanted: 4
  workload:
    statefulSet: validator
status:
  bonded: 4
  conditions:
  - lastTransitionTime: "2026-12-27T06:29:06Z"
    message: roll is running
    observedGeneration: 2
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2026-12-27T06:28:58Z"
    message: roll is running
    observedGeneration: 2
    reason: Operation
    status: "False"
    type: Stalled
  - lastTransitionTime: "2026-12-27T06:29:08Z"
    message: 'in progress: restart of validator-0'
    observedGeneration: 2
    reason: TransitionPending
    status: "False"
    type: Ready
  height: 8
  history:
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
    plan: '{"operation":"roll","wanted":4,"replicas":4,"height":11,"changes":[{"ordinal":0,"pod":"validator-0","address":"3E10218CEE32BF05B9F551ADB6CB3A90BF6FEDEE","power":100,"state":"Bonded","transaction":"new
      template"},{"ordinal":1,"pod":"validator-1","address":"589230EEA7C4654BD4B7867B231B55DAD1D748C3","power":100,"state":"Bonded","transaction":"new
      template"},{"ordinal":2,"pod":"validator-2","address":"4342324FF0FFEA1249B469A8295E77BAD23E0078","power":100,"state":"Bonded","transaction":"new
      template"},{"ordinal":3,"pod":"validator-3","address":"F6B8D853FBBD20F87235AA3E0220661AEE0235D8","power":100,"state":"Bonded","transaction":"new
      template"}],"batches":[{"ordinals":[0],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}},{"ordinals":[1],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}},{"ordinals":[2],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}},{"ordinals":[3],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}}],"removed":null,"added":null,"rolling":{"ordinals":[0,1,2,3],"fresh":true,"template":"2o2mbkjhod6nh","since":"2026-12-27T06:28:43Z","run":"bd671d84-a4c4-4c07-9384-b8b8106f56d7"},"blockInterval":"1.414s"}'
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
  lockHolder: 'root: roll'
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
  observedGeneration: 2
  revision: 18
  roster:
  - address: 3E10218CEE32BF05B9F551ADB6CB3A90BF6FEDEE
    joinedHeight: 1
    operator: cosmosvaloper1eh2k67qme08fvhrzzuv3n7cg9atrkdjernv744
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-5f748f7759
      height: 13
      jailHeight: 412
      kind: Restart
      pod: 1b8ae278-58bd-4e33-b63f-9d07d4b619a9
      toKey: 3E10218CEE32BF05B9F551ADB6CB3A90BF6FEDEE
      toRevision: validator-6ddb8dc8d4
  - address: 589230EEA7C4654BD4B7867B231B55DAD1D748C3
    joinedHeight: 1
    operator: cosmosvaloper1zwzc7dfn0vjl9jpn2x6xv68xf6mlv5yzpues4w
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
  - address: 4342324FF0FFEA1249B469A8295E77BAD23E0078
    joinedHeight: 1
    operator: cosmosvaloper1qulmrvewndsp62mcdr0epue762wv6rtjned6qg
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
  - address: F6B8D853FBBD20F87235AA3E0220661AEE0235D8
    joinedHeight: 1
    operator: cosmosvaloper12l048hezlnew0ruj78nyj43ye6fnt3ds8hn9ra
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo-qh8h
  signing: 4
  token: 2
  validators: 4
  wanted: 4
