[[/* The Argo template of a pod that runs steps. It has its own inputs and pod settings, so that any Workflow can call it. */]]

[[define "stepsTemplate"]]
- name: [[.Name]]
  annotations:
    workflows.argoproj.io/description: [[.Description]]
[[include "inputs" .Inputs 2]]
[[include "argoPod" .Pod 2]]
  # Each wait has its own timeout. This deadline ends only a pod that hangs.
  activeDeadlineSeconds: [[.DeadlineSeconds]]
  retryStrategy:
[[- if .WaitsForHeight]]
    # Argo counts all attempts, however far apart they are. The limit allows an eviction on every day until the deadline.
    limit: "400"
    backoff: {duration: 2s}
[[- else]]
    limit: "2"
    # Argo waits before it evaluates the expression, so the first backoff delays every refusal.
    backoff: {duration: 2s, factor: 7}
[[- end]]
[[include "retryCondition" . 4]]
  volumes:
    # The steps' logs and results. Keys are never written here.
    - name: spool
      emptyDir: {medium: Memory, sizeLimit: 2Mi}
[[- range .Volumes]]
    - {name: [[.Name]], [[.Source]]}
[[- end]]
[[include "volumes" . 4]]
  # Prints the steps' logs as text, and exits with the code of the step that has failed.
  container:
    image: rollcall
    command: [rollcall, print-log]
    args: [[printf "[%s]" (join .Steps ", ")]]
    env:
      - {name: ROLLCALL_SPOOL, value: /spool}
    volumeMounts:
      - {name: spool, mountPath: /spool}
    securityContext: &[[.Name]]-restricted
[[include "containerSecurity" . 6]]
    resources: &[[.Name]]-resources
[[include "resources" false 6]]
  # The steps. They are not a containerSet, on which argo retry crashes.
  sidecars:
[[- range $i, $step := .Steps]]
    - name: [[$step]]
      image: rollcall
      command: [[printf "[%s]" $step]]
[[- if $i]]
      env: *[[$.Name]]-env
      envFrom: *[[$.Name]]-settings
      volumeMounts: *[[$.Name]]-mounts
[[- else]]
      env: &[[$.Name]]-env
[[- range $.Env]]
        - {name: [[.Name]], value: [[.Value]]}
[[- end]]
[[- if gt (len $.Steps) 1]]
        # The containers start together, and each step waits for the previous step.
        - {name: ROLLCALL_ORDER, value: [[join $.Steps " "]]}
[[- end]]
[[include "identity" "Workflow" 8]]
        - {name: ROLLCALL_LAST_ATTEMPT, value: "{{=string(retries) == '[[if $.WaitsForHeight]]400[[else]]2[[end]]'}}"}
[[include "location" . 8]]
        - {name: ROLLCALL_SPOOL, value: /spool}
        - {name: ROLLCALL_OUT, value: /spool/out}
      envFrom: &[[$.Name]]-settings
[[include "settings" . 8]]
      volumeMounts: &[[$.Name]]-mounts
        - {name: spool, mountPath: /spool}
[[- range $.Volumes]]
        - {name: [[.Name]], mountPath: /[[.Name]][[if .IsReadOnly]], readOnly: true[[end]]}
[[- end]]
[[include "mounts" . 8]]
[[- end]]
      securityContext: *[[$.Name]]-restricted
      resources: *[[$.Name]]-resources
[[- end]]
  outputs:
    parameters:
      - {name: result, globalName: result, valueFrom: {path: /spool/result, default: the pod ended without a result}}
      - {name: proof, globalName: proof, valueFrom: {path: /spool/proof, default: none}}
      - {name: report, globalName: report, valueFrom: {path: /spool/report, default: '{"phase":"Failed","message":"the pod ended without a result"}'}}
[[- range .Outputs]]
      - {name: [[.]], valueFrom: {path: /spool/out/[[.]], default: ""}}
[[- end]]
[[end]]

[[define "inputs"]]
inputs:
  parameters:
[[- range .]]
    - {name: [[yamlName .]][[if not .Required]], default: [[yamlDefault .]][[end]]}
[[- end]]
[[end]]

[[/* The parameters of a submitted Workflow. */]]
[[define "arguments"]]
arguments:
  parameters:
[[- range .]]
    - name: [[yamlName .]]
[[- if not .Required]]
      value: [[yamlDefault .]]
[[- end]]
[[- with yamlEnum .]]
      enum: [[.]]
[[- end]]
      description: [[printf "%q" .Description]]
[[- end]]
[[end]]

[[/* The arguments of a step that receives the inputs of its parent. */]]
[[define "passInputs"]]
arguments:
  parameters:
[[- range .]]
    - {name: [[yamlName .]], value: "{{inputs.parameters.[[.Name]]}}"}
[[- end]]
[[end]]

[[define "retryCondition"]]
# A step's own failure has an exit code from 1 to 8 and a message. It is final, unlike an eviction or a transient error.
retryPolicy: Always
expression: "!(lastRetry.message matches '^main: Error [(]exit code [1-8][)]: ')"
[[end]]

[[/* The settings that apply only if the WorkflowTemplate is submitted. The argument is its name. */]]
[[define "submission"]]
# Disables log archiving. Otherwise a run would depend on Argo's artifact store and its Secret.
# The first field overrides Argo's default repository, and the second the controller's workflowDefaults.
artifactRepositoryRef: {configMap: rollcall-artifacts, key: none}
archiveLogs: false
# All three fields are set, because Argo would take a missing field from workflowDefaults.
ttlStrategy: {secondsAfterCompletion: 86400, secondsAfterSuccess: 86400, secondsAfterFailure: 86400}
workflowMetadata:
  labels:
    app.kubernetes.io/part-of: rollcall
    rollcall.dev/operation: [[.]]
[[end]]

[[define "argoPod"]]
serviceAccountName: [[.ServiceAccount]]
metadata:
  labels:
[[include "podLabels" . 4]]
    rollcall.dev/operation: [[.Label]]
  annotations:
[[include "noMesh" . 4]]
securityContext:
[[include "podSecurity" true 2]]
# Argo's init and wait containers must pass Pod Security "restricted" and a memory quota,
# regardless of the controller's configuration.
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
[[end]]
