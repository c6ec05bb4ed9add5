# Made by make generate; see tools/templates.
#
# Move a validator's consensus key to another signer, never to two at once
#   argo submit workflows/handover.yaml -p names=NAME
#   argo submit --from workflowtemplate/handover -p names=NAME -p oldIsStopped=true
#   argo submit --from workflowtemplate/handover -p names=NAME -p side=in -p floor=HEIGHT
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: handover
  annotations:
    workflows.argoproj.io/title: "Hand a validator's key over to another signer"
    workflows.argoproj.io/description: |
      Has the old place let go of the key, proves that it is silent, says from which height on the new
      signer may sign, and waits until it does. Its Secret must hold only the public half before.
      Between two networks it runs in each of them: docs/keys.md has the order.
spec:
  entrypoint: handover
  # Ends a run that failed. Correctness never depends on it: a terminated
  # workflow runs no exit handler, and the lock of a run that is gone is taken over.
  onExit: end
  serviceAccountName: rollcall
  # Every wait of a step has its own limit, such as readyTimeout. This ends only a run whose
  # pod never starts.
  activeDeadlineSeconds: 86400
  # No logs in Argo's artifact store: where its controller archives all logs, the run's
  # pod would need the store's Secret, and the run the store.
  artifactRepositoryRef: {configMap: rollcall-artifacts, key: none}
  # On the controller's /metrics, as argo_workflows_rollcall_run_duration_seconds.
  metrics:
    prometheus:
      - name: rollcall_run_duration_seconds
        help: Duration of a Rollcall run in seconds, by operation and by how it ended.
        labels:
          - {key: operation, value: handover}
          - {key: status, value: "{{workflow.status}}"}
        histogram:
          value: "{{workflow.duration}}"
          buckets: [10, 20, 30, 60, 120, 300, 600, 1800, 3600]
  ttlStrategy:
    secondsAfterCompletion: 86400
  workflowMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: handover
  podMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: handover
    # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
    annotations:
      sidecar.istio.io/inject: "false"
      linkerd.io/inject: disabled
  arguments:
    parameters:
      - name: names
        description: The validator, by name; that of its pod where one StatefulSet runs them all.
      - name: oldIsStopped
        value: "false"
        enum: ["false", "true"]
        description: "true: a remote signer had the key, and you made sure that it never signs again."
      - name: side
        value: ""
        enum: ["", in, out]
        description: "Of two networks: in at the one that gets the key, out at the one that has it; empty when it stays in one."
      - name: floor
        value: ""
        description: With side=in, the height that the other network has told; the node runs without the key when empty.
      - name: network
        value: ""
        description: Name of the ValidatorNetwork; may be empty when the namespace has exactly one.
      - name: lockWait
        value: 10m
        description: How long to wait while another run works on the network; 0s refuses at once with exit code 3.
      - name: readyTimeout
        value: 10m
        description: How long pods may take to become ready and synced, a machine or a volume that comes late included.
      - name: troubleAfter
        value: 45s
        description: How long a new pod may be in trouble that waiting can't end, such as an image that is missing.
      - name: dryRun
        value: "false"
        enum: ["false", "true"]
        description: "true: print the plan and stop; nothing is changed and no lock is taken."
      - name: user
        value: ""
        description: Who you are, for those who must wait.
      - name: reason
        value: ""
        description: Why, for those who must wait.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  # Argo's own containers, init and wait, pass Pod Security "restricted" and a quota on
  # memory by this, whatever the controller's configuration says.
  podSpecPatch: |
    enableServiceLinks: false
    automountServiceAccountToken: true
    terminationGracePeriodSeconds: 30
    initContainers:
      - name: init
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
    containers:
      - name: wait
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
  templates:
    - name: handover
      annotations:
        workflows.argoproj.io/description: |
          All the steps of the operation, in order. Each can be run again: it looks at the facts first.
      # A pod that Kubernetes ended, evicted or lost with its node, or an outside part that
      # failed for a moment: all the steps run again, under the same lock. What a step itself
      # has decided (exit codes 1 to 7), too little memory, and a deadline are final.
      retryStrategy: &retry
        limit: "2"
        # Argo waits before it asks the expression, so every refusal waits for the first pause.
        backoff: {duration: 2s, factor: 7}
        retryPolicy: Always
        expression: "lastRetry.status == 'Error' || !(lastRetry.message matches '^[^{]*(exit code [1-7][)]: |OOMKilled|deadline)')"
      volumes: &volumes
        # Only for a network with spec.clusters: the member clusters' kubeconfig.
        - name: clusters
          secret: {secretName: rollcall-clusters, optional: true}
        # Private authorities, for https addresses.
        - name: ca
          configMap: {name: rollcall-ca, optional: true}
      # A containerSet of one, so that kustomize finds the image's name.
      containerSet:
        volumeMounts: &mounts
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
        containers:
          - name: run
            image: rollcall
            command: [run]
            env: &env
              - {name: ROLLCALL_OPERATION, value: handover}
              - {name: ROLLCALL_NAMES, value: "{{workflow.parameters.names}}"}
              - {name: ROLLCALL_OLD_IS_STOPPED, value: "{{workflow.parameters.oldIsStopped}}"}
              - {name: ROLLCALL_SIDE, value: "{{workflow.parameters.side}}"}
              - {name: ROLLCALL_FLOOR, value: "{{workflow.parameters.floor}}"}
              - {name: ROLLCALL_NETWORK, value: "{{workflow.parameters.network}}"}
              - {name: ROLLCALL_LOCK_WAIT, value: "{{workflow.parameters.lockWait}}"}
              - {name: ROLLCALL_READY_TIMEOUT, value: "{{workflow.parameters.readyTimeout}}"}
              - {name: ROLLCALL_TROUBLE_AFTER, value: "{{workflow.parameters.troubleAfter}}"}
              - {name: ROLLCALL_DRY_RUN, value: "{{workflow.parameters.dryRun}}"}
              - {name: ROLLCALL_USER, value: "{{workflow.parameters.user}}"}
              - {name: ROLLCALL_REASON, value: "{{workflow.parameters.reason}}"}
              - {name: ROLLCALL_RUN_KIND, value: Workflow}
              - {name: ROLLCALL_RUN_NAME, value: "{{workflow.name}}"}
              - {name: ROLLCALL_RUN_UID, value: "{{workflow.uid}}"}
              - name: ROLLCALL_POD
                valueFrom: {fieldRef: {fieldPath: metadata.name}}
              - name: ROLLCALL_HOST
                valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
              - name: ROLLCALL_CLUSTER
                valueFrom: {configMapKeyRef: {name: rollcall-cluster, key: name, optional: true}}
            # Settings for all of Rollcall's pods, such as a proxy (docs/install.md).
            envFrom: &settings
              - configMapRef: {name: rollcall-settings, optional: true}
              - secretRef: {name: rollcall-settings, optional: true}
            securityContext: &restricted
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            resources: &resources
              requests: {cpu: 10m, memory: 24Mi}
              limits: {memory: 128Mi}
    - name: end
      annotations:
        workflows.argoproj.io/description: Frees the lock after a run that died; there is nothing to do after others.
      steps:
        - - name: release-lock
            template: release-lock
            # A step that has failed by its own decision has freed the lock itself.
            when: "{{=workflow.status != 'Succeeded' && !(workflow.failures matches 'exit code [1-7][)]: [{]')}}"
    - name: release-lock
      annotations:
        workflows.argoproj.io/description: Frees the lock, if this run still holds it, and records that the run failed.
      retryStrategy: *retry
      # A containerSet of one, so that kustomize finds the image's name.
      volumes: *volumes
      containerSet:
        volumeMounts: *mounts
        containers:
          - name: release-lock
            image: rollcall
            command: [release-lock]
            # Not the parameters that may be why the run failed.
            env:
              - {name: ROLLCALL_OPERATION, value: handover}
              - {name: ROLLCALL_NETWORK, value: "{{workflow.parameters.network}}"}
              - {name: ROLLCALL_USER, value: "{{workflow.parameters.user}}"}
              - {name: ROLLCALL_RUN_KIND, value: Workflow}
              - {name: ROLLCALL_RUN_NAME, value: "{{workflow.name}}"}
              - {name: ROLLCALL_RUN_UID, value: "{{workflow.uid}}"}
              - name: ROLLCALL_POD
                valueFrom: {fieldRef: {fieldPath: metadata.name}}
              - name: ROLLCALL_HOST
                valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
              - name: ROLLCALL_CLUSTER
                valueFrom: {configMapKeyRef: {name: rollcall-cluster, key: name, optional: true}}
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
