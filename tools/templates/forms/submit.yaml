# [[.Title]]
#   argo submit workflows/[[.Name]].yaml[[.RequiredArguments]]
# The steps are in the WorkflowTemplate [[.Name]] in the network's namespace.
apiVersion: argoproj.io/v1alpha1
kind: Workflow
metadata:
  generateName: [[.Name]]-
spec:
  workflowTemplateRef:
    name: [[.Name]]
