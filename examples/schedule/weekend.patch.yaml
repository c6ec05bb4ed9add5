# Turns a copy of the CronJob scale-down into a schedule; see README.md.
metadata:
  name: weekend
  # The copy is a new object, and does not belong to the tool that installed Rollcall.
  labels: {$patch: replace, app.kubernetes.io/name: rollcall}
  annotations: null
  creationTimestamp: null
  generation: null
  resourceVersion: null
  uid: null
spec:
  schedule: "0 20 * * 5" # Friday, 20:00
  timeZone: Etc/UTC
  startingDeadlineSeconds: 3600
  suspend: false
  jobTemplate:
    spec:
      template:
        spec:
          containers:
            - name: run
              env:
                - {name: ROLLCALL_VALIDATORS, value: "4"}
                - {name: ROLLCALL_USER, value: schedule}
                - {name: ROLLCALL_REASON, value: weekend}
status: null
