# Copy this file into the templates/ directory of a chart that installs one validator per release.
# Before `helm uninstall` deletes anything, the hook removes the validator from consensus. If the
# removal is refused, Helm stops and the validator keeps running. Allow enough time:
#   helm uninstall bob --timeout 15m
# The release name must equal the validator's name in spec.workload.names. Annotate the claims that
# hold signing state with helm.sh/resource-policy: keep, so that they outlive the release.
apiVersion: batch/v1
kind: Job
metadata:
  name: "{{ .Release.Name }}-remove"
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
[[include "job-spec.yaml" . 2]]
