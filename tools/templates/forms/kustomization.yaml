# The WorkflowTemplates for a network's namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - artifacts.yaml
[[- range .]]
  - [[.Name]].yaml
[[- end]]
configurations:
  - images.yaml
