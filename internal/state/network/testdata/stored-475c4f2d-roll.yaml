apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2027-01-01T12:57:10Z"
  generation: 9
  name: demo
  namespace: rollcall-demo
  resourceVersion: "2046"
  uid: c07dd55e-1cdb-4809-b721-3731dc9a35e0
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
  token: 8
  validators: 4
  wanted: 4
  workload:
    statefulSet: validator
status:
  bonded: 4
  conditions:
  - lastTransitionTime: "2027-01-01T13:01:09Z"
    message: roll is running
    observedGeneration: 9
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2027-01-01T12:57:32Z"
    message: roll is running
    observedGeneration: 9
    reason: Operation
    status: "False"
    type: Stalled
  - lastTransitionTime: "2027-01-01T13:01:10Z"
    message: 'in progress: restart of validator-1'
    observedGeneration: 9
    reason: TransitionPending
    status: "False"
    type: Ready
  height: 207
  history:
  - finishedAt: "2027-01-01T13:01:02Z"
    message: 'scale-down to 4 validators done at height 207: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-ddlcd
      uid: 565be253-abc8-48fe-b642-c700f6fbcd01
    startedAt: "2027-01-01T13:00:46Z"
    step: save-state
    token: 8
    type: scale-down
    user: e2e
    validators: 4
  - finishedAt: "2027-01-01T13:00:37Z"
    message: 'scale-up to 5 validators done at height 184: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-2vl5t
      uid: eb098a58-4ddd-42d5-836c-839130f10a13
    startedAt: "2027-01-01T13:00:19Z"
    step: save-state
    token: 7
    type: scale-up
    user: e2e
    validators: 5
  - finishedAt: "2027-01-01T13:00:00Z"
    message: 'scale-down to 4 validators done at height 150: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-km4kh
      uid: 31c59e4b-8192-4277-b7bf-40f0c96d6598
    startedAt: "2027-01-01T12:59:47Z"
    step: save-state
    token: 6
    type: scale-down
    user: e2e
    validators: 4
  - finishedAt: "2027-01-01T12:59:39Z"
    message: 'scale-up to 5 validators done at height 130: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-vwgrq
      uid: 19ec8759-fc32-41d4-9d68-70fd52f7f093
    startedAt: "2027-01-01T12:59:22Z"
    step: save-state
    token: 5
    type: scale-up
    user: e2e
    validators: 5
  - finishedAt: "2027-01-01T12:59:02Z"
    message: 'scale-down to 4 validators done at height 96: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-dml2l
      uid: 11712421-fe68-47fa-9d3f-51b50145a2d9
    startedAt: "2027-01-01T12:58:50Z"
    step: save-state
    token: 4
    type: scale-down
    user: e2e
    validators: 4
  - finishedAt: "2027-01-01T12:58:42Z"
    message: 'scale-up to 5 validators done at height 77: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-fgt59
      uid: f58af7ca-082e-4cdf-91d2-cdd155fec291
    startedAt: "2027-01-01T12:58:25Z"
    step: save-state
    token: 3
    type: scale-up
    user: e2e
    validators: 5
  - finishedAt: "2027-01-01T12:58:06Z"
    message: 'scale-down to 4 validators done at height 44: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-tw28n
      uid: ffc01462-0e5e-4510-a70b-107614101324
    startedAt: "2027-01-01T12:57:53Z"
    step: save-state
    token: 2
    type: scale-down
    user: e2e
    validators: 4
  - finishedAt: "2027-01-01T12:57:48Z"
    message: 'scale-up to 5 validators done at height 27: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-6z967
      uid: 588c2921-e3b2-400b-84a1-935a2b675108
    startedAt: "2027-01-01T12:57:32Z"
    step: save-state
    token: 1
    type: scale-up
    user: admin
    validators: 5
  lastOperation:
    phase: Running
    plan: '{"operation":"roll","wanted":4,"replicas":4,"height":214,"changes":[{"ordinal":1,"pod":"validator-1","address":"69446D876ADB11FC01CA6023A371DBA6FC2C31DF","power":100,"state":"Bonded","transaction":"restart"}],"batches":[{"ordinals":[1],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}}],"removed":null,"added":null,"rolling":{"ordinals":[1],"fresh":false,"since":"2027-01-01T12:57:16Z","run":"682c794f-b60d-4128-85fe-d5c3968cfafd"},"blockInterval":"1.065s"}'
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: roll-pjlt8
      uid: 682c794f-b60d-4128-85fe-d5c3968cfafd
    startedAt: "2027-01-01T13:01:09Z"
    step: roll
    token: 9
    type: roll
    user: root
    validators: 4
  lockHolder: 'root: roll'
  manifests:
  - by: rollcall
    validators: 4
  - by: rollcall
    validators: 5
  - by: kubectl
    validators: 4
  members:
  - validator-0
  - validator-1
  - validator-2
  - validator-3
  observedGeneration: 9
  provenRevisions:
    validator-0: validator-868ff6b657
    validator-1: validator-868ff6b657
    validator-2: validator-868ff6b657
    validator-3: validator-868ff6b657
  revision: 119
  roster:
  - address: 7D7485A2B4F165E226BBEECB417C8EB58C79DB2C
    joinedHeight: 17
    operator: cosmosvaloper1geth6ekvmpceypxzh9a6uwqcxv9mznn756pud2
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
  - address: 69446D876ADB11FC01CA6023A371DBA6FC2C31DF
    joinedHeight: 17
    operator: cosmosvaloper1sf2kxk75ln0zyeh4t0rksqkantn82p09kun5a2
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 6297052707FD57037FF6E71B7FC720B6B5075EA2A8215F433F7DAE05676104FA
        blockHeight: 212
        dataHeight: 215
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:57596c1f1aecd7e3c7f1568c9c4fffa2610579b566b9306713d6ab172a872d56
        podCreated: "2027-01-01T12:57:16Z"
      fromRevision: validator-868ff6b657
      height: 215
      jailHeight: 275
      kind: Restart
      pod: 8d5577aa-b0ff-4436-b91d-71a78e1b5da2
      toKey: 69446D876ADB11FC01CA6023A371DBA6FC2C31DF
      toRevision: validator-868ff6b657
  - address: B4B4699990196EA02025BE36E3773CFDC2BEA7AD
    joinedHeight: 17
    operator: cosmosvaloper1rdp4l0qrcu8vdjmd9e5xnhhap0ggqntghk32a7
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
  - address: DCC2D551FD7853D9AB52FB722E228A0B172D3D36
    joinedHeight: 17
    operator: cosmosvaloper175ly5j8hx3n2jkt8q5x0tmplz4llkrs2ckjp7d
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
  - address: DBDB12DDDE7FEC5F9E72958EAE416F35DA3C7340
    joinedHeight: 179
    leftHeight: 200
    operator: cosmosvaloper1mce7ywg6eqmw4zuw6z4xw8xtgdh4pphrzdyr4q
    ordinal: 4
    state: Unstaking
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
  signing: 4
  token: 9
  validators: 4
  wanted: 4
