# Optional; requires the components watcher and cronjob. Prevents a node drain from evicting a validator that
# the set cannot spare. To use other PodDisruptionBudgets, see
# docs/guides/node-drains.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
configMapGenerator:
  - name: rollcall-guard
    literals: [budgets=validator]
    options:
      labels: {app.kubernetes.io/name: rollcall}
patches:
  # A drain may also evict the watcher, so a standby replica runs on another Kubernetes node.
  - target: {kind: Deployment, name: rollcall-watch}
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: rollcall-watch}
      spec:
        replicas: 2
        template:
          spec:
            topologySpreadConstraints:
              - maxSkew: 1
                topologyKey: kubernetes.io/hostname
                whenUnsatisfiable: ScheduleAnyway
                labelSelector: {matchLabels: {rollcall.dev/component: watch}}
