# [[.Title]]
[[- range .Usage]]
#   argo submit --from workflowtemplate/[[$.Name]][[.]]
[[- end]]
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: [[.Name]]
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    workflows.argoproj.io/title: "[[.Title]]"
    workflows.argoproj.io/description: |
[[indent 6 .Description]]
spec:
  entrypoint: [[.Name]]
  # Ends a run whose pod never starts.
  activeDeadlineSeconds: [[.ConfigMap.DeadlineSeconds]]
[[include "submission" .Name 2]]
[[include "arguments" .ConfigMap.Inputs 2]]
  templates:
[[include "stepsTemplate" .ConfigMap 4]]
[[include "stepsTemplate" .Volume 4]]
    - name: [[.Name]]
      annotations:
        workflows.argoproj.io/description: Uses a ConfigMap, or the claim's volume.
[[include "inputs" .ConfigMap.Inputs 6]]
      steps:
        - - name: run
            template: [[.ConfigMap.Name]]
            when: "{{=inputs.parameters.claim == ''}}"
[[include "passInputs" .ConfigMap.Inputs 12]]
          - name: run-with-claim
            template: [[.Volume.Name]]
            when: "{{=inputs.parameters.claim != ''}}"
[[include "passInputs" .ConfigMap.Inputs 12]]
