# Installs Rollcall in a namespace: service account, RBAC, WorkflowTemplates and Job templates. Nothing here
# is cluster-scoped; the CRDs are in ../crds.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - rbac.yaml
  - jobs.yaml
  - verify.yaml
  - ../../workflows/templates
labels:
  # The name selects Rollcall's own objects for an uninstall. A chain's objects share part-of.
  - pairs:
      app.kubernetes.io/name: rollcall
      app.kubernetes.io/part-of: rollcall
