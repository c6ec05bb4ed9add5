apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  annotations:
    rollcall.dev/automatic-rollouts: "true"
  creationTimestamp: "2026-12-31T09:49:27Z"
  generation: 1
  name: demo
  namespace: rollcall-demo
  resourceVersion: "909"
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
  conditions:
  - lastTransitionTime: "2026-12-31T09:51:29Z"
    message: roll is running
    observedGeneration: 1
    reason: Operation
    status: "True"
    type: Reconciling
  - lastTransitionTime: "2026-12-31T09:51:29Z"
    message: roll is running
    observedGeneration: 1
    reason: Operation
    status: "False"
    type: Stalled
  lastOperation:
    phase: Running
    plan: '{"operation":"roll","wanted":4,"replicas":4,"height":81,"changes":[{"ordinal":1,"pod":"validator-1","address":"590C19CC51BA687318A2C967AAF78FE12DAFB157","power":100,"state":"Bonded","transaction":"restart"}],"batches":[{"ordinals":[1],"before":{"Total":400,"Live":400},"during":{"Total":400,"Live":300},"after":{"Total":400,"Live":400}}],"removed":null,"added":null,"rolling":{"ordinals":[1],"fresh":false,"since":"2026-12-31T09:49:39Z","run":"6382d8b7-3c06-4a99-bd9f-42239d784bff"},"blockInterval":"1.175s"}'
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-pm7zb
      uid: 6382d8b7-3c06-4a99-bd9f-42239d784bff
    startedAt: "2026-12-31T09:51:29Z"
    step: roll
    token: 1
    type: roll
    user: root
    validators: 4
  lockHolder: 'root: roll'
  observedGeneration: 1
  revision: 7
  roster:
  - address: 647C1AC835C3F9FB0F8694D3D441340D333FEAA8
    operator: cosmosvaloper1jsft4r6saepy9fv2hkeemhnjpufahtuu5w9f4h
    ordinal: 0
    state: Unknown
  - address: 590C19CC51BA687318A2C967AAF78FE12DAFB157
    operator: cosmosvaloper183kx95qkrm3k5c7rpdqwxjwr67qz2sq5qwe5e3
    ordinal: 1
    state: Unknown
    transition:
      fromRevision: validator-868ff6b657
      height: 82
      jailHeight: 142
      kind: Restart
      pod: 950a0e2c-b9ea-4861-ad86-5ffd449b9b6d
      toKey: 590C19CC51BA687318A2C967AAF78FE12DAFB157
      toRevision: validator-868ff6b657
  - address: F2E5CE3A0585AE7718A74EA9430E08504AD6D713
    operator: cosmosvaloper1qqv4zzrufxdksh3gykd5z4990cyvhpakagcmah
    ordinal: 2
    state: Unknown
  - address: 2C35294A516F78D6DE4400F5890D462AD646A3B8
    operator: cosmosvaloper1lw9ck4qrfhvudj3yk5hqtywrtvwsqm88h7c6a8
    ordinal: 3
    state: Unknown
  token: 1
