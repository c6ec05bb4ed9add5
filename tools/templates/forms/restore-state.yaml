# Restore the network's state
#   argo submit --from workflowtemplate/restore-state -p dryRun=true    shows the difference
#   argo submit --from workflowtemplate/restore-state
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: restore-state
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    workflows.argoproj.io/title: "Restore the network's state"
    workflows.argoproj.io/description: |
      Restores a backup into an empty namespace or over the existing state. Prints the difference first,
      and never overwrites a running operation or a key. A restore can be repeated.
spec:
  entrypoint: restore-state
  onExit: end
  serviceAccountName: rollcall-restore
  # lockWait has its own timeout. This deadline ends only a run whose pod never starts.
  activeDeadlineSeconds: 86400
[[include "workflowPod" "restore-state" 2]]
  arguments:
    parameters:
      - name: from
        value: configmap/rollcall-backup
        description: configmap/NAME, or the path of a file under /backup, where the claim is mounted.
      - name: claim
        value: ""
        description: PersistentVolumeClaim that is mounted at /backup; empty for a ConfigMap.
      - name: keys
        value: "false"
        enum: ["false", "true"]
        description: Also restore missing keys, using the age identity in entry key.txt of Secret rollcall-restore-identity.
      - name: dryRun
        value: "false"
        enum: ["false", "true"]
        description: Print the difference and stop.
      - name: lockWait
        value: "0s"
        description: How long to wait while another run holds the lock; 0s fails immediately with exit code 3.
      - name: user
        value: ""
        description: User who started the run, shown in the lock and in the history.
  templates:
    - name: restore-state
      annotations:
        workflows.argoproj.io/description: Reads from a ConfigMap, or from the claim's volume.
      steps:
        - - name: from-configmap
            template: from-configmap
            when: "{{=workflow.parameters.claim == ''}}"
          - name: from-volume
            template: from-volume
            when: "{{=workflow.parameters.claim != ''}}"
    - name: from-configmap
      annotations:
        workflows.argoproj.io/description: Restores the document in a ConfigMap.
      retryStrategy: &retry
        limit: "2"
        backoff: {duration: 5s, factor: 2}
[[include "workflowRetry" . 8]]
      volumes:
        - &identity
          name: identity
          secret: {secretName: rollcall-restore-identity, optional: true}
[[include "volumes" . 8]]
[[include "spoolVolume" . 8]]
      containerSet:
        volumeMounts:
          - {name: identity, mountPath: /identity, readOnly: true}
[[include "mounts" . 10]]
[[include "spoolMount" . 10]]
        containers:
          - &restore
            name: restore-state
            image: rollcall
            command: [restore-state]
            env:
              - {name: ROLLCALL_BACKUP_FROM, value: "{{workflow.parameters.from}}"}
              - name: ROLLCALL_IDENTITY_FILE
                value: "{{=workflow.parameters.keys == 'true' ? '/identity/key.txt' : ''}}"
              - {name: ROLLCALL_DRY_RUN, value: "{{workflow.parameters.dryRun}}"}
              - {name: ROLLCALL_LOCK_WAIT, value: "{{workflow.parameters.lockWait}}"}
              - {name: ROLLCALL_USER, value: "{{workflow.parameters.user}}"}
[[include "identity" "Workflow" 14]]
              - {name: ROLLCALL_RUN_LABELS, value: "{{workflow.labels.json}}"}
[[include "location" . 14]]
[[include "spoolVariable" . 14]]
[[include "workflowContainer" . 12]]
[[include "logContainer" "restore-state" 10]]
[[include "proof" . 6]]
    - name: from-volume
      annotations:
        workflows.argoproj.io/description: Restores the document on the claim's volume.
      retryStrategy: *retry
      volumes:
        - *identity
[[include "volumes" . 8]]
[[include "spoolVolume" . 8]]
        - name: backup
          persistentVolumeClaim: {claimName: "{{workflow.parameters.claim}}", readOnly: true}
      containerSet:
        volumeMounts:
          - {name: identity, mountPath: /identity, readOnly: true}
[[include "mounts" . 10]]
[[include "spoolMount" . 10]]
          - {name: backup, mountPath: /backup, readOnly: true}
        containers:
          - *restore
[[include "logContainer" "restore-state" 10]]
[[include "proof" . 6]]
[[include "resultOnly" . 4]]
