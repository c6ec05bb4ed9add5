# [[.Title]]
[[if not .IsRepair]]#   argo submit workflows/[[.Name]].yaml[[.RequiredArguments]]
#   argo submit --from workflowtemplate/[[.Name]][[.RequiredArguments]]
[[else]]# Reconcile and the watcher submit this template.
[[end]]apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: [[.Name]]
  annotations:
    rollcall.dev/crd-revision: "8"
    workflows.argoproj.io/title: "[[.Title]]"
    workflows.argoproj.io/description: |
[[indent 6 .Description]]
spec:
  entrypoint: [[.Entrypoint]]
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
[[include "submission" .Name 2]]
[[include "arguments" .Parameters 2]]
  templates:
[[include "stepsTemplate" .Run 4]]
[[- if .WaitsForHeight]]
[[include "stepsTemplate" .FindMachines 4]]
    - name: try-image
      annotations:
        workflows.argoproj.io/description: |
          Pulls the image on one Kubernetes node and starts a container from it. The container runs Argo's
          own binary, and the pod has permission only to report its result.
      inputs:
        parameters: [{name: machine}, {name: fallback}, {name: image}, {name: pod}]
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
[[include "argoPod" .TrialPod 6]]
        # A user can submit this template with any input, so only two fields are taken from it. Argo
        # expands the result again, so double braces are removed.
        tolerations: {{=replace(toJson(fromJSON(inputs.parameters.pod).tolerations ?? []), '{' + '{', '')}}
        imagePullSecrets: {{=replace(toJson(fromJSON(inputs.parameters.pod).imagePullSecrets ?? []), '{' + '{', '')}}
      activeDeadlineSeconds: 900
      retryStrategy:
        limit: "2"
        backoff: {duration: 2s, factor: 7}
        # A container that has failed, or has not started in time, is not retried.
        retryPolicy: Always
        expression: "lastRetry.status == 'Error' || !(lastRetry.message matches 'exit code [1-8][)]: |OOMKilled|deadline')"
      container:
        image: "{{inputs.parameters.image}}"
        command: [/var/run/argo/argoexec, version, --short]
        securityContext: *run-restricted
        resources: *run-resources
    - name: [[.Name]]
      annotations:
        workflows.argoproj.io/description: Pulls and tests the image on each Kubernetes node, and then runs the upgrade.
[[include "inputs" .Parameters 6]]
      steps:
        - - name: find-machines
            template: find-machines
[[include "passInputs" .Parameters 12]]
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
[[include "passInputs" .Parameters 12]]
      outputs:
        parameters:
          - {name: result, valueFrom: {parameter: "{{steps.run.outputs.parameters.result}}"}}
          - {name: proof, valueFrom: {parameter: "{{steps.run.outputs.parameters.proof}}"}}
          - {name: report, valueFrom: {parameter: "{{steps.run.outputs.parameters.report}}"}}
[[- else]]
    # Without this parent, the message of a failed Workflow would be about the retry expression.
    - name: [[.Entrypoint]]
      annotations:
        workflows.argoproj.io/description: Runs the template [[.Name]] with the Workflow's parameters.
      steps:
        - - name: run
            template: [[.Name]]
            arguments:
              parameters:
[[- range .Parameters]]
                - {name: [[yamlName .]], value: "{{workflow.parameters.[[.Name]]}}"}
[[- end]]
[[- end]]
