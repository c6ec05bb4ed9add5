# Detects drift every 5 minutes and repairs it according to the network's spec.drift.policy. It is safe to
# start an additional run manually:
#   kubectl create job --from=cronjob/reconcile now
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - cronjob.yaml
