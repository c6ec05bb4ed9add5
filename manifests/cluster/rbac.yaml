# Extends the built-in role admin. Kubernetes lets a user create a Role only with permissions that the user has, so
# this ClusterRole lists every permission of Rollcall's Roles that admin may lack.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rollcall-admin
  labels:
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [rollcall.dev]
    resources: [validatornetworks, validatornetworks/status, validatornetworks/scale, deploymentlocks]
    verbs: [get, list, watch, create, update, patch, delete]
  # The Roles name these resources even on a cluster without Argo Workflows.
  - apiGroups: [argoproj.io]
    resources: [workflows, workflowtemplates]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [argoproj.io]
    resources: [workflowtaskresults]
    verbs: [create, patch]
  # The chart installs its alerts if it detects the Prometheus Operator.
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules]
    verbs: [get, list, watch, create, update, patch, delete]
  # In older versions of Kubernetes, admin covers only the events of the core group.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch, list]
