apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2026-12-31T09:49:27Z"
  generation: 2
  name: demo
  namespace: rollcall-demo
  resourceVersion: "1655"
  uid: a1233525-ea39-4699-9e1e-198bbda43294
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
  upgrades:
  - haltHeight: 326
    image: local.test/rollcall-demo-chain:v2
    name: halt-height-326
  validators: 4
  workload:
    statefulSet: validator
status:
  bonded: 4
  conditions:
  - lastTransitionTime: "2026-12-31T09:54:56Z"
    message: upgrade is running
    observedGeneration: 2
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2026-12-31T09:51:29Z"
    message: upgrade is running
    observedGeneration: 2
    reason: Operation
    status: "False"
    type: Stalled
  - lastTransitionTime: "2026-12-31T09:56:49Z"
    message: 'in progress: upgrade of validator-0, upgrade of validator-1, upgrade
      of validator-2, upgrade of validator-3'
    observedGeneration: 2
    reason: TransitionPending
    status: "False"
    type: Ready
  height: 231
  history:
  - finishedAt: "2026-12-31T09:54:52Z"
    message: 'roll done at height 231: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: upgrade-rtl6b
      uid: 4beb0999-e85f-4865-9992-7536a36d4a38
    startedAt: "2026-12-31T09:53:24Z"
    step: save-state
    token: 4
    type: roll
    user: root
    validators: 4
  - finishedAt: "2026-12-31T09:53:09Z"
    message: 'resync done at height 156: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: resync-qjzbq
      uid: b842c4cd-6dce-456c-8daa-7d004b6b561b
    startedAt: "2026-12-31T09:52:37Z"
    step: save-state
    token: 3
    type: resync
    user: root
    validators: 4
  - finishedAt: "2026-12-31T09:52:26Z"
    message: 'roll done at height 123: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-xkbnv
      uid: 390c1897-8fe5-4d28-92c0-403c20842431
    startedAt: "2026-12-31T09:52:06Z"
    step: save-state
    token: 2
    type: roll
    user: root
    validators: 4
  - finishedAt: "2026-12-31T09:51:55Z"
    message: 'roll done at height 99: 4 bonded, 4 signing'
    phase: Succeeded
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-pm7zb
      uid: 6382d8b7-3c06-4a99-bd9f-42239d784bff
    startedAt: "2026-12-31T09:51:29Z"
    step: save-state
    token: 1
    type: roll
    user: root
    validators: 4
  lastOperation:
    phase: Running
    plan: '{"operation":"upgrade","wanted":4,"replicas":4,"height":236,"changes":[{"ordinal":0,"pod":"validator-0","address":"647C1AC835C3F9FB0F8694D3D441340D333FEAA8","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":1,"pod":"validator-1","address":"590C19CC51BA687318A2C967AAF78FE12DAFB157","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":2,"pod":"validator-2","address":"F2E5CE3A0585AE7718A74EA9430E08504AD6D713","power":100,"state":"Bonded","transaction":"new
      binary"},{"ordinal":3,"pod":"validator-3","address":"2C35294A516F78D6DE4400F5890D462AD646A3B8","power":100,"state":"Bonded","transaction":"new
      binary"}],"batches":null,"removed":null,"added":null,"rolling":{"ordinals":[0,1,2,3],"fresh":true,"since":"0001-01-01T00:00:00Z","upgrade":{"name":"halt-height-326","height":326,"image":"local.test/rollcall-demo-chain:v2","from":"local.test/rollcall-demo-chain:dev","requested":"local.test/rollcall-demo-chain:v2","entered":true,"ours":400,"total":400,"lockSeconds":20}},"blockInterval":"1.212s","takes":"90
      blocks, about 2 min"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: upgrade-rtl6b
      uid: 4beb0999-e85f-4865-9992-7536a36d4a38
    startedAt: "2026-12-31T09:54:56Z"
    step: roll
    token: 5
    type: upgrade
    user: root
    validators: 4
  lockHolder: 'root: upgrade'
  observedGeneration: 2
  revision: 54
  roster:
  - address: 647C1AC835C3F9FB0F8694D3D441340D333FEAA8
    joinedHeight: 89
    operator: cosmosvaloper1jsft4r6saepy9fv2hkeemhnjpufahtuu5w9f4h
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-84c89dd485
      height: 326
      kind: Upgrade
      noRollback: true
      pod: b96ccd36-8ef2-4d7c-9196-ed97cd0ea5e4
  - address: 590C19CC51BA687318A2C967AAF78FE12DAFB157
    joinedHeight: 89
    operator: cosmosvaloper183kx95qkrm3k5c7rpdqwxjwr67qz2sq5qwe5e3
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-84c89dd485
      height: 326
      kind: Upgrade
      noRollback: true
      pod: 1a6b282d-1e98-43e7-a8f3-bc6d0a89bad4
  - address: F2E5CE3A0585AE7718A74EA9430E08504AD6D713
    joinedHeight: 89
    operator: cosmosvaloper1qqv4zzrufxdksh3gykd5z4990cyvhpakagcmah
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-84c89dd485
      height: 326
      kind: Upgrade
      noRollback: true
      pod: e42cff19-a92a-4c8d-bb9a-2402db521043
  - address: 2C35294A516F78D6DE4400F5890D462AD646A3B8
    joinedHeight: 89
    operator: cosmosvaloper1lw9ck4qrfhvudj3yk5hqtywrtvwsqm88h7c6a8
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-84c89dd485
      height: 326
      kind: Upgrade
      noRollback: true
      pod: 1c52a3e3-874d-446d-8992-55fac495037e
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
  signing: 4
  token: 5
  upgrades:
  - height: 326
    image: local.test/rollcall-demo-chain:v2
    name: halt-height-326
    previousImages:
    - local.test/rollcall-demo-chain:dev
    previousRevisions:
    - validator-84c89dd485
  validators: 4
