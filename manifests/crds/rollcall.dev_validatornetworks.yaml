---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: ValidatorNetwork is a deployment of validators and what was done
          to it.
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
            description: ValidatorNetworkSpec holds decisions only.
            properties:
              chain:
                description: ChainSpec says which chain the validators belong to and
                  how to speak to it.
                properties:
                  adapter:
                    default: cosmos
                    description: Adapter that speaks the chain's language.
                    enum:
                    - cosmos
                    - cometbft
                    - pocket
                    - exec
                    type: string
                  chainID:
                    description: ChainID that every node must report; an answer from
                      another chain is refused.
                    maxLength: 64
                    minLength: 1
                    type: string
                  options:
                    additionalProperties:
                      type: string
                    description: |-
                      Options of the adapter, for example bech32Prefix, denom, gasPrice (documented
                      with each adapter). Never secrets.
                    maxProperties: 64
                    type: object
                  rpc:
                    description: |-
                      RPC is the URL of a validator's RPC; {name}, {pod}, {ordinal} and {namespace} stand
                      for the validator's own, for example http://{pod}.validator:26657.
                    maxLength: 512
                    pattern: ^https?://[^\s]+$
                    type: string
                required:
                - chainID
                - rpc
                type: object
                x-kubernetes-validations:
                - message: 'chainID is immutable: another chain is another ValidatorNetwork'
                  rule: self.chainID == oldSelf.chainID
              clusters:
                description: Clusters that the lock must be held in; absent for one
                  cluster.
                properties:
                  generation:
                    default: 1
                    description: |-
                      Generation of the list: two lists can't both have a majority, since a lock
                      counts only in its own generation.
                    format: int64
                    minimum: 1
                    type: integer
                  names:
                    description: |-
                      Names of the member clusters, this one included: contexts of the kubeconfig
                      that the steps are given (ROLLCALL_CLUSTERS_KUBECONFIG).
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
                - message: another list of clusters needs a higher generation
                  rule: self.names == oldSelf.names || self.generation > oldSelf.generation
              drift:
                default: {}
                description: DriftSpec configures reconcile.
                properties:
                  policy:
                    default: adopt
                    description: DriftPolicy is what reconcile does about a difference.
                    enum:
                    - adopt
                    - restore
                    - report
                    type: string
                  roll:
                    description: |-
                      Roll has reconcile bring a new template to the validators by itself, one after another,
                      each with proof. While the chain has an upgrade planned, the template waits.
                    type: boolean
                type: object
              keys:
                default: {}
                description: |-
                  KeysSpec says where each validator's keys are. Keys themselves never enter
                  this object.
                properties:
                  consensusEntry:
                    default: priv_validator_key.json
                    description: |-
                      ConsensusEntry of the Secret holds the consensus key: a
                      priv_validator_key.json, or 128 hex digits (Pocket). {pod}, {ordinal} and {id}
                      stand for the validator's own.
                    maxLength: 253
                    type: string
                  operatorEntry:
                    default: operator.mnemonic
                    description: |-
                      OperatorEntry of the Secret holds the operator key (mnemonic or hex); the
                      cometbft adapter needs none. {pod}, {ordinal} and {id} stand for the
                      validator's own.
                    maxLength: 253
                    type: string
                  publicEntry:
                    default: pub_validator_key.json
                    description: |-
                      PublicEntry of the Secret holds only the public half of the consensus key, as JSON,
                      where a remote signer has the key. It is read when there is no consensusEntry. {pod},
                      {ordinal} and {id} stand for the validator's own.
                    maxLength: 253
                    type: string
                  secret:
                    default: '{pod}-keys'
                    description: |-
                      Secret name per validator; {name}, {pod}, {ordinal} and {id} (001 for ordinal 0) stand
                      for the validator's own.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              lock:
                default: {}
                description: LockSpec configures the deployment's lock.
                properties:
                  name:
                    description: Name of the DeploymentLock; the network's name when
                      empty.
                    maxLength: 253
                    type: string
                  ttlSeconds:
                    default: 180
                    description: TTLSeconds, see DeploymentLock.
                    format: int32
                    maximum: 3600
                    minimum: 5
                    type: integer
                type: object
              retired:
                description: |-
                  Retired are validators that are out on purpose, by name; that of a pod where one
                  StatefulSet runs them all. Runs of remove and replace write them here; manifests leave
                  the list out.
                items:
                  maxLength: 63
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: set
              safety:
                default: {}
                description: SafetySpec bounds what Rollcall may do to the network.
                properties:
                  faultBudget:
                    default: 1
                    description: FaultBudget is how many of the strongest remaining
                      validators may fail right after a removal.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  maxValidators:
                    default: 16
                    description: MaxValidators is the ceiling of every scale-up.
                    format: int32
                    maximum: 1000
                    minimum: 1
                    type: integer
                  minValidators:
                    default: 4
                    description: MinValidators is the floor of every scale-down; 4
                      survives one fault, fewer survive none.
                    format: int32
                    minimum: 1
                    type: integer
                  signedBlocks:
                    default: 5
                    description: SignedBlocks is the number of consecutive commits
                      that prove joining or leaving.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  unjail:
                    description: Unjail allows scale-up and reconcile to bring a jailed
                      validator of the roster back.
                    type: boolean
                type: object
              stake:
                description: StakeSpec says what each new validator stakes.
                properties:
                  amount:
                    description: Amount with its denomination, for example 100000000stake.
                    maxLength: 168
                    pattern: ^[1-9][0-9]{0,38}[a-zA-Z][a-zA-Z0-9/:._-]{1,127}$
                    type: string
                required:
                - amount
                type: object
              token:
                description: Token of the run that last changed the spec. Written
                  by runs only; people leave it alone.
                format: int64
                minimum: 0
                type: integer
              upgrades:
                description: |-
                  Upgrades maps the names of the chain's upgrade plans to images. A waiting run, the watcher
                  or the reconcile CronJob deploys the image when the chain halts for that plan.
                items:
                  description: UpgradeSpec is the image for one upgrade plan of the
                    chain.
                  properties:
                    image:
                      description: |-
                        Image of the node container from the plan's height on. When empty, the pods get their
                        StatefulSet's pod template as it is at that height.
                      maxLength: 512
                      pattern: ^\S*$
                      type: string
                    name:
                      description: Name of the plan in x/upgrade.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              validators:
                description: |-
                  Validators that a manifest asks for. It counts when the manifest changes it, not when
                  an unchanged one is applied again; a run writes its number here, too. A manifest may
                  leave it out.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              wanted:
                description: |-
                  Wanted number of validators: what counts. kubectl scale, autoscalers and runs set it;
                  manifests leave it out.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              workload:
                default: {}
                description: WorkloadSpec names the objects that run the validators.
                properties:
                  names:
                    description: |-
                      Names of the validators, those to come included, in the order in which they join; only
                      with {name} in statefulSet.
                    items:
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: set
                  statefulSet:
                    default: validator
                    description: |-
                      StatefulSet whose pod <name>-<ordinal> runs validator <ordinal>. With {name} in it, each
                      validator has a StatefulSet of its own, with one pod.
                    maxLength: 253
                    minLength: 1
                    type: string
                  template:
                    description: |-
                      Template is a StatefulSet that Rollcall copies for a validator without one, and by which
                      it starts and stops them. Without it others do that, such as Helm or an operator.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'names and {name} in statefulSet belong together: each
                    validator then has a StatefulSet of its own'
                  rule: (has(self.statefulSet) && self.statefulSet.contains('{name}'))
                    == (has(self.names) && size(self.names) > 0)
                - message: a template needs {name} in statefulSet
                  rule: '!has(self.template) || has(self.statefulSet) && self.statefulSet.contains(''{name}'')'
            required:
            - chain
            - stake
            type: object
            x-kubernetes-validations:
            - message: validators must not be above safety.maxValidators
              rule: '!has(self.validators) || self.validators <= self.safety.maxValidators'
            - message: validators must not be below safety.minValidators
              rule: '!has(self.validators) || self.validators >= self.safety.minValidators'
            - message: the wanted validators must not be above safety.maxValidators
              rule: '!has(self.wanted) || (has(oldSelf.wanted) && oldSelf.wanted ==
                self.wanted) || self.wanted <= self.safety.maxValidators'
            - message: the wanted validators must not be below safety.minValidators
              rule: '!has(self.wanted) || (has(oldSelf.wanted) && oldSelf.wanted ==
                self.wanted) || self.wanted >= self.safety.minValidators'
            - message: 'fenced: a run with a higher token has changed this network
                since; start a new run'
              rule: '!has(oldSelf.token) || !has(self.token) || self.token >= oldSelf.token'
          status:
            description: ValidatorNetworkStatus holds critical facts only.
            properties:
              bonded:
                description: Bonded validators of the roster in the consensus set.
                format: int32
                type: integer
              conditions:
                description: 'Conditions: Ready, Reconciling, Stalled, Drifted, Overridden,
                  UpgradeUnprepared.'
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
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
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
              height:
                description: Height of the chain at which the facts were read.
                format: int64
                type: integer
              history:
                description: History of ended operations, newest first, bounded.
                items:
                  description: Operation is one run of Rollcall on the network.
                  properties:
                    finishedAt:
                      format: date-time
                      type: string
                    message:
                      description: Message tells the outcome in one line.
                      maxLength: 1024
                      type: string
                    phase:
                      description: OperationPhase is where an operation stands.
                      enum:
                      - Running
                      - Succeeded
                      - Failed
                      type: string
                    plan:
                      description: |-
                        Plan is what the operation is to do, as JSON (the plan step's output); kept
                        for the last operation only.
                      maxLength: 8192
                      type: string
                    run:
                      description: |-
                        RunReference names the Kubernetes object that a run belongs to. When that
                        object is gone or finished, so is the run.
                      properties:
                        apiVersion:
                          description: APIVersion of the object, for example argoproj.io/v1alpha1,
                            batch/v1 or v1.
                          maxLength: 64
                          type: string
                        cluster:
                          description: |-
                            Cluster is the member cluster the object lives in; empty for the lock's own
                            cluster when that is the only one. Without it nobody can look the run up in
                            a lock over several clusters.
                          maxLength: 253
                          type: string
                        kind:
                          description: 'Kind of the object: Workflow, Job or Pod.
                            Empty for a run outside of a cluster.'
                          maxLength: 64
                          type: string
                        name:
                          description: Name of the object.
                          maxLength: 253
                          type: string
                        namespace:
                          description: Namespace of the object; the lock's own when
                            empty.
                          maxLength: 63
                          type: string
                        uid:
                          description: 'UID of the run: the Workflow''s, Job''s or
                            Pod''s UID, or a random one.'
                          maxLength: 128
                          minLength: 1
                          type: string
                      required:
                      - uid
                      type: object
                    startedAt:
                      format: date-time
                      type: string
                    step:
                      description: Step reached.
                      maxLength: 64
                      type: string
                    token:
                      description: Token the run worked with.
                      format: int64
                      type: integer
                    type:
                      description: Type, for example scale-up.
                      maxLength: 64
                      type: string
                    user:
                      maxLength: 253
                      type: string
                    validators:
                      description: Validators wanted by the operation.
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
                description: Jailed validators of the roster, tombstoned ones included.
                format: int32
                type: integer
              lastOperation:
                description: LastOperation is the running or the last ended operation.
                properties:
                  finishedAt:
                    format: date-time
                    type: string
                  message:
                    description: Message tells the outcome in one line.
                    maxLength: 1024
                    type: string
                  phase:
                    description: OperationPhase is where an operation stands.
                    enum:
                    - Running
                    - Succeeded
                    - Failed
                    type: string
                  plan:
                    description: |-
                      Plan is what the operation is to do, as JSON (the plan step's output); kept
                      for the last operation only.
                    maxLength: 8192
                    type: string
                  run:
                    description: |-
                      RunReference names the Kubernetes object that a run belongs to. When that
                      object is gone or finished, so is the run.
                    properties:
                      apiVersion:
                        description: APIVersion of the object, for example argoproj.io/v1alpha1,
                          batch/v1 or v1.
                        maxLength: 64
                        type: string
                      cluster:
                        description: |-
                          Cluster is the member cluster the object lives in; empty for the lock's own
                          cluster when that is the only one. Without it nobody can look the run up in
                          a lock over several clusters.
                        maxLength: 253
                        type: string
                      kind:
                        description: 'Kind of the object: Workflow, Job or Pod. Empty
                          for a run outside of a cluster.'
                        maxLength: 64
                        type: string
                      name:
                        description: Name of the object.
                        maxLength: 253
                        type: string
                      namespace:
                        description: Namespace of the object; the lock's own when
                          empty.
                        maxLength: 63
                        type: string
                      uid:
                        description: 'UID of the run: the Workflow''s, Job''s or Pod''s
                          UID, or a random one.'
                        maxLength: 128
                        minLength: 1
                        type: string
                    required:
                    - uid
                    type: object
                  startedAt:
                    format: date-time
                    type: string
                  step:
                    description: Step reached.
                    maxLength: 64
                    type: string
                  token:
                    description: Token the run worked with.
                    format: int64
                    type: integer
                  type:
                    description: Type, for example scale-up.
                    maxLength: 64
                    type: string
                  user:
                    maxLength: 253
                    type: string
                  validators:
                    description: Validators wanted by the operation.
                    format: int32
                    type: integer
                required:
                - run
                - token
                - type
                - validators
                type: object
              lockHolder:
                description: LockHolder is "user operation" of the run at work, empty
                  when nobody is.
                maxLength: 512
                type: string
              manifests:
                description: |-
                  Manifests and the numbers that they have said, the newest first: a number that a
                  manifest only repeats is no new wish. Rollcall's own numbers are among them, since a
                  manifest may have come to say the same.
                items:
                  description: ManifestNumbers is what one writer of manifests has
                    last said.
                  properties:
                    by:
                      description: 'By is the writer: its field manager, or the annotation
                        of kubectl apply.'
                      maxLength: 512
                      minLength: 1
                      type: string
                    quiet:
                      description: Quiet writers leave no trace when they say the
                        number that is there already.
                      type: boolean
                    validators:
                      description: Validators is its number for spec.validators.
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
                  Members are the validators of the last accepted plan, by name. A higher count adds the
                  next candidates, and a lower count removes the last members.
                items:
                  maxLength: 63
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                description: ObservedGeneration of the spec that the status answers.
                format: int64
                type: integer
              retired:
                description: Retired validators that were accepted last, by a run's
                  plan.
                items:
                  maxLength: 63
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              revision:
                description: |-
                  Revision of the status within its token: one more at every write. Of several
                  clusters' copies the one with the highest token and revision is the newest.
                format: int64
                minimum: 0
                type: integer
              roster:
                description: |-
                  Roster of this deployment's own validators, by ordinal. It is written as a
                  whole: who wrote which field of which entry would take half of its size again.
                items:
                  description: RosterEntry is one validator of this deployment.
                  properties:
                    address:
                      description: Address in consensus, uppercase hex.
                      maxLength: 128
                      type: string
                    joinedHeight:
                      description: JoinedHeight is the first height the validator
                        is known to be in the set.
                      format: int64
                      type: integer
                    leftHeight:
                      description: LeftHeight is the first height the validator is
                        known to be out of the set.
                      format: int64
                      type: integer
                    name:
                      description: |-
                        Name of the validator where each has a workload of its own; its place in the list of
                        names is the ordinal then.
                      maxLength: 63
                      type: string
                    operator:
                      description: Operator address on the chain.
                      maxLength: 128
                      type: string
                    ordinal:
                      description: Ordinal of the validator's pod.
                      format: int32
                      minimum: 0
                      type: integer
                    power:
                      description: Power in consensus at the recorded height.
                      format: int64
                      type: integer
                    remoteSigner:
                      description: |-
                        RemoteSigner is true when the validator's Secret holds only the public half of its
                        consensus key: a remote signer has the key.
                      type: boolean
                    signing:
                      description: Signing is true when the validator signed the last
                        commits that were looked at.
                      type: boolean
                    state:
                      description: State on the chain.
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
                          type: string
                        minSigningHeight:
                          description: |-
                            MinSigningHeight is the height above which the new signer of a handover may sign. It is
                            absent until the previous signer is proven to have stopped.
                          format: int64
                          type: integer
                        noRollback:
                          description: NoRollback is true when FromRevision must not
                            run again, for example after a data migration.
                          type: boolean
                        pod:
                          description: Pod is the UID of the pod that the change replaces.
                          maxLength: 64
                          type: string
                        remoteSigner:
                          description: RemoteSigner is true when a remote signer holds
                            ToKey.
                          type: boolean
                        side:
                          description: Side is "in" or "out" for a handover between
                            two networks.
                          enum:
                          - in
                          - out
                          type: string
                        stalled:
                          description: Stalled is the reason why Rollcall cannot continue,
                            with the action that a user must take.
                          maxLength: 1024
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
                      required:
                      - kind
                      type: object
                    tx:
                      description: |-
                        Tx is the hash of the last transaction that Rollcall sent for the validator,
                        until its effect is proven; events tell the story afterwards.
                      maxLength: 128
                      type: string
                  required:
                  - ordinal
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              selector:
                description: Selector of the validator pods, for the scale subresource.
                maxLength: 1024
                type: string
              signing:
                description: Signing validators of the roster.
                format: int32
                type: integer
              token:
                description: Token of the last writer; a writer with an older one
                  is refused.
                format: int64
                minimum: 0
                type: integer
              upgrades:
                description: Upgrades are the chain upgrades that Rollcall has started
                  to deploy, newest first.
                items:
                  description: UpgradeStatus is a chain upgrade for which at least
                    one node has halted.
                  properties:
                    applied:
                      description: Applied is true once upgraded validators have signed
                        blocks above Height.
                      type: boolean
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
                      description: PreviousImages ran before Height, and cannot run
                        above it.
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
                  required:
                  - height
                  - name
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              validators:
                description: Validators that run (pods of the StatefulSet in the roster).
                format: int32
                type: integer
              wanted:
                description: Wanted number of validators that was accepted last, by
                  a run's plan.
                format: int32
                type: integer
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'fenced: a run with a higher token has written this network since;
            start a new run'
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
