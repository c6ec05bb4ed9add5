# Roles for the people who use the plugin. Bind them yourself; docs/reference/rbac.md describes what each allows.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
