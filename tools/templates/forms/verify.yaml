# A template for a Job that verifies which validators are in consensus. The CronJob is suspended.
#   kubectl create job verify-now --from=cronjob/verify
[[include "suspendedCronJob" "verify" 0]]
  jobTemplate:
    spec:
      backoffLimit: 0
      podFailurePolicy:
        rules:
[[include "ignoreDisruption" . 10]]
      activeDeadlineSeconds: 86400
      ttlSecondsAfterFinished: 86400
      template:
        metadata:
          labels:
[[include "podLabels" . 12]]
          annotations:
[[include "noMesh" . 12]]
        spec:
          restartPolicy: Never
[[include "pod" . 10]]
