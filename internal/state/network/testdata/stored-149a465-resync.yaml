apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2026-12-31T09:49:27Z"
  generation: 1
  name: demo
  namespace: rollcall-demo
  resourceVersion: "1138"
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
  validators: 4
  workload:
    statefulSet: validator
status:
  bonded: 4
  conditions:
  - lastTransitionTime: "2026-12-31T09:52:37Z"
    message: resync is running
    observedGeneration: 1
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2026-12-31T09:51:29Z"
    message: resync is running
    observedGeneration: 1
    reason: Operation
    status: "False"
    type: Stalled
  - lastTransitionTime: "2026-12-31T09:52:41Z"
    message: 'in progress: resync of validator-3'
    observedGeneration: 1
    reason: TransitionPending
    status: "False"
    type: Ready
  height: 123
  history:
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
    plan: '{"operation":"resync","wanted":4,"replicas":4,"height":133,"changes":[{"ordinal":3,"pod":"validator-3","address":"2C35294A516F78D6DE4400F5890D462AD646A3B8","power":100,"state":"Bonded","transaction":"new
      data"}],"batches":null,"removed":null,"added":null,"resyncing":{"source":"its
      peers by state sync","mayMiss":60,"run":"b842c4cd-6dce-456c-8daa-7d004b6b561b"},"blockInterval":"1.285s"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: resync-qjzbq
      uid: b842c4cd-6dce-456c-8daa-7d004b6b561b
    startedAt: "2026-12-31T09:52:37Z"
    step: resync
    token: 3
    type: resync
    user: root
    validators: 4
  lockHolder: 'root: resync'
  observedGeneration: 1
  revision: 27
  roster:
  - address: 647C1AC835C3F9FB0F8694D3D441340D333FEAA8
    joinedHeight: 89
    operator: cosmosvaloper1jsft4r6saepy9fv2hkeemhnjpufahtuu5w9f4h
    ordinal: 0
    power: 100
    signing: true
    state: Bonded
  - address: 590C19CC51BA687318A2C967AAF78FE12DAFB157
    joinedHeight: 89
    operator: cosmosvaloper183kx95qkrm3k5c7rpdqwxjwr67qz2sq5qwe5e3
    ordinal: 1
    power: 100
    signing: true
    state: Bonded
  - address: F2E5CE3A0585AE7718A74EA9430E08504AD6D713
    joinedHeight: 89
    operator: cosmosvaloper1qqv4zzrufxdksh3gykd5z4990cyvhpakagcmah
    ordinal: 2
    power: 100
    signing: true
    state: Bonded
  - address: 2C35294A516F78D6DE4400F5890D462AD646A3B8
    joinedHeight: 89
    operator: cosmosvaloper1lw9ck4qrfhvudj3yk5hqtywrtvwsqm88h7c6a8
    ordinal: 3
    power: 100
    signing: true
    state: Bonded
    transition:
      fromRevision: validator-868ff6b657
      height: 136
      jailHeight: 196
      kind: Resync
      pod: 2abf9e4e-1bd7-4ac6-8a30-498089ddb95b
      resync:
        id: 20261231-095239-3
      toKey: 2C35294A516F78D6DE4400F5890D462AD646A3B8
      toRevision: validator-868ff6b657
  selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=demo
  signing: 4
  token: 3
  validators: 4
