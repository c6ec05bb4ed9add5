# Optional, beside the components watcher and cronjob: a node drain takes no validator that the
# set can't spare (docs/operations.md, "Node drains", with how to name other budgets).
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
  # The drain may take the watcher, too: another one is there at once, on another node.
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
