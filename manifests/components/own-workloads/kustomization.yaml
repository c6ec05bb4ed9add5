# Only for a network with spec.workload.template: permits Rollcall to create the workloads of new validators.
# Permission to create a StatefulSet implies access to every Secret in the namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
