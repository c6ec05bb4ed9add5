# Lets a kustomization's images apply to the WorkflowTemplates.
images:
  - {kind: WorkflowTemplate, path: "spec/templates[]/container/image"}
  - {kind: WorkflowTemplate, path: "spec/templates[]/sidecars[]/image"}
