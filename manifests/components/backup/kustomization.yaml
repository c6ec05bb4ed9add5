# Backup and restore of the network's state: the WorkflowTemplates backup-state and restore-state, and the
# permissions that they need in addition to the base.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - ../../../workflows/backup
