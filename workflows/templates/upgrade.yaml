# Made by make generate; see tools/templates.
#
# Bring a new program to all validators at the height of the chain's upgrade
#   argo submit workflows/upgrade.yaml -p image=IMAGE
#   argo submit --from workflowtemplate/upgrade -p image=IMAGE -p height=HEIGHT
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: upgrade
  annotations:
    workflows.argoproj.io/title: "Upgrade the chain's program at its height"
    workflows.argoproj.io/description: |
      Has each machine fetch the image, and waits for the height that the chain has planned, without the
      lock. When the chain has stopped there, all validators get the new program together; then each has
      to sign. Nothing is put back.
spec:
  entrypoint: upgrade
  # Ends a run that failed. Correctness never depends on it: a terminated
  # workflow runs no exit handler, and the lock of a run that is gone is taken over.
  onExit: end
  serviceAccountName: rollcall
  # Every wait of a step has its own limit, such as readyTimeout. This ends only a run whose
  # pod never starts; the height may be months away.
  activeDeadlineSeconds: 31536000
  # No logs in Argo's artifact store: where its controller archives all logs, the run's
  # pod would need the store's Secret, and the run the store.
  artifactRepositoryRef: {configMap: rollcall-artifacts, key: none}
  # On the controller's /metrics, as argo_workflows_rollcall_run_duration_seconds.
  metrics:
    prometheus:
      - name: rollcall_run_duration_seconds
        help: Duration of a Rollcall run in seconds, by operation and by how it ended.
        labels:
          - {key: operation, value: upgrade}
          - {key: status, value: "{{workflow.status}}"}
        histogram:
          value: "{{workflow.duration}}"
          buckets: [10, 20, 30, 60, 120, 300, 600, 1800, 3600]
  ttlStrategy:
    secondsAfterCompletion: 86400
  workflowMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: upgrade
  podMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: upgrade
    # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
    annotations:
      sidecar.istio.io/inject: "false"
      linkerd.io/inject: disabled
  arguments:
    parameters:
      - name: image
        value: ""
        description: The new program's image; when empty, the workload's template has it already.
      - name: height
        value: ""
        description: Refused if the chain plans its upgrade at another height; whichever comes next when empty.
      - name: network
        value: ""
        description: Name of the ValidatorNetwork; may be empty when the namespace has exactly one.
      - name: lockWait
        value: 10m
        description: How long to wait while another run works on the network; 0s refuses at once with exit code 3.
      - name: readyTimeout
        value: 1h
        description: How long the new program may take until blocks go on and each validator signs; migrations count.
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
    - name: run
      annotations:
        workflows.argoproj.io/description: |
          All the steps of the operation, in order. Each can be run again: it looks at the facts first.
      # A pod that Kubernetes ended, evicted or lost with its node, or an outside part that
      # failed for a moment: all the steps run again, under the same lock. What a step itself
      # has decided (exit codes 1 to 7), too little memory, and a deadline are final.
      retryStrategy:
        # This pod waits for the height, and Argo counts all attempts, however far apart they
        # are. The limit allows an eviction on every day until the workflow's deadline.
        limit: "400"
        backoff: {duration: 2s}
        retryPolicy: Always
        expression: &retryable "lastRetry.status == 'Error' || !(lastRetry.message matches '^[^{]*(exit code [1-7][)]: |OOMKilled|deadline)')"
      volumes: &volumes
        # Results of the steps and whose turn it is, in memory. Keys never go there.
        - name: out
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        # Only for a network with spec.clusters: the member clusters' kubeconfig.
        - name: clusters
          secret: {secretName: rollcall-clusters, optional: true}
        # Private authorities, for https addresses.
        - name: ca
          configMap: {name: rollcall-ca, optional: true}
      # A containerSet of one, so that kustomize finds the image's name.
      containerSet:
        volumeMounts: &mounts
          - {name: out, mountPath: /out}
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
        containers:
          - name: run
            image: rollcall
            command: [run]
            env: &env
              - {name: ROLLCALL_OPERATION, value: upgrade}
              - {name: ROLLCALL_IMAGE, value: "{{workflow.parameters.image}}"}
              - {name: ROLLCALL_HEIGHT, value: "{{workflow.parameters.height}}"}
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
              - {name: ROLLCALL_OUT, value: /out}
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
    - name: upgrade
      annotations:
        workflows.argoproj.io/description: Each machine fetches the image first, days before the height if there are days.
      steps:
        - - name: find-machines
            template: find-machines
        - - name: try-image
            template: try-image
            arguments:
              parameters:
                - {name: machine, value: "{{item.machine}}"}
                - {name: fallback, value: "{{item.fallback}}"}
                - {name: image, value: "{{item.image}}"}
                - {name: pod, value: "{{steps.find-machines.outputs.parameters.pod}}"}
            withParam: "{{steps.find-machines.outputs.parameters.machines}}"
        - - name: run
            template: run
    - name: find-machines
      annotations:
        workflows.argoproj.io/description: Names the machines that validators run on; none once the chain has stopped.
      outputs:
        parameters:
          - name: machines
            valueFrom: {path: /out/machines}
          - name: pod
            valueFrom: {path: /out/pod}
      retryStrategy: &retry
        limit: "2"
        backoff: {duration: 2s, factor: 7}
        retryPolicy: Always
        expression: *retryable
      volumes: *volumes
      containerSet:
        volumeMounts: *mounts
        containers:
          # Argo takes outputs from a container of this name only.
          - name: main
            image: rollcall
            command: [find-machines]
            env: *env
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
    - name: try-image
      annotations:
        workflows.argoproj.io/description: |
          Has one machine fetch the image, and start a container of it. That container runs Argo's own program, and
          its pod may do nothing but report that.
      inputs:
        parameters: [{name: machine}, {name: fallback}, {name: image}, {name: pod}]
      serviceAccountName: rollcall-try
      # Nodes are selected by name, since the hostname label may differ from the name. Argo
      # cannot skip a pod that is never scheduled, so a trial whose node is full, tainted or
      # gone runs on the fallback node and does not block the upgrade.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchFields: [{key: metadata.name, operator: In, values: ["{{inputs.parameters.machine}}"]}]
              - matchFields: [{key: metadata.name, operator: In, values: ["{{inputs.parameters.fallback}}"]}]
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference:
                matchFields: [{key: metadata.name, operator: In, values: ["{{inputs.parameters.machine}}"]}]
      podSpecPatch: "{{inputs.parameters.pod}}"
      activeDeadlineSeconds: 900
      retryStrategy: *retry
      containerSet:
        containers:
          - name: try-image
            image: "{{inputs.parameters.image}}"
            command: [/var/run/argo/argoexec, version]
            securityContext: *restricted
            resources: *resources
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
              - {name: ROLLCALL_OPERATION, value: upgrade}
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
