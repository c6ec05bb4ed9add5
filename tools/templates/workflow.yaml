# Made by make generate; see tools/templates.
#
[[range .Usage]]# [[.]]
[[end]]apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: [[.Name]]
  annotations:
    workflows.argoproj.io/title: "[[.Title]]"
    workflows.argoproj.io/description: |
[[range .Description]]      [[.]]
[[end]]spec:
  entrypoint: [[.Name]]
  # Ends a run that failed. Correctness never depends on it: a terminated
  # workflow runs no exit handler, and the lock of a run that is gone is taken over.
  onExit: end
  serviceAccountName: rollcall
  # Every wait of a step has its own limit, such as readyTimeout. This ends only a run whose
  # pod never starts[[if eq .Name "upgrade"]]; the height may be months away.
  activeDeadlineSeconds: 31536000[[else]].
  activeDeadlineSeconds: 86400[[end]]
  # No logs in Argo's artifact store: where its controller archives all logs, the run's
  # pod would need the store's Secret, and the run the store.
  artifactRepositoryRef: {configMap: rollcall-artifacts, key: none}
  # On the controller's /metrics, as argo_workflows_rollcall_run_duration_seconds.
  metrics:
    prometheus:
      - name: rollcall_run_duration_seconds
        help: Duration of a Rollcall run in seconds, by operation and by how it ended.
        labels:
          - {key: operation, value: [[.Operation]]}
          - {key: status, value: "{{workflow.status}}"}
        histogram:
          value: "{{workflow.duration}}"
          buckets: [10, 20, 30, 60, 120, 300, 600, 1800, 3600]
  ttlStrategy:
    secondsAfterCompletion: 86400
  workflowMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: [[.Name]]
  podMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: [[.Name]]
    # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
    annotations:
      sidecar.istio.io/inject: "false"
      linkerd.io/inject: disabled
  arguments:
    parameters:
[[range .Parameters]]      - name: [[.Name]]
[[with .Default]]        value: [[.]]
[[end]][[with .Enum]]        enum: [[.]]
[[end]]        description: [[.Description]]
[[end]]  securityContext:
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
    - name: [[.Main]]
      annotations:
        workflows.argoproj.io/description: |
[[range .About]]          [[.]]
[[end]]      # A pod that Kubernetes ended, evicted or lost with its node, or an outside part that
      # failed for a moment: all the steps run again, under the same lock. What a step itself
      # has decided (exit codes 1 to 7), too little memory, and a deadline are final.
[[if .TriesImage]]      retryStrategy:
        # This pod waits for the height, and Argo counts all attempts, however far apart they
        # are. The limit allows an eviction on every day until the workflow's deadline.
        limit: "400"
        backoff: {duration: 2s}
[[else]]      retryStrategy: &retry
        limit: "2"
        # Argo waits before it asks the expression, so every refusal waits for the first pause.
        backoff: {duration: 2s, factor: 7}
[[end]]        retryPolicy: Always
        expression: [[if .TriesImage]]&retryable [[end]]"lastRetry.status == 'Error' || !(lastRetry.message matches '^[^{]*(exit code [1-7][)]: |OOMKilled|deadline)')"
      volumes: &volumes
[[if .Shares]]        # Results of the steps and whose turn it is, in memory. Keys never go there.
        - name: out
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
[[end]]        # Only for a network with spec.clusters: the member clusters' kubeconfig.
        - name: clusters
          secret: {secretName: rollcall-clusters, optional: true}
        # Private authorities, for https addresses.
        - name: ca
          configMap: {name: rollcall-ca, optional: true}
[[if not .Steps]]      # A containerSet of one, so that kustomize finds the image's name.
[[end]]      containerSet:
        volumeMounts: &mounts
[[if .Shares]]          - {name: out, mountPath: /out}
[[end]]          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
        containers:
[[range $i, $step := .Containers]][[if eq $i 0]]          - name: [[$step]]
            image: rollcall
            command: [[printf "[%s]" $step]]
            env: &env
[[if not $.Chosen]]              - {name: ROLLCALL_OPERATION, value: [[$.Operation]]}
[[end]][[range $.Parameters]]              - {name: [[.Variable]], value: "{{workflow.parameters.[[.Name]]}}"}
[[end]][[range $.Values]]              - {name: ROLLCALL_[[.Variable]], value: [[.Value]]}
[[end]]              - {name: ROLLCALL_RUN_KIND, value: Workflow}
              - {name: ROLLCALL_RUN_NAME, value: "{{workflow.name}}"}
              - {name: ROLLCALL_RUN_UID, value: "{{workflow.uid}}"}
[[if $.Shares]]              - {name: ROLLCALL_OUT, value: /out}
[[end]][[if $.Steps]]              # The containers start together; their steps take turns.
              - name: ROLLCALL_ORDER
                value: [[$.Order]]
[[end]]              - name: ROLLCALL_POD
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
[[else]]          - name: [[$step]]
            image: rollcall
            command: [[printf "[%s]" $step]]
            env: *env
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
[[end]][[end]][[if .TriesImage]]    - name: upgrade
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
[[end]]    - name: end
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
              - {name: ROLLCALL_OPERATION, value: [[.Operation]]}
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
