# Back up the network's state
#   argo submit --from workflowtemplate/backup-state
#   argo submit --from workflowtemplate/backup-state -p to=/backup/demo.yaml -p claim=backups
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: backup-state
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    workflows.argoproj.io/title: "Back up the network's state"
    workflows.argoproj.io/description: |
      Writes the ValidatorNetwork, its history and the lock's history as one document, to a ConfigMap or
      to a file on a PersistentVolume. Keys are included only if *recipients* is set, and are encrypted.
spec:
  entrypoint: backup-state
  onExit: end
  serviceAccountName: rollcall
  activeDeadlineSeconds: 600
[[include "workflowPod" "backup-state" 2]]
  arguments:
    parameters:
      - name: to
        value: configmap/rollcall-backup
        description: configmap/NAME, or the path of a file under /backup, where the claim is mounted.
      - name: claim
        value: ""
        description: PersistentVolumeClaim that is mounted at /backup; empty for a ConfigMap.
      - name: recipients
        value: ""
        description: Comma-separated age public keys; if set, the validators' keys are included and encrypted to them.
      - name: network
        value: ""
        description: Name of the ValidatorNetwork; optional if the namespace has exactly one.
  templates:
    - name: backup-state
      annotations:
        workflows.argoproj.io/description: Writes to a ConfigMap, or to the claim's volume.
      steps:
        - - name: to-configmap
            template: to-configmap
            when: "{{=workflow.parameters.claim == ''}}"
          - name: to-volume
            template: to-volume
            when: "{{=workflow.parameters.claim != ''}}"
    - name: to-configmap
      annotations:
        workflows.argoproj.io/description: Writes the document to a ConfigMap.
      retryStrategy: &retry
        limit: "2"
        backoff: {duration: 5s, factor: 2}
[[include "workflowRetry" . 8]]
      volumes:
[[include "volumes" . 8]]
[[include "spoolVolume" . 8]]
      containerSet:
        volumeMounts:
[[include "mounts" . 10]]
[[include "spoolMount" . 10]]
        containers:
          - &backup
            name: backup-state
            image: rollcall
            command: [backup-state]
            env:
              - {name: ROLLCALL_NETWORK, value: "{{workflow.parameters.network}}"}
              - {name: ROLLCALL_BACKUP_TO, value: "{{workflow.parameters.to}}"}
              - {name: ROLLCALL_BACKUP_RECIPIENTS, value: "{{workflow.parameters.recipients}}"}
[[include "identity" "Workflow" 14]]
[[include "location" . 14]]
[[include "spoolVariable" . 14]]
[[include "workflowContainer" . 12]]
[[include "logContainer" "backup-state" 10]]
[[include "proof" . 6]]
    - name: to-volume
      annotations:
        workflows.argoproj.io/description: Writes the document to a file on the claim's volume.
      retryStrategy: *retry
      volumes:
[[include "volumes" . 8]]
[[include "spoolVolume" . 8]]
        - name: backup
          persistentVolumeClaim: {claimName: "{{workflow.parameters.claim}}"}
      containerSet:
        volumeMounts:
[[include "mounts" . 10]]
[[include "spoolMount" . 10]]
          - {name: backup, mountPath: /backup}
        containers:
          - *backup
[[include "logContainer" "backup-state" 10]]
[[include "proof" . 6]]
[[include "resultOnly" . 4]]
