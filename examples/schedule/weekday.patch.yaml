# Turns a copy of the CronJob scale-up into a schedule; see README.md.
metadata:
  name: weekday
  # The copy is a new object, and does not belong to the tool that installed Rollcall.
  labels: {$patch: replace, app.kubernetes.io/name: rollcall}
  annotations: null
  creationTimestamp: null
  generation: null
  resourceVersion: null
  uid: null
spec:
  schedule: "0 6 * * 1" # Monday, 06:00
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
                - {name: ROLLCALL_VALIDATORS, value: "5"}
                - {name: ROLLCALL_USER, value: schedule}
                - {name: ROLLCALL_REASON, value: weekday}
status: null
