---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    controller-gen.kubebuilder.io/version: v0.23.0
    kustomize.toolkit.fluxcd.io/prune: disabled
    rollcall.dev/crd-revision: "8"
  name: deploymentlocks.rollcall.dev
spec:
  group: rollcall.dev
  names:
    kind: DeploymentLock
    listKind: DeploymentLockList
    plural: deploymentlocks
    shortNames:
    - dlock
    singular: deploymentlock
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.holder.user
      name: Holder
      type: string
    - jsonPath: .spec.holder.operation
      name: Operation
      type: string
    - jsonPath: .spec.holder.step
      name: Step
      type: string
    - jsonPath: .spec.holder.run.name
      name: Run
      type: string
    - jsonPath: .spec.token
      name: Token
      type: integer
    - jsonPath: .spec.acquiredAt
      name: Since
      type: date
    - jsonPath: .spec.renewedAt
      name: Renewed
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          DeploymentLock serializes the operations on one ValidatorNetwork. Rollcall never deletes it,
          because it stores the fencing token.

          It deliberately has no status subresource. One compare-and-swap writes both the new holder and
          the audit entry of the previous holder, so every takeover and forced unlock is recorded.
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
            description: |-
              DeploymentLockSpec is the state of the lock. Every write is a compare-and-swap on
              resourceVersion.
            properties:
              acquiredAt:
                description: AcquiredAt is the time of acquisition according to the
                  holder's clock. It is informational.
                format: date-time
                type: string
              foundingGeneration:
                description: |-
                  FoundingGeneration is set while the list of member clusters is being changed. It is the generation of the new
                  list, which takes effect once a run has acquired the lock with that list. Until that acquisition is known to be
                  complete, the new list is not in effect, and runs with an older list are already refused.
                format: int64
                minimum: 0
                type: integer
              generation:
                description: Generation of the list of member clusters. A lock is
                  valid only within its generation.
                format: int64
                minimum: 0
                type: integer
              holder:
                description: Holder is the run that holds the lock. It is absent while
                  the lock is free.
                properties:
                  host:
                    description: Host is the Kubernetes node or workstation on which
                      the run was last seen.
                    maxLength: 253
                    type: string
                  operation:
                    description: Operation that the run performs, for example scale-up.
                    maxLength: 64
                    type: string
                  pod:
                    description: Pod in which the run was last seen.
                    maxLength: 253
                    type: string
                  reason:
                    description: Reason that the user specified for the run.
                    maxLength: 1024
                    type: string
                  run:
                    description: Run that holds the lock. A lock is re-entrant for
                      the same run UID.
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
                  step:
                    description: Step that last renewed the lock.
                    maxLength: 64
                    type: string
                  user:
                    description: User who started the run.
                    maxLength: 253
                    type: string
                required:
                - run
                type: object
              members:
                description: Members are the sorted names of the member clusters.
                  Empty for a single cluster.
                items:
                  maxLength: 253
                  type: string
                maxItems: 15
                type: array
                x-kubernetes-list-type: atomic
              renewals:
                description: |-
                  Renewals counts the renewals by the current holder. It makes every renewal visible to other
                  runs, even if the holder's clock does not advance.
                format: int64
                minimum: 0
                type: integer
              renewedAt:
                description: |-
                  RenewedAt is the time of the last renewal according to the holder's clock. It is
                  informational.
                format: date-time
                type: string
              token:
                description: |-
                  Token is the fencing token. It increases with every acquisition and is never reset. The holder includes it in its
                  writes, so that the API server can reject the writes of an earlier holder.
                format: int64
                minimum: 0
                type: integer
              ttlSeconds:
                default: 180
                description: |-
                  TTLSeconds is how long the holder may go without renewing before another run can take over the
                  lock. Each waiting run measures this time itself; clocks are never compared.
                format: int32
                maximum: 3600
                minimum: 1
                type: integer
            required:
            - token
            type: object
            x-kubernetes-validations:
            - message: 'token must not decrease: it is the fencing token'
              rule: self.token >= oldSelf.token
            - message: a new holder requires a token greater than the previous token
              rule: '!has(self.holder) || (has(oldSelf.holder) && oldSelf.holder.run.uid
                == self.holder.run.uid) || self.token > oldSelf.token'
            - message: changing the member clusters requires a higher generation
              rule: '!has(self.members) || !has(oldSelf.members) || self.members ==
                oldSelf.members || (has(self.generation) && has(oldSelf.generation)
                && self.generation > oldSelf.generation)'
          status:
            description: DeploymentLockStatus is the audit trail of the lock.
            properties:
              previous:
                description: Previous lists the most recent holders, newest first.
                items:
                  description: PreviousHolder is an entry in the audit trail of a
                    lock.
                  properties:
                    acquiredAt:
                      description: AcquiredAt is the time of acquisition according
                        to that holder's clock.
                      format: date-time
                      type: string
                    by:
                      description: By names the user or run that took over or force-unlocked
                        the lock, and states why.
                      maxLength: 1400
                      type: string
                    endedAt:
                      description: |-
                        EndedAt is the time at which the run stopped holding the lock, according to the clock of the
                        process that wrote this entry.
                      format: date-time
                      type: string
                    ending:
                      description: Ending is how the run stopped holding the lock.
                      enum:
                      - Released
                      - Expired
                      - RunGone
                      - Forced
                      type: string
                    host:
                      description: Host is the Kubernetes node or workstation on which
                        the run was last seen.
                      maxLength: 253
                      type: string
                    operation:
                      description: Operation that the run performs, for example scale-up.
                      maxLength: 64
                      type: string
                    pod:
                      description: Pod in which the run was last seen.
                      maxLength: 253
                      type: string
                    reason:
                      description: Reason that the user specified for the run.
                      maxLength: 1024
                      type: string
                    run:
                      description: Run that holds the lock. A lock is re-entrant for
                        the same run UID.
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
                    step:
                      description: Step that last renewed the lock.
                      maxLength: 64
                      type: string
                    token:
                      description: Token with which the run held the lock.
                      format: int64
                      type: integer
                    user:
                      description: User who started the run.
                      maxLength: 253
                      type: string
                  required:
                  - ending
                  - run
                  - token
                  type: object
                maxItems: 20
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
