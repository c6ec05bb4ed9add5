# [[.Title]]
[[if not .IsRepair]]#   argo submit workflows/[[.Name]].yaml[[.RequiredArguments]]
#   argo submit --from workflowtemplate/[[.Name]][[.RequiredArguments]]
[[else]]# Reconcile and the watcher submit this template.
[[end]]apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: [[.Name]]
  annotations:
    workflows.argoproj.io/title: "[[.Title]]"
    workflows.argoproj.io/description: |
[[indent 6 .Description]]
spec:
  entrypoint: [[.Name]]
  # Cleans up after a failed run. Correctness does not depend on it: a terminated workflow runs no
  # exit handler, and the next run takes over the lock of a run that has ended.
  onExit: end
  serviceAccountName: rollcall
  # Each wait has its own timeout, such as readyTimeout. This deadline ends only a run whose pod
  # never starts.[[if .WaitsForHeight]] The upgrade height may be months away.[[end]]
  activeDeadlineSeconds: [[deadline .Operation]]
  # Exported on the controller's /metrics as argo_workflows_rollcall_run_duration_seconds.
  metrics:
    prometheus:
      - name: rollcall_run_duration_seconds
        help: Duration of a Rollcall run in seconds, by operation and by how it ended.
        labels:
          - {key: operation, value: [[.OperationValue]]}
          - {key: status, value: "{{workflow.status}}"}
        histogram:
          value: "{{workflow.duration}}"
          buckets: [10, 20, 30, 60, 120, 300, 600, 1800, 3600]
  arguments:
    parameters:
[[- range .Parameters]]
      - name: [[yamlName .]]
[[- if not .Required]]
        value: [[yamlDefault .]]
[[- end]]
[[- with yamlEnum .]]
        enum: [[.]]
[[- end]]
        description: [[printf "%q" .Description]]
[[- end]]
[[include "workflowPod" .Name 2]]
  templates:
    - name: [[.Main]]
      annotations:
        workflows.argoproj.io/description: |
          Runs the steps in order[[if .ContainerPerStep]], each in its own container[[end]].
          Each step reads the current state first, so a retry repeats all steps under the same lock.
[[if .WaitsForHeight]]      retryStrategy:
        # This pod waits for the height, and Argo counts all attempts, however far apart they
        # are. The limit allows an eviction on every day until the workflow's deadline.
        limit: "400"
        backoff: {duration: 2s}
[[else]]      retryStrategy: &retry
        limit: "2"
        # Argo waits before it evaluates the expression, so the first backoff delays every refusal.
        backoff: {duration: 2s, factor: 7}
[[end]][[include "workflowRetry" . 8]]
      volumes: &volumes
[[if .SharesOutput]]        # The steps' outputs and their order of execution. Keys are never written here.
        - name: out
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
[[end]][[include "volumes" . 8]]
[[include "spoolVolume" . 8]]
      containerSet:
        volumeMounts: &mounts
[[if .SharesOutput]]          - {name: out, mountPath: /out}
[[end]][[include "mounts" . 10]]
[[include "spoolMount" . 10]]
        containers:
[[range $i, $step := .Containers]][[if eq $i 0]]          - name: [[$step]]
            image: rollcall
            command: [[printf "[%s]" $step]]
            env: &env
[[if not $.IsRepair]]              - {name: ROLLCALL_OPERATION, value: [[$.Name]]}
[[end]][[range $.Parameters]]              - {name: [[.EnvVar]], value: "{{workflow.parameters.[[.Name]]}}"}
[[end]][[if $.IsRepair]]              - {name: ROLLCALL_LOCK_WAIT, value: 0s}
              - {name: ROLLCALL_REPAIR, value: "true"}
[[end]][[include "identity" "Workflow" 14]]
              - {name: ROLLCALL_RUN_LABELS, value: "{{workflow.labels.json}}"}
[[if $.SharesOutput]]              - {name: ROLLCALL_OUT, value: /out}
[[end]][[if $.ContainerPerStep]]              # The containers start together, and each step waits for the previous step.
              - name: ROLLCALL_ORDER
                value: [[join $.StepNames " "]]
[[end]][[include "location" . 14]]
[[include "spoolVariable" . 14]]
[[include "workflowContainer" . 12]]
[[else]]          - name: [[$step]]
            image: rollcall
            command: [[printf "[%s]" $step]]
            env: *env
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
[[end]][[end]][[include "logContainer" (join .Containers ", ") 10]]
[[include "proof" . 6]]
[[if .WaitsForHeight]]    - name: [[.Name]]
      annotations:
        workflows.argoproj.io/description: Pulls and tests the image on each Kubernetes node, and then runs the upgrade.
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
        workflows.argoproj.io/description: Lists the Kubernetes nodes that run validators; none if the chain has already halted.
      outputs:
        parameters:
          - name: machines
            valueFrom: {path: /out/machines}
          - name: pod
            valueFrom: {path: /out/pod}
      retryStrategy: &retry
        limit: "2"
        backoff: {duration: 2s, factor: 7}
[[include "workflowRetry" . 8]]
      volumes: *volumes
      containerSet:
        volumeMounts: *mounts
        containers:
          - name: find-machines
            image: rollcall
            command: [find-machines]
            env: *env
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
[[include "logContainer" "find-machines" 10]]
    - name: try-image
      annotations:
        workflows.argoproj.io/description: |
          Pulls the image on one Kubernetes node and starts a container from it. The container runs Argo's
          own binary, and the pod has permission only to report its result.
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
      # A user can submit this template with any input, so only two fields are taken from it. Argo
      # expands the result again, so double braces are removed.
      podSpecPatch: >-
        {{=replace(toJson({
        tolerations: fromJSON(inputs.parameters.pod).tolerations ?? [],
        imagePullSecrets: fromJSON(inputs.parameters.pod).imagePullSecrets ?? []
        }), '{' + '{', '')}}
      activeDeadlineSeconds: 900
      retryStrategy: *retry
      containerSet:
        containers:
          - name: try-image
            image: "{{inputs.parameters.image}}"
            command: [/var/run/argo/argoexec, version]
            securityContext: *restricted
            resources: *resources
          # argo logs reports an error for a pod without a container of this name.
          - name: main
            image: "{{inputs.parameters.image}}"
            command: [/var/run/argo/argoexec, version, --short]
            securityContext: *restricted
            resources: *resources
[[end]]    - name: end
      annotations:
        workflows.argoproj.io/description: Reports the result, and releases the lock of a run that was killed. Other runs release the lock themselves.
      steps:
        - - name: release-lock
            template: release-lock
            # A step that reported its own failure has already released the lock.
            # The condition must stay true after this step's own failure, or Argo never ends the workflow.
            when: "{{=workflow.status != 'Succeeded' &&
              (!(workflow.failures matches 'exit code [1-8][)]: [{]') || workflow.failures matches 'release-lock[(]')}}"
            # The workflow has failed in any case, and its result must still be reported.
            continueOn: {failed: true, error: true}
[[include "result" . 6]]
    - name: release-lock
      annotations:
        workflows.argoproj.io/description: Releases the lock if this run still holds it, and records the failure.
      retryStrategy: *retry
      volumes: *volumes
      containerSet:
        volumeMounts: *mounts
        containers:
          - name: release-lock
            image: rollcall
            command: [release-lock]
            # Other parameters are omitted, because an invalid value may have caused the failure.
            env:
              - {name: ROLLCALL_OPERATION, value: [[.OperationValue]]}
              - {name: ROLLCALL_NETWORK, value: "{{workflow.parameters.network}}"}
              - {name: ROLLCALL_USER, value: "{{workflow.parameters.user}}"}
[[include "identity" "Workflow" 14]]
              - {name: ROLLCALL_RUN_LABELS, value: "{{workflow.labels.json}}"}
[[include "location" . 14]]
[[include "spoolVariable" . 14]]
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
[[include "logContainer" "release-lock" 10]]
[[- if .ContainerPerStep]]
    # kubectl rollcall selects this entrypoint, unless it differs from the template [[.Name]] in
    # more than its containers' names and commands.
    - name: [[.OneContainer]]
      annotations:
        workflows.argoproj.io/description: Runs the same steps in one container, which starts sooner.
      retryStrategy: *retry
      volumes: *volumes
      containerSet:
        volumeMounts: *mounts
        containers:
          - name: run
            image: rollcall
            command: [run]
            env: *env
            envFrom: *settings
            securityContext: *restricted
            resources: *resources
[[include "logContainer" "run" 10]]
[[include "proof" . 6]]
[[- end]]
