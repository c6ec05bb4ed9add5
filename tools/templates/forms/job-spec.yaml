backoffLimit: 3
# Each wait has its own timeout, such as ROLLCALL_READY_TIMEOUT. This deadline ends only a Job
# whose pod never starts.[[if .WaitsForHeight]] The upgrade height may be months away.[[end]]
activeDeadlineSeconds: [[deadline .Operation]]
ttlSecondsAfterFinished: 86400
podFailurePolicy:
  rules:
[[include "ignoreDisruption" . 4]]
    # A retry cannot fix these exit codes.
    - action: FailJob
      onExitCodes: {containerName: run, operator: In, values: [2, 3, 4, 5, [[if .RollsBack]]6, [[end]]7, 8]}
template:
  metadata:
    labels:
[[include "podLabels" . 6]]
    annotations:
[[include "noMesh" . 6]]
  spec:
    restartPolicy: Never
[[include "pod" .Pod 4]]
