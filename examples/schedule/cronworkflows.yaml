# Scales a network down for the weekend, and up again on Monday; see README.md.
apiVersion: argoproj.io/v1alpha1
kind: CronWorkflow
metadata:
  name: weekend
spec:
  schedules: ["0 20 * * 5"] # Friday, 20:00
  timezone: Etc/UTC
  # A run that Argo's controller has missed starts up to an hour late.
  startingDeadlineSeconds: 3600
  concurrencyPolicy: Forbid
  workflowSpec:
    workflowTemplateRef: {name: scale-down}
    arguments:
      parameters:
        - {name: validators, value: "4"}
        - {name: user, value: schedule}
        - {name: reason, value: weekend}
---
apiVersion: argoproj.io/v1alpha1
kind: CronWorkflow
metadata:
  name: weekday
spec:
  schedules: ["0 6 * * 1"] # Monday, 06:00
  timezone: Etc/UTC
  # A run that Argo's controller has missed starts up to an hour late.
  startingDeadlineSeconds: 3600
  concurrencyPolicy: Forbid
  workflowSpec:
    workflowTemplateRef: {name: scale-up}
    arguments:
      parameters:
        - {name: validators, value: "5"}
        - {name: user, value: schedule}
        - {name: reason, value: weekday}
