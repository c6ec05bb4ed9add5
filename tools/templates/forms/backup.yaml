# The scheduled backup. It is a source of the chart, which sets its schedule, its recipients and its claim.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: rollcall-backup
  labels: {app.kubernetes.io/name: rollcall, app.kubernetes.io/part-of: rollcall}
  annotations:
    rollcall.dev/description: Backs up the network with its keys.
spec:
  schedule: "0 3 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Replace
  jobTemplate:
    spec:
      backoffLimit: 2
      podFailurePolicy:
        rules:
[[include "ignoreDisruption" . 10]]
          # A retry cannot complete a backup.
          - action: FailJob
            onExitCodes: {containerName: run, operator: In, values: [2, 5]}
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels:
[[include "podLabels" . 12]]
          annotations:
[[include "noMesh" . 12]]
        spec:
          restartPolicy: Never
[[include "pod" . 10]]
