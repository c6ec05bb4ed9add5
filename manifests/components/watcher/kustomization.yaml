# Detects and repairs drift within seconds of a change to the StatefulSet, a validator's pod or the
# ValidatorNetwork. Use it with the component cronjob: the CronJob guarantees the repair, and the watcher
# reduces the delay.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - deployment.yaml
