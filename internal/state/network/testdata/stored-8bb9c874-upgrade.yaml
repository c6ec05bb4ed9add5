apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2027-01-05T14:18:25Z"
  generation: 5
  name: demo
  namespace: rollcall-demo
  resourceVersion: "2353"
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
  upgrades:
  - haltHeight: 344
    image: local.test/rollcall-demo-chain:v2
    name: halt-height-344
  validators: 5
  wanted: 5
  workload:
    statefulSet: validator
status:
  block:
    height: 258
    time: "2027-01-05T14:25:26.642546465Z"
  bonded: 5
  conditions:
  - lastTransitionTime: "2027-01-05T14:27:30Z"
    message: 'in progress: upgrade of validator-0, upgrade of validator-1, upgrade
      of validator-2, upgrade of validator-3, upgrade of validator-4'
    observedGeneration: 5
    reason: TransitionPending
    status: "False"
    type: Ready
  - lastTransitionTime: "2027-01-05T14:25:49Z"
    message: 'UpgradePending: upgrade "halt-height-344" at height 344 is due soon'
    observedGeneration: 5
    reason: UpgradePending
    status: "True"
    type: Drifted
  - lastTransitionTime: "2027-01-05T14:26:01Z"
    message: upgrade is running
    observedGeneration: 5
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2027-01-05T14:19:11Z"
    message: upgrade is running
    observedGeneration: 5
    reason: Operation
    status: "False"
    type: Stalled
  height: 267
  history:
  - finishedAt: "2027-01-05T14:25:42Z"
    message: 'roll done at height 265: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: upgrade-95jnb
      uid: 1b00895b-ee16-4433-a5b5-23ecd01a3912
    startedAt: "2027-01-05T14:22:25Z"
    step: save-state
    token: 5
    type: roll
    user: root
    validators: 5
  - finishedAt: "2027-01-05T14:21:39Z"
    message: 'resync done at height 121: 5 bonded, 5 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: resync-c692n
      uid: ec6f7799-1225-436f-888a-5277188270d0
    startedAt: "2027-01-05T14:20:41Z"
    step: save-state
    token: 4
    type: resync
    user: root
    validators: 5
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
    plan: '{"operation":"upgrade","wanted":5,"replicas":5,"height":282,"changes":[{"ordinal":0,"pod":"validator-0","address":"558210EC09C7BD6C5F74FBFE622ED3D49DE054C4","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":1,"pod":"validator-1","address":"F1350C6AD785061DDAD6E4911186A01CE29077D6","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":2,"pod":"validator-2","address":"2123D77DBE0D91F4AEBB2BD6A7B424A7285CCB8B","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":3,"pod":"validator-3","address":"1C0169890603D74AEE3895CB4FD352E2FBE83F55","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":4,"pod":"validator-4","address":"41F41093106BA00D8AC1C0C2F4C1D8C9DDE06CF4","power":100,"state":"Bonded","transaction":"new
      binary"}],"batches":null,"removed":null,"added":null,"rolling":{"ordinals":[0,1,2,3,4],"fresh":true,"since":"0001-01-01T00:00:00Z","upgrade":{"name":"halt-height-344","height":344,"image":"local.test/rollcall-demo-chain:v2","from":"local.test/rollcall-demo-chain:dev","requested":"local.test/rollcall-demo-chain:v2","entered":true,"ours":500,"total":500,"lockSeconds":24}},"blockInterval":"1.513s","takes":"62
      blocks, about 94 s"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: upgrade-95jnb
      uid: 1b00895b-ee16-4433-a5b5-23ecd01a3912
    startedAt: "2027-01-05T14:26:01Z"
    step: roll
    token: 6
    type: upgrade
    user: root
    validators: 5
  lockHolder: 'root: upgrade'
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
  observedGeneration: 5
  provenRevisions:
    validator-0: validator-69f9764b57
    validator-1: validator-69f9764b57
    validator-2: validator-69f9764b57
    validator-3: validator-69f9764b57
    validator-4: validator-69f9764b57
  revision: 74
  roster:
  - address: 558210EC09C7BD6C5F74FBFE622ED3D49DE054C4
    joinedHeight: 1
    operator: cosmosvaloper1v04w27wh6jrcnz7wvm5ctp46ujcw9drsgyjugd
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 31FA533EE5FF3635D61D2CA67ABCE94143763575013BA2EDD2DA6A29A5010D1D
        blockHeight: 285
        dataHeight: 344
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:973f7465827c84322e5a6ebfa420271d6751fd77b306b812004eba2df9e84808
        podCreated: "2027-01-05T14:22:36Z"
      fromRevision: validator-69f9764b57
      height: 344
      kind: Upgrade
      noRollback: true
      pod: 2d3efa10-284f-4067-8705-c3eba8768dd6
  - address: F1350C6AD785061DDAD6E4911186A01CE29077D6
    joinedHeight: 1
    operator: cosmosvaloper1y2as20m06lumnfzhl38z5y8xr0wcar6z7yvzpf
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 31FA533EE5FF3635D61D2CA67ABCE94143763575013BA2EDD2DA6A29A5010D1D
        blockHeight: 285
        dataHeight: 344
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:973f7465827c84322e5a6ebfa420271d6751fd77b306b812004eba2df9e84808
        podCreated: "2027-01-05T14:23:16Z"
      fromRevision: validator-69f9764b57
      height: 344
      kind: Upgrade
      noRollback: true
      pod: a0c0966e-fabb-4fa5-a6fe-1c50c987122c
  - address: 2123D77DBE0D91F4AEBB2BD6A7B424A7285CCB8B
    joinedHeight: 1
    operator: cosmosvaloper16xah48ayth35qzr672kw5hmrvvqrwyq8yypyjk
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 31FA533EE5FF3635D61D2CA67ABCE94143763575013BA2EDD2DA6A29A5010D1D
        blockHeight: 285
        dataHeight: 344
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:973f7465827c84322e5a6ebfa420271d6751fd77b306b812004eba2df9e84808
        podCreated: "2027-01-05T14:23:53Z"
      fromRevision: validator-69f9764b57
      height: 344
      kind: Upgrade
      noRollback: true
      pod: a49a22d2-ae09-473d-8e4b-22a26b7ed77b
  - address: 1C0169890603D74AEE3895CB4FD352E2FBE83F55
    joinedHeight: 1
    operator: cosmosvaloper19nc63shentrlcevnca43gggnfwp4gvhjx5x5e7
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 31FA533EE5FF3635D61D2CA67ABCE94143763575013BA2EDD2DA6A29A5010D1D
        blockHeight: 285
        dataHeight: 344
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:973f7465827c84322e5a6ebfa420271d6751fd77b306b812004eba2df9e84808
        podCreated: "2027-01-05T14:24:30Z"
      fromRevision: validator-69f9764b57
      height: 344
      kind: Upgrade
      noRollback: true
      pod: 124cdf9c-3583-4174-bb88-411ac9d40590
  - address: 41F41093106BA00D8AC1C0C2F4C1D8C9DDE06CF4
    joinedHeight: 50
    operator: cosmosvaloper1n7y442muwpt3k62s2r7eqnzjsv2k8czg59kpsz
    ordinal: 4
    power: 100
    signing: true
    state: Bonded
    transition:
      before:
        blockHash: 31FA533EE5FF3635D61D2CA67ABCE94143763575013BA2EDD2DA6A29A5010D1D
        blockHeight: 285
        dataHeight: 344
        image: local.test/rollcall-demo-chain:dev
        imageID: sha256:973f7465827c84322e5a6ebfa420271d6751fd77b306b812004eba2df9e84808
        podCreated: "2027-01-05T14:25:07Z"
      fromRevision: validator-69f9764b57
      height: 344
      kind: Upgrade
      noRollback: true
      pod: 8ad5ddba-20c9-4fc0-90ab-1c3ee8cae8e8
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
  signing: 5
  token: 6
  upgrades:
  - height: 344
    image: local.test/rollcall-demo-chain:v2
    name: halt-height-344
    previousImages:
    - local.test/rollcall-demo-chain:dev
    previousRevisions:
    - validator-69f9764b57
    unvoted: true
  validators: 5
  wanted: 5
