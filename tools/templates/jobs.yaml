# Made by make generate; see tools/templates.
#
# Templates for plain Jobs, where there is no Argo or none is wanted. They are
# suspended and never run by themselves:
#   kubectl scale vnet/demo --replicas=6
#   kubectl create job up-now --from=cronjob/scale-up        the whole chain, to the wished number
[[range $i, $job := .]][[if $i]]---
[[end]]apiVersion: batch/v1
kind: CronJob
metadata:
  name: [[$job.Operation]]
  annotations:
    rollcall.dev/description: A template for kubectl create job --from; it never runs by itself.
spec:
  schedule: "0 0 1 1 *"
  suspend: true
  successfulJobsHistoryLimit: 20
  failedJobsHistoryLimit: 20
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
[[$job.Spec 6]][[end]]