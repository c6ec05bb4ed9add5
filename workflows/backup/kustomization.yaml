# The WorkflowTemplates that back up and restore a network's state.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - backup-state.yaml
  - restore-state.yaml
