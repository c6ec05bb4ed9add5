---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
    rollcall.dev/crd-revision: "8"
  name: validatornetworks.rollcall.dev
spec:
  group: rollcall.dev
  names:
    kind: ValidatorNetwork
    listKind: ValidatorNetworkList
    plural: validatornetworks
    shortNames:
    - vnet
    singular: validatornetwork
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec['wanted','validators']
      name: Wanted
      type: integer
    - jsonPath: .status.bonded
      name: Bonded
      type: integer
    - jsonPath: .status.signing
      name: Signing
      type: integer
    - jsonPath: .status.jailed
      name: Jailed
      type: integer
    - jsonPath: .status.height
      name: Height
      type: integer
    - jsonPath: .status.lockHolder
      name: Lock
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.retired
      name: Retired
      priority: 1
      type: string
    - jsonPath: .spec.validators
      name: Manifest
      priority: 1
      type: integer
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ValidatorNetwork is a set of validators that Rollcall manages, with its desired state,
          observed state and operation history.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: ValidatorNetworkSpec is the desired state of a network.
            properties:
              chain:
                description: ChainSpec identifies the chain and specifies how to connect
                  to it.
                properties:
                  adapter:
                    default: cosmos
                    description: Adapter selects the implementation that queries the
                      chain and submits transactions.
                    enum:
                    - cosmos
                    - cometbft
                    - pocket
                    - exec
                    type: string
                  chainID:
                    description: ChainID that every chain node must report. Responses
                      from another chain are rejected.
                    maxLength: 64
                    minLength: 1
                    type: string
                  options:
                    additionalProperties:
                      type: string
                    description: |-
                      Options configure the adapter, for example bech32Prefix, denom and gasPrice. Each adapter
                      documents its options. Do not put secrets here.
                    maxProperties: 64
                    type: object
                  rpc:
                    description: |-
                      RPC is the URL template of a validator's RPC endpoint, for example
                      http://{pod}.validator:26657. The placeholders {name}, {pod}, {ordinal} and {namespace} are
                      replaced for each validator.
                    maxLength: 512
                    pattern: ^https?://[^\s]+$
                    type: string
                  witnesses:
                    description: |-
                      Witnesses are RPC URLs of sentries or other nodes of the chain that are not validators of this network. Rollcall
                      reads heights, commits and upgrade plans from them when its own nodes are down or behind. {ROLLCALL_RPC_NAME}, as
                      the URL or a part of it, is replaced with the value of the key ROLLCALL_RPC_NAME in Secret rollcall-settings.
                    items:
                      maxLength: 512
                      pattern: ^(https?://[^\s]+|\{ROLLCALL_RPC_[A-Z0-9_]+\}[^\s]*)$
                      type: string
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: set
                required:
                - chainID
                - rpc
                type: object
                x-kubernetes-validations:
                - message: 'chainID is immutable: create a new ValidatorNetwork for
                    a different chain'
                  rule: self.chainID == oldSelf.chainID
              clusters:
                description: |-
                  Clusters lists the member clusters that hold the lock and the state, and may run validators. Omit it
                  for a single cluster.
                properties:
                  default:
                    description: |-
                      Default is the member cluster that hosts every validator for which spec.workload.nodes specifies no cluster. If
                      it is set, operations can start in any member cluster. Otherwise they must start in the cluster of the
                      validators.
                    maxLength: 253
                    minLength: 1
                    type: string
                  generation:
                    default: 1
                    description: |-
                      Generation of the list. Increase it whenever the list changes. A lock is valid only within its
                      generation, so two lists cannot both have a majority.
                    format: int64
                    minimum: 1
                    type: integer
                  names:
                    description: |-
                      Names of the member clusters, including this cluster. Each name is a context in the kubeconfig
                      that ROLLCALL_CLUSTERS_KUBECONFIG specifies.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 15
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                required:
                - names
                type: object
                x-kubernetes-validations:
                - message: changing the list of clusters requires a higher generation
                  rule: self.names == oldSelf.names || self.generation > oldSelf.generation
                - message: default must be one of names
                  rule: '!has(self.default) || self.default in self.names'
              drift:
                default: {}
                description: |-
                  DriftSpec configures reconcile, Rollcall's automatic repair of drift (differences between the desired and the
                  observed state).
                properties:
                  policy:
                    default: adopt
                    description: |-
                      Policy specifies how reconcile responds to drift. adopt accepts a manual change of the
                      StatefulSet's replicas, restore reverts it, and report only reports drift.
                    enum:
                    - adopt
                    - restore
                    - report
                    type: string
                  restoreStakes:
                    description: |-
                      RestoreStakes makes the policy adopt undo a stake or an unstake that was made outside Rollcall, as restore does.
                      Otherwise reconcile only reports such a change.
                    type: boolean
                  roll:
                    description: |-
                      Roll makes reconcile roll out a changed pod template, one validator at a time, and verify that
                      each resumes signing. The rollout is deferred while the chain plans or votes on an upgrade.
                      It has no effect under the policy report, or if templates is set.
                    type: boolean
                  templates:
                    description: |-
                      Templates specifies how reconcile responds to a changed pod template, under every policy. With pause, it keeps
                      the StatefulSets' rollouts paused, and only reports the change. With roll, it also deploys the change to one node
                      at a time. Neither value permits reconcile to send a transaction; only policy does.
                    enum:
                    - pause
                    - roll
                    type: string
                type: object
              keys:
                default: {}
                description: |-
                  KeysSpec specifies where each validator's keys are stored. The ValidatorNetwork never contains
                  key material.
                properties:
                  consensusEntry:
                    default: priv_validator_key.json
                    description: |-
                      ConsensusEntry is the Secret entry that holds the consensus key, as a priv_validator_key.json
                      or as 128 hex digits (Pocket). It may contain {pod}, {ordinal} and {id}.
                    maxLength: 253
                    type: string
                  offline:
                    description: |-
                      Offline makes Rollcall use no operator key. An operation that needs a transaction stores it unsigned in the
                      status and exits with code 8; kubectl rollcall tx submit continues with the signed transaction. It requires the
                      cosmos adapter.
                    type: boolean
                  operatorEntry:
                    default: operator.mnemonic
                    description: |-
                      OperatorEntry is the Secret entry that holds the operator key, as a mnemonic or in hex. The
                      key is needed only for the validator's transactions, and never by the cometbft adapter. It may
                      contain {pod}, {ordinal} and {id}.
                    maxLength: 253
                    type: string
                  operatorSecret:
                    description: |-
                      OperatorSecret is the name template of a separate Secret with operatorEntry, which no pod needs
                      to mount. It is read only for a validator that sends a transaction, and only if the validator's
                      own Secret has no such entry. It has the same placeholders as secret.
                    maxLength: 253
                    type: string
                  publicEntry:
                    default: pub_validator_key.json
                    description: |-
                      PublicEntry is the Secret entry that holds the public consensus key, as JSON, for a validator
                      with a remote signer. It is read only if the Secret has no consensusEntry. It may contain
                      {pod}, {ordinal} and {id}.
                    maxLength: 253
                    type: string
                  secret:
                    default: '{pod}-keys'
                    description: |-
                      Secret is the name template of a validator's Secret. The placeholders {name}, {pod}, {ordinal}
                      and {id} (001 for ordinal 0) are replaced for each validator.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              lock:
                default: {}
                description: LockSpec configures the network's DeploymentLock.
                properties:
                  name:
                    description: Name of the DeploymentLock. Defaults to the name
                      of the ValidatorNetwork.
                    maxLength: 253
                    type: string
                  ttlSeconds:
                    default: 180
                    description: |-
                      TTLSeconds is how long the holder may go without renewing before another run can take over the
                      lock.
                    format: int32
                    maximum: 3600
                    minimum: 5
                    type: integer
                type: object
              retired:
                description: |-
                  Retired lists the validators that were removed on purpose, by name. With one shared
                  StatefulSet, these are pod names. The remove and replace operations write this list. Omit it
                  from manifests.
                items:
                  maxLength: 63
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: set
              safety:
                default: {}
                description: SafetySpec limits the changes that Rollcall may make
                  to the network.
                properties:
                  faultBudget:
                    default: 1
                    description: |-
                      FaultBudget is the number of validator failures that the chain must tolerate immediately after
                      a removal, assuming that the validators with the most voting power fail.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  maxValidators:
                    default: 16
                    description: MaxValidators is the maximum validator count.
                    format: int32
                    maximum: 1000
                    minimum: 1
                    type: integer
                  minValidators:
                    default: 4
                    description: |-
                      MinValidators is the minimum validator count. Four validators tolerate one failure; fewer
                      tolerate none.
                    format: int32
                    minimum: 1
                    type: integer
                  protectDelegations:
                    description: |-
                      ProtectDelegations makes the removal of every validator require --abandon-delegations, and not only of a validator
                      with delegations of other accounts. Reconcile then never removes a validator.
                    type: boolean
                  restartSeconds:
                    description: |-
                      RestartSeconds is how long a validator is expected to be silent while its pod restarts. If absent, it is the time
                      that the node took for its last start, and at least 15. Rollcall uses it to predict whether a restart would get the
                      validator jailed. It assumes a longer time if the pod has a long termination grace period, or if an earlier restart
                      of the same roll (rolling restart) took longer. If the grace period alone could get the validator jailed, Rollcall
                      normally refuses the restart. With this field set, it shortens the grace period instead.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                  signedBlocks:
                    default: 5
                    description: |-
                      SignedBlocks is the number of consecutive commits required to verify that a validator has
                      joined or left the consensus set.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  survive:
                    description: |-
                      Survive is the kind of failure domain whose loss the chain must tolerate: any one Kubernetes node, zone or member
                      cluster. Adding or removing validators is refused if it would break this rule, or would make an existing
                      violation worse. Repairs are never refused.
                    enum:
                    - node
                    - zone
                    - cluster
                    type: string
                  trialSeconds:
                    description: |-
                      TrialSeconds is how long the first restarted validator of a roll (rolling restart) must stay ready before the
                      next validator is restarted. Without this field, the trial lasts 60 seconds if the pod template or a ConfigMap has
                      changed, except in a devnet. The StatefulSet's minReadySeconds and a changed liveness probe can make this wait longer.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                  unjail:
                    description: Unjail allows a scale-up and reconcile (Rollcall's
                      automatic repair) to unjail a validator of this network.
                    type: boolean
                type: object
              stake:
                description: |-
                  Stake specifies the self-delegation of each new validator. It is required unless the chain
                  option validatorSet is consensus.
                properties:
                  amount:
                    description: Amount to stake, with its denomination, for example
                      100000000stake.
                    maxLength: 168
                    pattern: ^[1-9][0-9]{0,38}[a-zA-Z][a-zA-Z0-9/:._-]{1,127}$
                    type: string
                  validators:
                    description: Validators sets the operator address, description
                      and commission of individual validators.
                    items:
                      description: |-
                        ValidatorProfile is one validator's operator address, and the description and commission with
                        which it is created. Rollcall does not edit a validator that the chain already has.
                      properties:
                        commissionMaxChangeRate:
                          description: |-
                            CommissionMaxChangeRate is the maximum daily change, and can never be changed. Defaults to the
                            chain option of that name.
                          pattern: ^(0(\.[0-9]{1,18})?|1(\.0{1,18})?)$
                          type: string
                        commissionMaxRate:
                          description: CommissionMaxRate can never be changed. Defaults
                            to the chain option of that name.
                          pattern: ^(0(\.[0-9]{1,18})?|1(\.0{1,18})?)$
                          type: string
                        commissionRate:
                          description: CommissionRate, from "0" to "1". Defaults to
                            the chain option of that name.
                          pattern: ^(0(\.[0-9]{1,18})?|1(\.0{1,18})?)$
                          type: string
                        details:
                          description: Details describe the validator to delegators.
                          maxLength: 280
                          type: string
                        identity:
                          description: Identity is a Keybase key suffix, from which
                            explorers get the validator's logo.
                          maxLength: 64
                          type: string
                        moniker:
                          description: Moniker is the validator's public name. Defaults
                            to the field name.
                          maxLength: 70
                          type: string
                        name:
                          description: Name of the validator; its pod name if the
                            validators share a StatefulSet.
                          maxLength: 63
                          minLength: 1
                          type: string
                        operator:
                          description: |-
                            Operator is the address of the validator's operator, in account form (cosmos1...) or validator form
                            (cosmosvaloper1...). It is required only to create a validator whose operator key is not in the cluster. The
                            address of an existing validator is found on the chain.
                          maxLength: 128
                          type: string
                        securityContact:
                          description: SecurityContact is an email address for security
                            reports.
                          maxLength: 140
                          type: string
                        website:
                          description: Website of the validator.
                          maxLength: 140
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                required:
                - amount
                type: object
              token:
                description: |-
                  Token is the fencing token of the run (execution of an operation) that last changed the spec. Each acquisition of
                  the lock gets a higher token, and writes with a lower token are rejected. Only runs write it; do not edit it.
                format: int64
                minimum: 0
                type: integer
              upgrades:
                description: |-
                  Upgrades maps the names of the chain's upgrade plans to images. When the chain halts for a plan, the image is
                  deployed by an upgrade operation that waits for that halt, by Rollcall's watcher Deployment, or by the reconcile
                  CronJob.
                items:
                  description: UpgradeSpec is the image for one upgrade plan of the
                    chain.
                  properties:
                    haltHeight:
                      description: |-
                        HaltHeight makes this an upgrade without a vote: Rollcall restarts the nodes with this halt-height, and deploys
                        the image when they stop there. The block at that height is the first block that the new image executes.
                      format: int64
                      minimum: 1
                      type: integer
                    image:
                      description: |-
                        Image of the node container from the plan's height on. When empty, the pods get their
                        StatefulSet's pod template as it is at that height.
                      maxLength: 512
                      pattern: ^\S*$
                      type: string
                    name:
                      description: Name of the plan in x/upgrade, or any unique name
                        for an upgrade at a halt height.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: haltHeight requires an image
                    rule: '!has(self.haltHeight) || has(self.image) && size(self.image)
                      > 0'
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              validators:
                description: |-
                  Validators is the validator count for use in manifests. It takes effect when a manifest changes the value, not
                  when an unchanged manifest is applied again. Rollcall's operations also write their target count here. A manifest
                  may omit it.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              wanted:
                description: |-
                  Wanted is the desired validator count that is in effect. kubectl scale, autoscalers and Rollcall's operations set
                  it. Omit it from manifests.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              workload:
                default: {}
                description: WorkloadSpec identifies the objects that run the validators.
                properties:
                  cosmovisor:
                    description: |-
                      Cosmovisor specifies whether Cosmovisor switches the nodes' binary at an upgrade. If the field is absent,
                      Rollcall detects Cosmovisor from the node container's command and arguments. Set it if a script file starts
                      Cosmovisor.
                    type: boolean
                  followers:
                    description: |-
                      Followers lists the chain nodes that are not validators: sentries, RPC nodes and seeds. Rollcall restarts,
                      upgrades and resyncs them, and never stakes them.
                    items:
                      description: 'FollowerSpec describes a chain node that is not
                        a validator: a sentry, an RPC node or a seed.'
                      properties:
                        cluster:
                          description: Cluster is the member of spec.clusters that
                            runs the node; spec.clusters.default if absent.
                          maxLength: 253
                          minLength: 1
                          type: string
                        deployment:
                          description: Deployment is the name of the node's Deployment,
                            which needs one replica and the strategy Recreate.
                          maxLength: 253
                          minLength: 1
                          type: string
                        name:
                          description: Name of the follower in commands and in the
                            status. No other node may have it.
                          maxLength: 63
                          minLength: 1
                          type: string
                        pod:
                          description: Pod is the name of a pod that a Kubernetes
                            operator recreates under the same name. Rollcall only
                            restarts it.
                          maxLength: 253
                          minLength: 1
                          type: string
                        podPort:
                          description: PodPort is the RPC port of the pod, if it differs
                            from the port in the URL.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        replica:
                          description: Replica is the ordinal of the node's pod in
                            its StatefulSet.
                          format: int32
                          minimum: 0
                          type: integer
                        rpc:
                          description: RPC is the URL of the node's RPC endpoint.
                            It must reach no other node.
                          maxLength: 512
                          pattern: ^https?://[^\s]+$
                          type: string
                        selector:
                          description: Selector is a label selector that matches only
                            the node's pod. Rollcall only watches such a node.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        statefulSet:
                          description: StatefulSet is the name of the node's StatefulSet.
                            Several followers may share it.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      - rpc
                      type: object
                      x-kubernetes-validations:
                      - message: set exactly one of statefulSet, deployment, pod and
                          selector
                        rule: '[has(self.statefulSet), has(self.deployment), has(self.pod),
                          has(self.selector)].filter(x, x).size() == 1'
                      - message: replica requires statefulSet
                        rule: '!has(self.replica) || has(self.statefulSet)'
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  names:
                    description: |-
                      Names lists the current and future validators in the order in which they join. It requires that statefulSet
                      contains {name}, or that the field nodes is set.
                    items:
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: set
                  nodes:
                    description: |-
                      Nodes specifies the workload, RPC endpoint and key of individual validators that do not follow the name
                      templates. If statefulSet has no {name}, a validator that is in names but not in this list runs in the
                      StatefulSet with the validator's name.
                    items:
                      description: |-
                        NodeSpec specifies the workload, RPC endpoint and key of one chain node. For an omitted field, the network's name
                        templates apply, such as spec.chain.rpc and spec.keys.secret.
                      properties:
                        cluster:
                          description: |-
                            Cluster is the member of spec.clusters that runs the node; spec.clusters.default if absent. Once status.roster
                            records a validator's cluster, editing this field does not move the validator; use kubectl rollcall handover
                            --to.
                          maxLength: 253
                          minLength: 1
                          type: string
                        consensusEntry:
                          description: ConsensusEntry is the Secret entry that holds
                            the consensus key.
                          maxLength: 253
                          type: string
                        deployment:
                          description: Deployment is the name of the validator's Deployment,
                            which needs one replica and the strategy Recreate.
                          maxLength: 253
                          minLength: 1
                          type: string
                        name:
                          description: |-
                            Name of the validator: an entry of spec.workload.names, or the name of a pod of the shared StatefulSet. An entry
                            with signsFor describes an additional chain node, and needs a name that no validator has.
                          maxLength: 63
                          minLength: 1
                          type: string
                        pod:
                          description: Pod is the name of a pod that a Kubernetes
                            operator recreates under the same name. Rollcall only
                            restarts it.
                          maxLength: 253
                          minLength: 1
                          type: string
                        podPort:
                          description: |-
                            PodPort is the RPC port of the pod, if it differs from the port in the URL. The kubectl plugin connects to this
                            port through the API server.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        publicKey:
                          description: |-
                            PublicKey is the public ed25519 consensus key in base64, as in validator_info.pub_key.value of
                            the node's /status. Set it if the key is in no Secret, but in a ConfigMap, on a volume or with a
                            signer. Rollcall cannot rotate or hand over such a key.
                          maxLength: 44
                          pattern: ^[A-Za-z0-9+/]{43}=$
                          type: string
                        replica:
                          description: Replica is the ordinal of the node's pod in
                            a StatefulSet that runs several nodes.
                          format: int32
                          minimum: 0
                          type: integer
                        rpc:
                          description: RPC is the URL of the validator's RPC endpoint.
                          maxLength: 512
                          pattern: ^https?://[^\s]+$
                          type: string
                        secret:
                          description: Secret is the name of the validator's Secret.
                          maxLength: 253
                          type: string
                        selector:
                          description: |-
                            Selector is a label selector that matches only the validator's pod, for example
                            app.kubernetes.io/instance=alice. Rollcall never changes or restarts such a workload.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        signsFor:
                          description: |-
                            SignsFor makes this entry an additional, redundant chain node of the named validator. All of that validator's
                            nodes use the same remote signer. No node of that validator may hold the private key.
                          maxLength: 63
                          minLength: 1
                          type: string
                        statefulSet:
                          description: |-
                            StatefulSet is the name of the validator's own StatefulSet. The StatefulSet must have one pod, unless other
                            entries of spec.workload.nodes describe its other pods.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: statefulSet and selector are mutually exclusive
                        rule: '!has(self.statefulSet) || !has(self.selector)'
                      - message: publicKey and consensusEntry are mutually exclusive
                        rule: '!has(self.publicKey) || !has(self.consensusEntry)'
                      - message: signsFor requires statefulSet or selector, or else
                          deployment or pod
                        rule: '!has(self.signsFor) || has(self.statefulSet) || has(self.selector)
                          || has(self.deployment) || has(self.pod)'
                      - message: deployment and pod exclude each other, and statefulSet,
                          replica and selector
                        rule: '!has(self.deployment) && !has(self.pod) || has(self.deployment)
                          != has(self.pod) && !has(self.statefulSet) && !has(self.replica)
                          && !has(self.selector)'
                      - message: replica and selector are mutually exclusive
                        rule: '!has(self.replica) || !has(self.selector)'
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  statefulSet:
                    default: validator
                    description: |-
                      StatefulSet is the name of the StatefulSet whose pod <name>-<ordinal> runs validator
                      <ordinal>. If the name contains {name}, each validator has its own StatefulSet with one pod.
                    maxLength: 253
                    minLength: 1
                    type: string
                  template:
                    description: |-
                      Template is the name of a StatefulSet that Rollcall copies for each validator that has none. If it is set,
                      Rollcall starts and stops the validators' pods. Otherwise another tool does, such as Helm or a Kubernetes
                      operator.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: names must be set if and only if statefulSet contains {name},
                    unless nodes specifies the workloads
                  rule: (has(self.statefulSet) && self.statefulSet.contains('{name}'))
                    == (has(self.names) && size(self.names) > 0) || has(self.names)
                    && size(self.names) > 0 && has(self.nodes) && size(self.nodes)
                    > 0
                - message: cluster, statefulSet and selector in nodes require names
                    or signsFor
                  rule: '!has(self.nodes) || has(self.names) && size(self.names) >
                    0 || self.nodes.all(n, has(n.signsFor) || !has(n.statefulSet)
                    && !has(n.selector) && !has(n.cluster))'
                - message: deployment and pod in nodes require names or signsFor
                  rule: '!has(self.nodes) || has(self.names) && size(self.names) >
                    0 || self.nodes.all(n, has(n.signsFor) || !has(n.deployment) &&
                    !has(n.pod))'
                - message: nodes and template are mutually exclusive
                  rule: '!has(self.nodes) || !has(self.template)'
                - message: template requires {name} in statefulSet
                  rule: '!has(self.template) || has(self.statefulSet) && self.statefulSet.contains(''{name}'')'
            required:
            - chain
            type: object
            x-kubernetes-validations:
            - message: validators must not be above safety.maxValidators
              rule: '!has(self.validators) || self.validators <= self.safety.maxValidators'
            - message: validators must not be below safety.minValidators
              rule: '!has(self.validators) || self.validators >= self.safety.minValidators'
            - message: the desired count (spec.wanted) must not be above safety.maxValidators
              rule: '!has(self.wanted) || (has(oldSelf.wanted) && oldSelf.wanted ==
                self.wanted) || self.wanted <= self.safety.maxValidators'
            - message: the desired count (spec.wanted) must not be below safety.minValidators
              rule: '!has(self.wanted) || (has(oldSelf.wanted) && oldSelf.wanted ==
                self.wanted) || self.wanted >= self.safety.minValidators'
            - message: 'fenced: a run with a higher token has changed this network;
                start a new run'
              rule: '!has(oldSelf.token) || !has(self.token) || self.token >= oldSelf.token'
            - fieldPath: .stake
              message: set stake.amount, unless the chain option validatorSet is consensus
              reason: FieldValueRequired
              rule: has(self.stake) || has(self.chain.options) && 'validatorSet' in
                self.chain.options && self.chain.options['validatorSet'] == 'consensus'
          status:
            description: ValidatorNetworkStatus is the observed state of a network.
            properties:
              attempts:
                description: |-
                  Attempts count the runs that have failed, or have succeeded without fixing the problem, newest first. Reconcile
                  uses them to decide when to retry.
                items:
                  description: |-
                    Attempt counts the runs (executions) of one operation that have failed, or that have succeeded without fixing the
                    problem. Only runs with the same inputs are counted together. Reconcile, Rollcall's automatic repair, uses the count
                    to decide when to try again.
                  properties:
                    count:
                      description: Count is the number of runs that have ended.
                      format: int32
                      type: integer
                    finishedAt:
                      description: FinishedAt is the time at which the last run ended.
                      format: date-time
                      type: string
                    inputs:
                      description: |-
                        Inputs is a digest of the spec and of the observed state. It is absent until reconcile has started the operation
                        as a repair.
                      maxLength: 64
                      type: string
                    message:
                      description: Message is the error of the last run.
                      maxLength: 1024
                      type: string
                    operation:
                      description: Operation is the operation that the runs have performed,
                        for example scale-up.
                      maxLength: 64
                      type: string
                    reason:
                      description: Reason is the name of the last run's exit code,
                        or Succeeded.
                      maxLength: 64
                      type: string
                    waited:
                      description: |-
                        Waited is true if the last run was slow: it timed out, or it lasted at least 30 seconds and did not end with a
                        transient error. Reconcile retries slow runs less often, because they block other operations.
                      type: boolean
                  required:
                  - operation
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              block:
                description: |-
                  Block is a block shortly below status.height. If the chain no longer has this block, the chain was reset or
                  rolled back.
                properties:
                  height:
                    description: Height of the block.
                    format: int64
                    type: integer
                  time:
                    description: Time in the block's header, in RFC 3339 with nanoseconds.
                    maxLength: 40
                    type: string
                required:
                - height
                - time
                type: object
              bonded:
                description: Bonded is the number of validators in the roster that
                  are in the consensus set.
                format: int32
                type: integer
              conditions:
                description: |-
                  Conditions of the network: Ready, Reconciling, Stalled, Drifted, Overridden, KeyReturned and
                  UpgradeUnprepared.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      default: ""
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configMaps:
                description: ConfigMaps records which content of their ConfigMaps
                  the nodes' pods have loaded, sorted by cluster and name.
                items:
                  description: ConfigMapStatus records the contents of a ConfigMap
                    that a node loads at its start.
                  properties:
                    cluster:
                      description: Cluster is the member cluster of the ConfigMap,
                        if the validators run in several.
                      maxLength: 253
                      type: string
                    contents:
                      description: Contents has the content that Rollcall has last
                        read, followed by the earlier ones with which a pod still
                        runs.
                      items:
                        description: ConfigMapContent is one content of a ConfigMap.
                        properties:
                          after:
                            description: After is the creation time of the last pod
                              that is older than this content. It is absent for the
                              first known content.
                            format: date-time
                            type: string
                          digest:
                            description: Digest is a hash of the entries.
                            maxLength: 64
                            type: string
                        required:
                        - digest
                        type: object
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: Name of the ConfigMap.
                      maxLength: 253
                      type: string
                  required:
                  - contents
                  - name
                  type: object
                maxItems: 4000
                type: array
                x-kubernetes-list-type: atomic
              crdRevision:
                description: |-
                  CRDRevision is the revision of the CRDs that the last run needed. Each run writes it first, so an outdated
                  CRD stops the run before any change.
                format: int32
                maximum: 8
                type: integer
              failedRevisions:
                description: |-
                  FailedRevisions are the StatefulSet revisions with which a validator did not sign, newest
                  first. Reconcile never rolls them out.
                items:
                  maxLength: 253
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              followers:
                description: Followers has the state of the entries of spec.workload.followers.
                items:
                  description: FollowerStatus is the state of an entry of spec.workload.followers.
                  properties:
                    following:
                      description: Following is true if the node had the chain's latest
                        blocks when it was last checked.
                      type: boolean
                    name:
                      description: Name of the entry.
                      maxLength: 63
                      type: string
                    transition:
                      description: Transition is the restart, upgrade or resync (replacement
                        of the chain data) that is in progress for the node.
                      properties:
                        before:
                          description: Before describes the node before the change.
                          properties:
                            blockHash:
                              description: |-
                                BlockHash is the hash of that block. The change counts as successful only on a chain that has this block, and not
                                on a chain that was reset meanwhile.
                              maxLength: 128
                              type: string
                            blockHeight:
                              description: BlockHeight is the height of a block from
                                before the change.
                              format: int64
                              type: integer
                            dataHeight:
                              description: |-
                                DataHeight is a height that the node's data had reached. A node that starts well below it has lost its data. The
                                field is absent if the height is unknown, or if Rollcall has already reported such a loss.
                              format: int64
                              type: integer
                            image:
                              description: Image of the node's container.
                              maxLength: 512
                              type: string
                            imageID:
                              description: ImageID is the digest of that image, as
                                the container runtime reported it.
                              maxLength: 512
                              type: string
                            podCreated:
                              description: PodCreated is the creation time of the
                                pod.
                              format: date-time
                              type: string
                          type: object
                        configMaps:
                          description: ConfigMaps names the edited ConfigMaps that
                            the restart tries, and that a rollback restores.
                          items:
                            maxLength: 253
                            type: string
                          maxItems: 100
                          type: array
                          x-kubernetes-list-type: atomic
                        dependents:
                          description: |-
                            Dependents is set if the restarted node is not a validator but, for example, a sentry. It lists the validators
                            that reach the chain only through that node. They must sign again after the restart, and JailHeight is the
                            earliest height at which any of them would be jailed.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 1000
                          type: array
                          x-kubernetes-list-type: atomic
                        fromCluster:
                          description: FromCluster is the member cluster from which
                            a handover moves the validator.
                          maxLength: 253
                          type: string
                        fromKey:
                          description: FromKey is the consensus address before a rotation.
                          maxLength: 128
                          type: string
                        fromRevision:
                          description: FromRevision is the StatefulSet revision of
                            that pod.
                          maxLength: 253
                          type: string
                        height:
                          description: Height of the chain when the change started.
                          format: int64
                          type: integer
                        image:
                          description: Image is the node image that a recovery writes
                            into the pod template.
                          maxLength: 512
                          type: string
                        jailHeight:
                          description: |-
                            JailHeight is the height at which the chain jails the validator if it signs nothing after
                            Height. It is absent when unknown.
                          format: int64
                          type: integer
                        kind:
                          description: Kind of the change.
                          enum:
                          - Restart
                          - Rollback
                          - Upgrade
                          - Rotate
                          - Handover
                          - Resync
                          - Recover
                          type: string
                        minSigningHeight:
                          description: |-
                            MinSigningHeight is the height above which the new signer of a handover may sign. It is absent until the previous
                            signer is proven to have stopped. In a resync it is the height to which the last signed height in
                            priv_validator_state.json is raised.
                          format: int64
                          type: integer
                        noRollback:
                          description: NoRollback is true when FromRevision must not
                            run again, for example after a data migration.
                          type: boolean
                        pause:
                          description: |-
                            Pause is true when a user has accepted that the chain produces no blocks during this restart
                            and its rollback.
                          type: boolean
                        pod:
                          description: Pod is the UID of the pod that the change replaces.
                          maxLength: 64
                          type: string
                        remoteSigner:
                          description: RemoteSigner is true when a remote signer holds
                            ToKey.
                          type: boolean
                        resync:
                          description: Resync is the request of a Resync transition.
                          properties:
                            conclusion:
                              description: |-
                                Conclusion is what happens to the previous data at the end. It is Revert once Rollcall has begun to restore the
                                previous data, and Discard while a Job deletes the previous data.
                              enum:
                              - Revert
                              - Discard
                              type: string
                            deleteFirst:
                              description: |-
                                DeleteFirst is true if the user permits deleting the previous data before the new data is known to work. That is
                                done only if the volume is too small for both.
                              type: boolean
                            from:
                              description: |-
                                From names another validator whose data is copied, which is done on a halted chain. Snapshot is then the address
                                from which that validator's data is downloaded.
                              maxLength: 253
                              type: string
                            home:
                              description: |-
                                Home is the home directory of a node that does not run rollcall-node, Rollcall's wrapper around the chain's
                                binary. A Job then replaces the data while the pod is stopped.
                              maxLength: 512
                              type: string
                            id:
                              description: ID identifies the request. The data on
                                a volume is replaced at most once for each ID.
                              maxLength: 64
                              type: string
                            keepOld:
                              description: KeepOld is true when the previous data
                                stays on the volume after the new data works.
                              type: boolean
                            kubernetesNode:
                              description: |-
                                KubernetesNode is the Kubernetes node on which that Job must run, because the data is in a hostPath volume there.
                                It is empty if the pod template already selects a single Kubernetes node.
                              maxLength: 253
                              type: string
                            replaced:
                              description: Replaced is true once the new data is in
                                place.
                              type: boolean
                            revertible:
                              description: Revertible is true while the new data is
                                in place, and the node can return to the previous
                                data.
                              type: boolean
                            runAsUser:
                              description: RunAsUser is the user ID of that Job, if
                                it is not taken from the pod template.
                              format: int64
                              minimum: 0
                              type: integer
                            sha256:
                              description: SHA256 is the digest of the archive, in
                                hex.
                              maxLength: 64
                              type: string
                            snapshot:
                              description: Snapshot is the URL of an archive. Without
                                it, the node uses state sync.
                              maxLength: 2048
                              type: string
                          required:
                          - id
                          type: object
                        side:
                          description: |-
                            Side is set if a handover moves the key between two networks: "in" in the network that receives the key, and
                            "out" in the network that gives it up.
                          enum:
                          - in
                          - out
                          type: string
                        stalled:
                          description: Stalled is the reason why Rollcall cannot continue,
                            with the action that a user must take.
                          maxLength: 1024
                          type: string
                        toCluster:
                          description: ToCluster is the member cluster to which a
                            handover moves the validator.
                          maxLength: 253
                          type: string
                        toKey:
                          description: ToKey is the consensus address that the new
                            pod must run with.
                          maxLength: 128
                          type: string
                        toRevision:
                          description: ToRevision is the revision that the new pod
                            must have.
                          maxLength: 253
                          type: string
                        trialSeconds:
                          description: TrialSeconds is how long the new pod must stay
                            ready before the restart counts as successful.
                          format: int32
                          type: integer
                      required:
                      - kind
                      type: object
                  required:
                  - name
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              height:
                description: Height of the chain at which the status was observed.
                format: int64
                type: integer
              history:
                description: History lists the most recent earlier operations, newest
                  first.
                items:
                  description: Operation is one run of Rollcall on the network.
                  properties:
                    bonded:
                      description: Bonded is the number of bonded validators when
                        the operation ended.
                      format: int32
                      type: integer
                    changed:
                      description: |-
                        Changed are the first 100 nodes that the operation has staked, unstaked or restarted. Unless it has succeeded,
                        these are the nodes of its plan.
                      items:
                        type: string
                      maxItems: 100
                      type: array
                      x-kubernetes-list-type: atomic
                    failure:
                      description: Failure classifies the failure that Message describes.
                      properties:
                        awaited:
                          description: Awaited describes what the operation was waiting
                            for when it timed out.
                          type: string
                        reason:
                          description: Reason is the name of the exit code, such as
                            TimedOut.
                          type: string
                        token:
                          description: |-
                            Token is the fencing token of the failed run, which identifies that run's acquisition of the lock. If it differs
                            from the operation's token, this failure belongs to an earlier attempt and must be ignored.
                          format: int64
                          type: integer
                        validators:
                          description: Validators are the first 32 validators that
                            did not sign, or whose restart or similar change cannot
                            continue.
                          items:
                            type: string
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - reason
                      - token
                      type: object
                    finishedAt:
                      description: FinishedAt is the time at which the operation ended.
                      format: date-time
                      type: string
                    height:
                      description: Height of the chain when the operation ended.
                      format: int64
                      type: integer
                    message:
                      description: Message is a one-line summary of the result.
                      maxLength: 1024
                      type: string
                    phase:
                      description: Phase of the operation.
                      enum:
                      - Running
                      - Succeeded
                      - Failed
                      type: string
                    plan:
                      description: Plan is the JSON output of the plan step. It is
                        kept only for the last operation.
                      maxLength: 8192
                      type: string
                    podsRestored:
                      description: |-
                        PodsRestored is true if the chain halted after the operation had stopped the pods of unstaked
                        validators, and the operation started those pods again. Reconcile then leaves them running.
                      type: boolean
                    reason:
                      description: Reason is why the user started the run.
                      maxLength: 256
                      type: string
                    retries:
                      description: Retries is the number of earlier attempts of the
                        same run.
                      format: int32
                      type: integer
                    run:
                      description: Run identifies the Workflow, Job or Pod that performs
                        the operation.
                      properties:
                        apiVersion:
                          description: APIVersion of the object, for example argoproj.io/v1alpha1,
                            batch/v1 or v1.
                          maxLength: 64
                          type: string
                        cluster:
                          description: |-
                            Cluster is the Kubernetes cluster that contains the object, if the network spans several (its member clusters).
                            It is empty for a single cluster. A lock that spans several clusters needs it to check whether the run still
                            exists.
                          maxLength: 253
                          type: string
                        kind:
                          description: 'Kind of the object: Workflow, Job or Pod.
                            Empty for a run outside a cluster.'
                          maxLength: 64
                          type: string
                        name:
                          description: Name of the object.
                          maxLength: 253
                          type: string
                        namespace:
                          description: Namespace of the object. Defaults to the namespace
                            of the lock.
                          maxLength: 63
                          type: string
                        uid:
                          description: |-
                            UID of the Workflow, Job or Pod, or a random UID for a run without such an object. For one step of a user's
                            Workflow, a slash and an ID of that step follow.
                          maxLength: 128
                          minLength: 1
                          type: string
                      required:
                      - uid
                      type: object
                    signing:
                      description: Signing is the number of validators that signed
                        when the operation ended.
                      format: int32
                      type: integer
                    startedAt:
                      description: StartedAt is the time at which the operation started.
                      format: date-time
                      type: string
                    step:
                      description: Step is the last step that the run reached.
                      maxLength: 64
                      type: string
                    token:
                      description: Token is the fencing token of the run.
                      format: int64
                      type: integer
                    type:
                      description: Type of the operation, for example scale-up.
                      maxLength: 64
                      type: string
                    user:
                      description: User who started the run.
                      maxLength: 253
                      type: string
                    validators:
                      description: Validators is the operation's target validator
                        count.
                      format: int32
                      type: integer
                  required:
                  - run
                  - token
                  - type
                  - validators
                  type: object
                maxItems: 20
                type: array
                x-kubernetes-list-type: atomic
              jailed:
                default: 0
                description: Jailed is the number of validators in the roster that
                  are jailed or tombstoned.
                format: int32
                type: integer
              lastOperation:
                description: LastOperation is the operation in progress, or the most
                  recent operation.
                properties:
                  bonded:
                    description: Bonded is the number of bonded validators when the
                      operation ended.
                    format: int32
                    type: integer
                  changed:
                    description: |-
                      Changed are the first 100 nodes that the operation has staked, unstaked or restarted. Unless it has succeeded,
                      these are the nodes of its plan.
                    items:
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                  failure:
                    description: Failure classifies the failure that Message describes.
                    properties:
                      awaited:
                        description: Awaited describes what the operation was waiting
                          for when it timed out.
                        type: string
                      reason:
                        description: Reason is the name of the exit code, such as
                          TimedOut.
                        type: string
                      token:
                        description: |-
                          Token is the fencing token of the failed run, which identifies that run's acquisition of the lock. If it differs
                          from the operation's token, this failure belongs to an earlier attempt and must be ignored.
                        format: int64
                        type: integer
                      validators:
                        description: Validators are the first 32 validators that did
                          not sign, or whose restart or similar change cannot continue.
                        items:
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: atomic
                    required:
                    - reason
                    - token
                    type: object
                  finishedAt:
                    description: FinishedAt is the time at which the operation ended.
                    format: date-time
                    type: string
                  height:
                    description: Height of the chain when the operation ended.
                    format: int64
                    type: integer
                  message:
                    description: Message is a one-line summary of the result.
                    maxLength: 1024
                    type: string
                  phase:
                    description: Phase of the operation.
                    enum:
                    - Running
                    - Succeeded
                    - Failed
                    type: string
                  plan:
                    description: Plan is the JSON output of the plan step. It is kept
                      only for the last operation.
                    maxLength: 8192
                    type: string
                  podsRestored:
                    description: |-
                      PodsRestored is true if the chain halted after the operation had stopped the pods of unstaked
                      validators, and the operation started those pods again. Reconcile then leaves them running.
                    type: boolean
                  reason:
                    description: Reason is why the user started the run.
                    maxLength: 256
                    type: string
                  retries:
                    description: Retries is the number of earlier attempts of the
                      same run.
                    format: int32
                    type: integer
                  run:
                    description: Run identifies the Workflow, Job or Pod that performs
                      the operation.
                    properties:
                      apiVersion:
                        description: APIVersion of the object, for example argoproj.io/v1alpha1,
                          batch/v1 or v1.
                        maxLength: 64
                        type: string
                      cluster:
                        description: |-
                          Cluster is the Kubernetes cluster that contains the object, if the network spans several (its member clusters).
                          It is empty for a single cluster. A lock that spans several clusters needs it to check whether the run still
                          exists.
                        maxLength: 253
                        type: string
                      kind:
                        description: 'Kind of the object: Workflow, Job or Pod. Empty
                          for a run outside a cluster.'
                        maxLength: 64
                        type: string
                      name:
                        description: Name of the object.
                        maxLength: 253
                        type: string
                      namespace:
                        description: Namespace of the object. Defaults to the namespace
                          of the lock.
                        maxLength: 63
                        type: string
                      uid:
                        description: |-
                          UID of the Workflow, Job or Pod, or a random UID for a run without such an object. For one step of a user's
                          Workflow, a slash and an ID of that step follow.
                        maxLength: 128
                        minLength: 1
                        type: string
                    required:
                    - uid
                    type: object
                  signing:
                    description: Signing is the number of validators that signed when
                      the operation ended.
                    format: int32
                    type: integer
                  startedAt:
                    description: StartedAt is the time at which the operation started.
                    format: date-time
                    type: string
                  step:
                    description: Step is the last step that the run reached.
                    maxLength: 64
                    type: string
                  token:
                    description: Token is the fencing token of the run.
                    format: int64
                    type: integer
                  type:
                    description: Type of the operation, for example scale-up.
                    maxLength: 64
                    type: string
                  user:
                    description: User who started the run.
                    maxLength: 253
                    type: string
                  validators:
                    description: Validators is the operation's target validator count.
                    format: int32
                    type: integer
                required:
                - run
                - token
                - type
                - validators
                type: object
              lastRequest:
                description: LastRequest is the newest request for a validator count.
                  A run with an older request is refused.
                properties:
                  by:
                    description: By names the run, or the client that has edited the
                      count.
                    maxLength: 512
                    type: string
                  runUID:
                    description: RunUID is empty for an edit.
                    maxLength: 128
                    type: string
                  time:
                    description: Time at which the run was submitted, or the count
                      was edited.
                    format: date-time
                    type: string
                  validators:
                    description: Validators is the requested count.
                    format: int32
                    type: integer
                required:
                - by
                - time
                - validators
                type: object
              lockHolder:
                description: |-
                  LockHolder is the user and operation of the run in progress. It is empty if no run is in
                  progress.
                maxLength: 512
                type: string
              manifests:
                description: |-
                  Manifests lists the counts that manifest tools have applied, newest first. Rollcall uses the list to recognize a
                  manifest that is applied again with an unchanged count, which does not change the desired count. The list also
                  includes the counts that Rollcall itself wrote, because a user may have copied such a count into a manifest.
                items:
                  description: ManifestNumbers is the validator count that a tool
                    such as kubectl apply, Helm or Flux last applied from a manifest.
                  properties:
                    by:
                      description: 'By identifies the tool: its field manager, or
                        the last-applied annotation of kubectl apply.'
                      maxLength: 512
                      minLength: 1
                      type: string
                    quiet:
                      description: Quiet is true if the tool leaves no trace in managedFields
                        when it applies an unchanged value.
                      type: boolean
                    validators:
                      description: Validators is the value that the tool applied to
                        spec.validators.
                      format: int32
                      type: integer
                  required:
                  - by
                  - validators
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              members:
                description: |-
                  Members are the validators of the last accepted plan, by name. Raising the count adds the validators that are
                  next in line to join. Lowering it removes validators from the end of this list.
                items:
                  maxLength: 63
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              needs:
                description: Needs has the other objects that the admission policy
                  protects.
                properties:
                  followers:
                    description: Followers are the followers through which the validators
                      are connected.
                    items:
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  nodes:
                    description: Nodes lists each needed object once, under the first
                      node that needs it.
                    items:
                      description: NodeNeeds lists objects that a node needs.
                      properties:
                        cluster:
                          description: Cluster is the member cluster that has the
                            objects, if the nodes run in several clusters.
                          maxLength: 63
                          type: string
                        name:
                          description: Name is the node's name.
                          maxLength: 265
                          type: string
                        objects:
                          description: Objects are pvc/NAME, secret/NAME, cm/NAME,
                            svc/NAME or sa/NAME.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - name
                      - objects
                      type: object
                    maxItems: 2256
                    type: array
                    x-kubernetes-list-type: atomic
                  operatedWorkloads:
                    description: OperatedWorkloads are the workloads that a Kubernetes
                      operator owns, which the admission policy does not protect.
                    items:
                      type: string
                    maxItems: 2256
                    type: array
                    x-kubernetes-list-type: atomic
                  workloadsWithoutPods:
                    description: WorkloadsWithoutPods are the needed workloads that
                      have no pod, and may therefore be created in any form.
                    items:
                      type: string
                    maxItems: 2256
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  this status reflects.
                format: int64
                type: integer
              provenRevisions:
                additionalProperties:
                  type: string
                description: |-
                  ProvenRevisions maps each chain node's name to the last StatefulSet revision that is known to work for it: the
                  node has signed blocks with that revision or, if it is outside the consensus set, has synced with it.
                maxProperties: 4000
                type: object
                x-kubernetes-map-type: atomic
              remedies:
                description: |-
                  Remedies are the commands and edits in the messages of the conditions and of the stalled transitions (unfinished
                  changes of a chain node that need a user's action).
                items:
                  description: |-
                    Remedy is a command or an edit that a condition's message suggests, in structured form for scripts. Read the message
                    before running it, because the message states in which case the remedy applies.
                  properties:
                    args:
                      description: |-
                        Args are the arguments of a command that is not an operation, quoted for a shell. For the type Task, it is the
                        text with which the message describes the task.
                      type: string
                    command:
                      description: Command is the command for a shell, with the namespace
                        and the network. A word in capitals is a placeholder.
                      type: string
                    condition:
                      description: Condition is the type of the condition, such as
                        Stalled.
                      type: string
                    context:
                      description: Context is the kubeconfig context of the cluster
                        in which to run the command, if the message names it.
                      type: string
                    external:
                      description: External is true if the command is for another
                        network, or for no particular network.
                      type: boolean
                    managedBy:
                      description: ManagedBy is Flux or Argo CD if that tool manages
                        the object. Make the edit in Git then.
                      type: string
                    name:
                      description: |-
                        Name is the kubectl rollcall subcommand, such as roll, or the name of the task. For the type Repeat, it is the
                        text with which the message asks for the repetition.
                      type: string
                    namespace:
                      description: Namespace is the namespace, if the message names
                        it.
                      type: string
                    network:
                      description: Network is the name of the network, if the message
                        names it.
                      type: string
                    object:
                      description: Object is the kind and the name of the object that
                        an edit changes.
                      type: string
                    pipe:
                      description: Pipe is the shell command that reads the output.
                      type: string
                    reason:
                      description: Reason is the reason of the condition, or TransitionStalled
                        for the message of a stalled transition.
                      type: string
                    type:
                      description: |-
                        Type is the kind of remedy: Operation (a kubectl rollcall command that runs an operation), Plugin (any other
                        kubectl rollcall command), Kubectl (a plain kubectl command), Edit (a change of an object), Task (a manual task),
                        or Repeat (run the failed command again).
                      type: string
                    values:
                      additionalProperties:
                        type: string
                      description: Values are the parameters of an operation, named
                        as in its WorkflowTemplate.
                      type: object
                  required:
                  - condition
                  - reason
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              retired:
                description: Retired lists the retired validators of the last accepted
                  plan.
                items:
                  maxLength: 63
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              revision:
                description: |-
                  Revision increases with every write of the status. Among the copies in several clusters, the
                  copy with the highest token, and then the highest revision, is the newest.
                format: int64
                minimum: 0
                type: integer
              rollouts:
                description: Rollouts are the changes of the pod templates that are
                  unfinished or have failed, newest first.
                items:
                  description: Rollout is one change of the pod templates.
                  properties:
                    irreversible:
                      description: Irreversible is true once the change was requested
                        with --no-rollback. No later operation rolls it back.
                      type: boolean
                    revisions:
                      description: Revisions are the names of the StatefulSet revisions
                        that contain the change, one for each StatefulSet, sorted.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 4000
                      type: array
                      x-kubernetes-list-type: atomic
                    state:
                      description: State of the change. Rollcall's automatic repair
                        does not roll out a change that has failed.
                      enum:
                      - Accepted
                      - Proven
                      - Failed
                      type: string
                  required:
                  - revisions
                  - state
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              roster:
                description: |-
                  Roster lists the managed validators by ordinal. The list is atomic, because managedFields would otherwise track
                  each field of each entry, which would increase the size by half.
                items:
                  description: RosterEntry is the observed state of one managed validator.
                  properties:
                    address:
                      description: Address is the consensus address in uppercase hex.
                      maxLength: 128
                      type: string
                    changeRequested:
                      description: ChangeRequested is true from a plan that stakes
                        or unstakes the validator until the chain shows that change.
                      type: boolean
                    cluster:
                      description: |-
                        Cluster is the member cluster that runs the validator. If the spec names another cluster, Rollcall uses this
                        value.
                      maxLength: 253
                      type: string
                    furtherNodes:
                      description: |-
                        FurtherNodes lists the validator's additional chain nodes (see signsFor in spec.workload.nodes) for which a
                        restart or a similar change is in progress.
                      items:
                        description: FurtherNodeStatus is the state of an entry of
                          spec.workload.nodes with signsFor.
                        properties:
                          name:
                            description: Name of the entry.
                            maxLength: 63
                            type: string
                          transition:
                            description: Transition is the restart, upgrade or resync
                              (replacement of the chain data) that is in progress
                              for the node.
                            properties:
                              before:
                                description: Before describes the node before the
                                  change.
                                properties:
                                  blockHash:
                                    description: |-
                                      BlockHash is the hash of that block. The change counts as successful only on a chain that has this block, and not
                                      on a chain that was reset meanwhile.
                                    maxLength: 128
                                    type: string
                                  blockHeight:
                                    description: BlockHeight is the height of a block
                                      from before the change.
                                    format: int64
                                    type: integer
                                  dataHeight:
                                    description: |-
                                      DataHeight is a height that the node's data had reached. A node that starts well below it has lost its data. The
                                      field is absent if the height is unknown, or if Rollcall has already reported such a loss.
                                    format: int64
                                    type: integer
                                  image:
                                    description: Image of the node's container.
                                    maxLength: 512
                                    type: string
                                  imageID:
                                    description: ImageID is the digest of that image,
                                      as the container runtime reported it.
                                    maxLength: 512
                                    type: string
                                  podCreated:
                                    description: PodCreated is the creation time of
                                      the pod.
                                    format: date-time
                                    type: string
                                type: object
                              configMaps:
                                description: ConfigMaps names the edited ConfigMaps
                                  that the restart tries, and that a rollback restores.
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 100
                                type: array
                                x-kubernetes-list-type: atomic
                              dependents:
                                description: |-
                                  Dependents is set if the restarted node is not a validator but, for example, a sentry. It lists the validators
                                  that reach the chain only through that node. They must sign again after the restart, and JailHeight is the
                                  earliest height at which any of them would be jailed.
                                items:
                                  maxLength: 63
                                  type: string
                                maxItems: 1000
                                type: array
                                x-kubernetes-list-type: atomic
                              fromCluster:
                                description: FromCluster is the member cluster from
                                  which a handover moves the validator.
                                maxLength: 253
                                type: string
                              fromKey:
                                description: FromKey is the consensus address before
                                  a rotation.
                                maxLength: 128
                                type: string
                              fromRevision:
                                description: FromRevision is the StatefulSet revision
                                  of that pod.
                                maxLength: 253
                                type: string
                              height:
                                description: Height of the chain when the change started.
                                format: int64
                                type: integer
                              image:
                                description: Image is the node image that a recovery
                                  writes into the pod template.
                                maxLength: 512
                                type: string
                              jailHeight:
                                description: |-
                                  JailHeight is the height at which the chain jails the validator if it signs nothing after
                                  Height. It is absent when unknown.
                                format: int64
                                type: integer
                              kind:
                                description: Kind of the change.
                                enum:
                                - Restart
                                - Rollback
                                - Upgrade
                                - Rotate
                                - Handover
                                - Resync
                                - Recover
                                type: string
                              minSigningHeight:
                                description: |-
                                  MinSigningHeight is the height above which the new signer of a handover may sign. It is absent until the previous
                                  signer is proven to have stopped. In a resync it is the height to which the last signed height in
                                  priv_validator_state.json is raised.
                                format: int64
                                type: integer
                              noRollback:
                                description: NoRollback is true when FromRevision
                                  must not run again, for example after a data migration.
                                type: boolean
                              pause:
                                description: |-
                                  Pause is true when a user has accepted that the chain produces no blocks during this restart
                                  and its rollback.
                                type: boolean
                              pod:
                                description: Pod is the UID of the pod that the change
                                  replaces.
                                maxLength: 64
                                type: string
                              remoteSigner:
                                description: RemoteSigner is true when a remote signer
                                  holds ToKey.
                                type: boolean
                              resync:
                                description: Resync is the request of a Resync transition.
                                properties:
                                  conclusion:
                                    description: |-
                                      Conclusion is what happens to the previous data at the end. It is Revert once Rollcall has begun to restore the
                                      previous data, and Discard while a Job deletes the previous data.
                                    enum:
                                    - Revert
                                    - Discard
                                    type: string
                                  deleteFirst:
                                    description: |-
                                      DeleteFirst is true if the user permits deleting the previous data before the new data is known to work. That is
                                      done only if the volume is too small for both.
                                    type: boolean
                                  from:
                                    description: |-
                                      From names another validator whose data is copied, which is done on a halted chain. Snapshot is then the address
                                      from which that validator's data is downloaded.
                                    maxLength: 253
                                    type: string
                                  home:
                                    description: |-
                                      Home is the home directory of a node that does not run rollcall-node, Rollcall's wrapper around the chain's
                                      binary. A Job then replaces the data while the pod is stopped.
                                    maxLength: 512
                                    type: string
                                  id:
                                    description: ID identifies the request. The data
                                      on a volume is replaced at most once for each
                                      ID.
                                    maxLength: 64
                                    type: string
                                  keepOld:
                                    description: KeepOld is true when the previous
                                      data stays on the volume after the new data
                                      works.
                                    type: boolean
                                  kubernetesNode:
                                    description: |-
                                      KubernetesNode is the Kubernetes node on which that Job must run, because the data is in a hostPath volume there.
                                      It is empty if the pod template already selects a single Kubernetes node.
                                    maxLength: 253
                                    type: string
                                  replaced:
                                    description: Replaced is true once the new data
                                      is in place.
                                    type: boolean
                                  revertible:
                                    description: Revertible is true while the new
                                      data is in place, and the node can return to
                                      the previous data.
                                    type: boolean
                                  runAsUser:
                                    description: RunAsUser is the user ID of that
                                      Job, if it is not taken from the pod template.
                                    format: int64
                                    minimum: 0
                                    type: integer
                                  sha256:
                                    description: SHA256 is the digest of the archive,
                                      in hex.
                                    maxLength: 64
                                    type: string
                                  snapshot:
                                    description: Snapshot is the URL of an archive.
                                      Without it, the node uses state sync.
                                    maxLength: 2048
                                    type: string
                                required:
                                - id
                                type: object
                              side:
                                description: |-
                                  Side is set if a handover moves the key between two networks: "in" in the network that receives the key, and
                                  "out" in the network that gives it up.
                                enum:
                                - in
                                - out
                                type: string
                              stalled:
                                description: Stalled is the reason why Rollcall cannot
                                  continue, with the action that a user must take.
                                maxLength: 1024
                                type: string
                              toCluster:
                                description: ToCluster is the member cluster to which
                                  a handover moves the validator.
                                maxLength: 253
                                type: string
                              toKey:
                                description: ToKey is the consensus address that the
                                  new pod must run with.
                                maxLength: 128
                                type: string
                              toRevision:
                                description: ToRevision is the revision that the new
                                  pod must have.
                                maxLength: 253
                                type: string
                              trialSeconds:
                                description: TrialSeconds is how long the new pod
                                  must stay ready before the restart counts as successful.
                                format: int32
                                type: integer
                            required:
                            - kind
                            type: object
                        required:
                        - name
                        - transition
                        type: object
                      maxItems: 1000
                      type: array
                      x-kubernetes-list-type: atomic
                    inFlight:
                      description: InFlight is the validator's transaction whose outcome
                        is not known yet.
                      properties:
                        account:
                          description: Account that has signed. It is empty if the
                            adapter knows no account sequence.
                          maxLength: 128
                          type: string
                        expires:
                          description: |-
                            Expires is true if the field until is also the transaction's timeout height, after which the chain rejects it.
                            Otherwise the transaction stays valid until its sequence is used.
                          type: boolean
                        hash:
                          description: Hash of the signed transaction.
                          maxLength: 128
                          type: string
                        height:
                          description: Height up to which the transaction is known
                            to be in no block. Only later blocks can include it.
                          format: int64
                          type: integer
                        kind:
                          description: Kind of the transaction.
                          enum:
                          - stake
                          - unstake
                          - unjail
                          - rotate
                          - fund
                          - propose
                          - vote
                          type: string
                        sequence:
                          description: Sequence that the signature covers, in decimal
                            digits.
                          maxLength: 20
                          type: string
                        until:
                          description: Until is the last height up to which runs wait
                            for the transaction.
                          format: int64
                          type: integer
                      required:
                      - hash
                      - kind
                      - until
                      type: object
                    joinedHeight:
                      description: JoinedHeight is the first height at which the validator
                        is known to be in the consensus set.
                      format: int64
                      type: integer
                    keyMismatch:
                      description: |-
                        KeyMismatch is set while the validator's Secret does not hold the validator's consensus key. The value is the
                        consensus address of the key that the Secret holds instead, PublicOnly if the private key is missing, or
                        Unusable.
                      maxLength: 128
                      type: string
                    leftHeight:
                      description: LeftHeight is the first height at which the validator
                        is known to have left the consensus set.
                      format: int64
                      type: integer
                    name:
                      description: |-
                        Name of the validator, if each validator has its own workload. The ordinal is then its index
                        in spec.workload.names.
                      maxLength: 63
                      type: string
                    operator:
                      description: Operator is the operator address on the chain.
                      maxLength: 128
                      type: string
                    ordinal:
                      description: Ordinal of the validator's pod.
                      format: int32
                      minimum: 0
                      type: integer
                    power:
                      description: Power is the voting power at status.height.
                      format: int64
                      type: integer
                    prepared:
                      description: Prepared is the validator's last transaction for
                        offline signing.
                      properties:
                        account:
                          description: Account that must sign.
                          maxLength: 128
                          type: string
                        accountNumber:
                          description: AccountNumber that the signature must cover,
                            in decimal digits.
                          maxLength: 20
                          type: string
                        hash:
                          description: Hash of the signed transaction, once it is
                            in a block.
                          maxLength: 128
                          type: string
                        json:
                          description: JSON is the transaction in the form that the
                            chain's tx sign command reads.
                          maxLength: 8192
                          type: string
                        key:
                          description: |-
                            Key is the address of the consensus key that the validator's Secret must hold when the signed transaction is
                            submitted.
                          maxLength: 128
                          type: string
                        kind:
                          description: Kind of the transaction.
                          enum:
                          - stake
                          - unstake
                          - unjail
                          - rotate
                          - fund
                          - propose
                          - vote
                          type: string
                        names:
                          description: Names are the validator names that were given
                            as arguments to that operation.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 1000
                          type: array
                          x-kubernetes-list-type: atomic
                        obsolete:
                          description: Obsolete is true once the network no longer
                            needs the transaction.
                          type: boolean
                        operation:
                          description: Operation that sends the signed transaction.
                          maxLength: 64
                          type: string
                        sequence:
                          description: Sequence that the signature must cover, in
                            decimal digits.
                          maxLength: 20
                          type: string
                        submittedBy:
                          description: SubmittedBy is the UID of the last run (execution
                            of an operation) that accepted a signature for the transaction.
                          maxLength: 253
                          type: string
                        validators:
                          description: Validators is the desired count for which the
                            transaction was prepared.
                          format: int32
                          type: integer
                      required:
                      - account
                      - accountNumber
                      - json
                      - key
                      - kind
                      - operation
                      - sequence
                      - validators
                      type: object
                    publicKey:
                      description: |-
                        PublicKey is the public consensus key in base64. Only a network in several clusters records it, to
                        unstake a validator whose cluster is lost.
                      maxLength: 44
                      type: string
                    remoteSigner:
                      description: |-
                        RemoteSigner is true if a remote signer holds the consensus key and the validator's Secret
                        holds only the public key.
                      type: boolean
                    signing:
                      description: Signing is true if the validator signed the most
                        recently checked commits.
                      type: boolean
                    state:
                      description: State of the validator on the chain.
                      enum:
                      - Unstaked
                      - Waiting
                      - Bonded
                      - Unstaking
                      - Jailed
                      - Tombstoned
                      - Unknown
                      - Elsewhere
                      type: string
                    transition:
                      description: Transition is the restart, upgrade or key change
                        that is in progress for the validator.
                      properties:
                        before:
                          description: Before describes the node before the change.
                          properties:
                            blockHash:
                              description: |-
                                BlockHash is the hash of that block. The change counts as successful only on a chain that has this block, and not
                                on a chain that was reset meanwhile.
                              maxLength: 128
                              type: string
                            blockHeight:
                              description: BlockHeight is the height of a block from
                                before the change.
                              format: int64
                              type: integer
                            dataHeight:
                              description: |-
                                DataHeight is a height that the node's data had reached. A node that starts well below it has lost its data. The
                                field is absent if the height is unknown, or if Rollcall has already reported such a loss.
                              format: int64
                              type: integer
                            image:
                              description: Image of the node's container.
                              maxLength: 512
                              type: string
                            imageID:
                              description: ImageID is the digest of that image, as
                                the container runtime reported it.
                              maxLength: 512
                              type: string
                            podCreated:
                              description: PodCreated is the creation time of the
                                pod.
                              format: date-time
                              type: string
                          type: object
                        configMaps:
                          description: ConfigMaps names the edited ConfigMaps that
                            the restart tries, and that a rollback restores.
                          items:
                            maxLength: 253
                            type: string
                          maxItems: 100
                          type: array
                          x-kubernetes-list-type: atomic
                        dependents:
                          description: |-
                            Dependents is set if the restarted node is not a validator but, for example, a sentry. It lists the validators
                            that reach the chain only through that node. They must sign again after the restart, and JailHeight is the
                            earliest height at which any of them would be jailed.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 1000
                          type: array
                          x-kubernetes-list-type: atomic
                        fromCluster:
                          description: FromCluster is the member cluster from which
                            a handover moves the validator.
                          maxLength: 253
                          type: string
                        fromKey:
                          description: FromKey is the consensus address before a rotation.
                          maxLength: 128
                          type: string
                        fromRevision:
                          description: FromRevision is the StatefulSet revision of
                            that pod.
                          maxLength: 253
                          type: string
                        height:
                          description: Height of the chain when the change started.
                          format: int64
                          type: integer
                        image:
                          description: Image is the node image that a recovery writes
                            into the pod template.
                          maxLength: 512
                          type: string
                        jailHeight:
                          description: |-
                            JailHeight is the height at which the chain jails the validator if it signs nothing after
                            Height. It is absent when unknown.
                          format: int64
                          type: integer
                        kind:
                          description: Kind of the change.
                          enum:
                          - Restart
                          - Rollback
                          - Upgrade
                          - Rotate
                          - Handover
                          - Resync
                          - Recover
                          type: string
                        minSigningHeight:
                          description: |-
                            MinSigningHeight is the height above which the new signer of a handover may sign. It is absent until the previous
                            signer is proven to have stopped. In a resync it is the height to which the last signed height in
                            priv_validator_state.json is raised.
                          format: int64
                          type: integer
                        noRollback:
                          description: NoRollback is true when FromRevision must not
                            run again, for example after a data migration.
                          type: boolean
                        pause:
                          description: |-
                            Pause is true when a user has accepted that the chain produces no blocks during this restart
                            and its rollback.
                          type: boolean
                        pod:
                          description: Pod is the UID of the pod that the change replaces.
                          maxLength: 64
                          type: string
                        remoteSigner:
                          description: RemoteSigner is true when a remote signer holds
                            ToKey.
                          type: boolean
                        resync:
                          description: Resync is the request of a Resync transition.
                          properties:
                            conclusion:
                              description: |-
                                Conclusion is what happens to the previous data at the end. It is Revert once Rollcall has begun to restore the
                                previous data, and Discard while a Job deletes the previous data.
                              enum:
                              - Revert
                              - Discard
                              type: string
                            deleteFirst:
                              description: |-
                                DeleteFirst is true if the user permits deleting the previous data before the new data is known to work. That is
                                done only if the volume is too small for both.
                              type: boolean
                            from:
                              description: |-
                                From names another validator whose data is copied, which is done on a halted chain. Snapshot is then the address
                                from which that validator's data is downloaded.
                              maxLength: 253
                              type: string
                            home:
                              description: |-
                                Home is the home directory of a node that does not run rollcall-node, Rollcall's wrapper around the chain's
                                binary. A Job then replaces the data while the pod is stopped.
                              maxLength: 512
                              type: string
                            id:
                              description: ID identifies the request. The data on
                                a volume is replaced at most once for each ID.
                              maxLength: 64
                              type: string
                            keepOld:
                              description: KeepOld is true when the previous data
                                stays on the volume after the new data works.
                              type: boolean
                            kubernetesNode:
                              description: |-
                                KubernetesNode is the Kubernetes node on which that Job must run, because the data is in a hostPath volume there.
                                It is empty if the pod template already selects a single Kubernetes node.
                              maxLength: 253
                              type: string
                            replaced:
                              description: Replaced is true once the new data is in
                                place.
                              type: boolean
                            revertible:
                              description: Revertible is true while the new data is
                                in place, and the node can return to the previous
                                data.
                              type: boolean
                            runAsUser:
                              description: RunAsUser is the user ID of that Job, if
                                it is not taken from the pod template.
                              format: int64
                              minimum: 0
                              type: integer
                            sha256:
                              description: SHA256 is the digest of the archive, in
                                hex.
                              maxLength: 64
                              type: string
                            snapshot:
                              description: Snapshot is the URL of an archive. Without
                                it, the node uses state sync.
                              maxLength: 2048
                              type: string
                          required:
                          - id
                          type: object
                        side:
                          description: |-
                            Side is set if a handover moves the key between two networks: "in" in the network that receives the key, and
                            "out" in the network that gives it up.
                          enum:
                          - in
                          - out
                          type: string
                        stalled:
                          description: Stalled is the reason why Rollcall cannot continue,
                            with the action that a user must take.
                          maxLength: 1024
                          type: string
                        toCluster:
                          description: ToCluster is the member cluster to which a
                            handover moves the validator.
                          maxLength: 253
                          type: string
                        toKey:
                          description: ToKey is the consensus address that the new
                            pod must run with.
                          maxLength: 128
                          type: string
                        toRevision:
                          description: ToRevision is the revision that the new pod
                            must have.
                          maxLength: 253
                          type: string
                        trialSeconds:
                          description: TrialSeconds is how long the new pod must stay
                            ready before the restart counts as successful.
                          format: int32
                          type: integer
                      required:
                      - kind
                      type: object
                    tx:
                      description: |-
                        Tx is the hash of the last transaction that Rollcall submitted for the validator. The field is cleared once the
                        transaction's effect is verified. The Events still show the hash.
                      maxLength: 128
                      type: string
                  required:
                  - ordinal
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              selector:
                description: Selector is the label selector of the validator pods,
                  for the scale subresource.
                maxLength: 1024
                type: string
              signing:
                description: Signing is the number of validators in the roster that
                  are signing blocks.
                format: int32
                type: integer
              storage:
                description: Storage records whether the chain data has survived restarts,
                  newest first.
                items:
                  description: |-
                    StorageStatus records whether earlier restarts have kept or lost the chain data. Pods with the same mounts share one
                    record, because a restart is expected to affect their data in the same way.
                  properties:
                    keptSince:
                      description: |-
                        KeptSince is the creation time of a pod that has started with the data of the pod that it replaced, which shows
                        that a restart keeps the data. If lostBy is also set, pods that were created before this time can still lose
                        their data.
                      format: date-time
                      type: string
                    layout:
                      description: Layout is a hash of the pods' writable mounts and
                        of the settings that locate the node's home.
                      maxLength: 64
                      type: string
                    lostBy:
                      description: LostBy is the name of the last chain node that
                        has lost its data in a restart.
                      maxLength: 63
                      type: string
                  required:
                  - layout
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              supersededRevisions:
                description: |-
                  SupersededRevisions are the StatefulSet revisions that a roll with --no-rollback has replaced, newest first. The
                  newer revision may have migrated the data to a format that these revisions cannot open, so an upgrade or a
                  recovery prefers any other running revision.
                items:
                  maxLength: 253
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              token:
                description: Token is the fencing token of the last writer. Writes
                  with a lower token are rejected.
                format: int64
                minimum: 0
                type: integer
              transactions:
                description: Transactions are the payments, proposals and votes whose
                  outcome is not known yet.
                items:
                  description: |-
                    InFlightTx is a transaction that a run has recorded before its broadcast, and that may still be
                    included in a block.
                  properties:
                    account:
                      description: Account that has signed. It is empty if the adapter
                        knows no account sequence.
                      maxLength: 128
                      type: string
                    expires:
                      description: |-
                        Expires is true if the field until is also the transaction's timeout height, after which the chain rejects it.
                        Otherwise the transaction stays valid until its sequence is used.
                      type: boolean
                    hash:
                      description: Hash of the signed transaction.
                      maxLength: 128
                      type: string
                    height:
                      description: Height up to which the transaction is known to
                        be in no block. Only later blocks can include it.
                      format: int64
                      type: integer
                    kind:
                      description: Kind of the transaction.
                      enum:
                      - stake
                      - unstake
                      - unjail
                      - rotate
                      - fund
                      - propose
                      - vote
                      type: string
                    sequence:
                      description: Sequence that the signature covers, in decimal
                        digits.
                      maxLength: 20
                      type: string
                    until:
                      description: Until is the last height up to which runs wait
                        for the transaction.
                      format: int64
                      type: integer
                  required:
                  - hash
                  - kind
                  - until
                  type: object
                maxItems: 2000
                type: array
                x-kubernetes-list-type: atomic
              triedImages:
                description: |-
                  TriedImages are the images of pending upgrades in spec.upgrades that Rollcall has already tested, by starting a
                  pod with the image.
                items:
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              upgrades:
                description: |-
                  Upgrades are the chain upgrades that Rollcall has started to deploy, newest first: the last eight, and any
                  earlier upgrade that spec.upgrades still lists.
                items:
                  description: UpgradeStatus is a chain upgrade for which at least
                    one node has halted.
                  properties:
                    applied:
                      description: |-
                        Applied is true once upgraded validators have signed blocks above Height. For a voted upgrade, the
                        chain must also report it as applied, unless Skipped is true.
                      type: boolean
                    deferred:
                      description: |-
                        Deferred names the nodes that are not upgraded yet, because their Kubernetes cluster has not responded since the
                        upgrade started.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 2000
                      type: array
                      x-kubernetes-list-type: atomic
                    height:
                      description: Height at which the nodes halted.
                      format: int64
                      type: integer
                    image:
                      description: Image that was deployed; empty when the pod template
                        was deployed as it was.
                      maxLength: 512
                      type: string
                    name:
                      description: Name of the plan in x/upgrade.
                      maxLength: 253
                      type: string
                    previousImages:
                      description: PreviousImages are the images that ran before Height.
                        They cannot execute later blocks.
                      items:
                        maxLength: 512
                        type: string
                      maxItems: 1000
                      type: array
                      x-kubernetes-list-type: atomic
                    previousRevisions:
                      description: PreviousRevisions are the StatefulSet revisions
                        that ran before Height.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 2000
                      type: array
                      x-kubernetes-list-type: atomic
                    skipped:
                      description: Skipped is true if the chain has continued past
                        Height without applying the plan.
                      type: boolean
                    unvoted:
                      description: Unvoted is true for an upgrade at a halt height,
                        of which the chain keeps no record.
                      type: boolean
                  required:
                  - height
                  - name
                  type: object
                maxItems: 72
                type: array
                x-kubernetes-list-type: atomic
              validators:
                description: Validators is the number of validators in the roster
                  that have a pod.
                format: int32
                type: integer
              wanted:
                description: |-
                  Wanted is the desired validator count of the last accepted plan. Each operation makes a plan before it changes
                  anything, and the plan is accepted if it passes the safety checks.
                format: int32
                type: integer
              workloads:
                description: Workloads lists the StatefulSets and Deployments that
                  the admission policy protects.
                items:
                  description: WorkloadStatus specifies which pods of a workload the
                    admission policy protects.
                  properties:
                    cluster:
                      description: Cluster is the member cluster that has the workload,
                        if the nodes run in several clusters.
                      maxLength: 63
                      type: string
                    firstPod:
                      description: FirstPod is the lowest ordinal of a pod that the
                        network needs.
                      format: int32
                      type: integer
                    follower:
                      description: Follower is the name of the follower in that pod.
                      maxLength: 265
                      type: string
                    hasOnePod:
                      description: HasOnePod is true if a second pod would have the
                        same consensus key.
                      type: boolean
                    name:
                      description: Name is statefulset/NAME or deployment/NAME.
                      maxLength: 265
                      type: string
                    neededPods:
                      description: NeededPods is the highest ordinal of such a pod,
                        plus one.
                      format: int32
                      type: integer
                    quorumPods:
                      description: QuorumPods is the lowest number of pods of a shared
                        StatefulSet that keeps the quorum and spec.safety.minValidators.
                      format: int32
                      type: integer
                    validator:
                      description: Validator is the name of the bonded validator in
                        that pod.
                      maxLength: 265
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 2256
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'fenced: a run with a higher token has written this network; start
            a new run'
          rule: '!has(oldSelf.status) || !has(oldSelf.status.token) || (has(self.status)
            && has(self.status.token) && self.status.token >= oldSelf.status.token)'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.wanted
        statusReplicasPath: .status.validators
      status: {}
