# Templates for running the operations as Jobs, without Argo. The CronJobs are suspended.
#   kubectl scale vnet/demo --replicas=6
#   kubectl create job up-now --from=cronjob/scale-up        scales up to the desired count
[[- range $i, $job := .]]
[[- if $i]]
---
[[- end]]
[[include "suspendedCronJob" $job.Name 0]]
  jobTemplate:
    spec:
[[include "job-spec.yaml" $job 6]]
[[- end]]
