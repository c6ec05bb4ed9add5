apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  creationTimestamp: "2027-01-09T22:52:51Z"
  generation: 2
  name: untried-4lps
  namespace: untried-4lps
  resourceVersion: "1817"
  uid: 63d4f0d6-1e8c-4222-8cb1-c42ff6c84b62
spec:
  chain:
    adapter: cosmos
    chainID: untried-4lps
    options:
      bech32Prefix: cosmos
      coinType: "118"
      denom: stake
    rpc: http://{pod}.nodes.{namespace}:26657
  drift:
    policy: report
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
    maxValidators: 4
    minValidators: 4
    signedBlocks: 5
  stake:
    amount: 100000000stake
  validators: 4
  wanted: 4
  workload:
    statefulSet: validator
status:
  block:
    height: 8
    time: "2027-01-09T22:52:51.182089338Z"
  bonded: 4
  conditions:
  - lastTransitionTime: "2027-01-09T22:53:06Z"
    message: 'in progress: rollback of validator-2'
    observedGeneration: 2
    reason: TransitionPending
    status: "False"
    type: Ready
  - lastTransitionTime: "2027-01-09T22:53:04Z"
    message: 'TemplateWaits: StatefulSet validator has a new pod template that is
      pending for 4 pods (it waits for kubectl rollcall roll)'
    observedGeneration: 2
    reason: TemplateWaits
    status: "True"
    type: Drifted
  - lastTransitionTime: "2027-01-09T22:53:04Z"
    message: roll is running
    observedGeneration: 2
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2027-01-09T22:53:04Z"
    message: roll is running
    observedGeneration: 2
    reason: Operation
    status: "False"
    type: Stalled
  crdRevision: 7
  failedRevisions:
  - validator-7b768f74c9
  height: 17
  jailed: 0
  lastOperation:
    changed:
    - validator-2
    phase: Running
    plan: '{"operation":"roll","wanted":4,"replicas":4,"height":18,"changes":[{"ordinal":2,"pod":"validator-2","address":"384CD9EF71BB90F22B525BC01DF95023E23F438D","power":100,"state":"Bonded","transaction":"new
      template"}],"batches":[{"ordinals":[2],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}}],"removed":null,"added":null,"rolling":{"ordinals":[2],"fresh":true,"template":"2h3peawhh7szd","since":"2027-01-09T22:52:33Z","run":"ed30cc50-62af-417e-ab41-38679721b464"},"blockInterval":"1.231s"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-hfrc7
      uid: ed30cc50-62af-417e-ab41-38679721b464
    startedAt: "2027-01-09T22:53:04Z"
    step: roll
    token: 1
    type: roll
    user: admin
    validators: 4
  lockHolder: 'admin: roll'
  members:
  - validator-0
  - validator-1
  - validator-2
  - validator-3
  observedGeneration: 2
  provenRevisions:
    validator-0: validator-546d677948
    validator-1: validator-546d677948
    validator-2: validator-546d677948
    validator-3: validator-546d677948
  remedies:
  - command: kubectl rollcall roll -n untried-4lps --network untried-4lps
    condition: Drifted
    name: roll
    reason: TemplateWaits
    type: Operation
  revision: 11
  rollouts:
  - revisions:
    - validator-7b768f74c9
    state: Failed
  roster:
  - address: E8ADB0BA81E75AC1DACF6EE98E208A7C3A0DAEFF
    joinedHeight: 1
    operator: cosmosvaloper16lzvww0ld56yphgsuvqx32p6nnala47vxnsfgs
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
  - address: 7E71890853445A2D0276042FF55B26EF6E82703C
    joinedHeight: 1
    operator: cosmosvaloper1ncud23sc307qksv5csusmf89m70yy70sz9m0ax
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
  - address: 384CD9EF71BB90F22B525BC01DF95023E23F438D
    joinedHeight: 1
    operator: cosmosvaloper1zvny0tht7mjfjc93nmz4zgvvgr6glpfv0henx9
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 843F6127FC72188427AF4457DA2CD9B98CD82E70CE0444FC1F27D23110DEC012
        blockHeight: 16
        dataHeight: 19
        image: local.test/rollcall-demo-chain:scripted
        imageID: sha256:a65d86a34e25851a502790d895491cff841e7b07c281f30b3aa654810f08682d
        podCreated: "2027-01-09T22:52:33Z"
      configMaps:
      - node-settings
      fromRevision: validator-7b768f74c9
      height: 19
      jailHeight: 199
      kind: Rollback
      pod: 83ba0283-12f0-4e75-a8b2-4a4817207d5a
      toKey: 384CD9EF71BB90F22B525BC01DF95023E23F438D
      toRevision: validator-546d677948
  - address: F5F1CA46BD2FF00359F120A5B88EC54D71BFC61F
    joinedHeight: 1
    operator: cosmosvaloper1vscksrng3gtxjzh20fklfp970ylm4gv6fwmage
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
  selector: app.kubernetes.io/component=validator
  signing: 4
  token: 1
  validators: 4
  wanted: 4
  workloads:
  - name: statefulset/validator
    neededPods: 4
    quorumPods: 4
    validator: validator-3
