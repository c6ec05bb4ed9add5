# Only for nodes that do not run rollcall-node: permits resync to create the Job that replaces their chain data.
# Permission to create a Job implies access to every Secret in the namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
