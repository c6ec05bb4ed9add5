# Made by make generate; see tools/templates.
#
# For the templates/ folder of a chart that installs one validator a release. Before
# `helm uninstall` deletes anything, it takes the validator out of consensus; when that is
# refused, Helm stops there, and the validator runs on. Give Helm the time:
#   helm uninstall bob --timeout 15m
# The release is called like the validator in spec.workload.names. Claims that hold what a
# key has signed should outlive the release: annotate them helm.sh/resource-policy: keep.
apiVersion: batch/v1
kind: Job
metadata:
  name: "{{ .Release.Name }}-remove"
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
[[.Spec 2]]