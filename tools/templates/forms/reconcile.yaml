apiVersion: batch/v1
kind: CronJob
metadata:
  name: reconcile
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    rollcall.dev/description: Detects drift and repairs it according to the network's drift policy.
spec:
  schedule: "*/5 * * * *"
  timeZone: Etc/UTC
  # A Job on a lost Kubernetes node never ends, and must not block the schedule. The lock serializes repairs.
  concurrencyPolicy: Allow
  startingDeadlineSeconds: 120
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 3
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/part-of: rollcall
        rollcall.dev/operation: reconcile
    spec:
      backoffLimit: 2
      # Ends a Job whose pod cannot start, so that at most three such pods exist on any schedule.
      # A pod that runs replaces this deadline with ROLLCALL_JOB_DEADLINE.
      activeDeadlineSeconds: 150
      ttlSecondsAfterFinished: 86400
      podFailurePolicy:
        rules:
[[include "ignoreDisruption" . 10]]
          # A retry cannot fix these exit codes, and the next scheduled run follows anyway.
          - action: FailJob
            onExitCodes: {containerName: reconcile, operator: In, values: [1, 2, 3, 4, 5, 7, 8]}
      template:
        metadata:
          labels:
[[include "podLabels" . 12]]
            rollcall.dev/operation: reconcile
          annotations:
[[include "noMesh" . 12]]
        spec:
          restartPolicy: Never
[[include "pod" . 10]]
