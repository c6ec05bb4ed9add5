# An empty artifact repository. Rollcall's workflows refer to it to disable log archiving.
# To archive their logs, remove artifactRepositoryRef from the WorkflowTemplates.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rollcall-artifacts
data:
  none: |
    archiveLogs: false
