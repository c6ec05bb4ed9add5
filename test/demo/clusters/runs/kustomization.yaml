# Rollcall in a member, without Argo Workflows.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../../manifests/base
components:
images:
  - {name: rollcall, newName: local.test/rollcall, newTag: dev}
patches:
  - target: {group: argoproj.io}
    patch: |
      $patch: delete
      apiVersion: argoproj.io/v1alpha1
      kind: WorkflowTemplate
      metadata: {name: any}
