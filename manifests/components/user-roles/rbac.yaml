# For status, history, lock and board.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-viewer
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - {apiGroups: [rollcall.dev], resources: [validatornetworks, deploymentlocks], verbs: [get, list, watch]}
  - {apiGroups: [apps], resources: [statefulsets, deployments, replicasets], verbs: [get, list]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [chain-genesis], verbs: [get]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [list]}
  - {apiGroups: [argoproj.io], resources: [workflows], verbs: [get, list, watch]}
  - {apiGroups: [batch], resources: [jobs], verbs: [get]}
---
# In addition to rollcall-viewer: change the desired state and submit workflows. This is enough to obtain the keys.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-operator
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - {apiGroups: [rollcall.dev], resources: [validatornetworks], verbs: [patch]}
  - {apiGroups: [rollcall.dev], resources: [validatornetworks/scale], verbs: [get, patch, update]}
  # The plugin reads the template even without Argo, to find out that it must create a Job.
  - {apiGroups: [argoproj.io], resources: [workflowtemplates], verbs: [get, list]}
  - {apiGroups: [argoproj.io], resources: [workflows], verbs: [create, delete]}
---
# In addition to both: verify, and operations without Argo. Permission to create a Job is permission to create any pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rollcall-job-runner
  labels: {app.kubernetes.io/name: rollcall}
rules:
  - {apiGroups: [batch], resources: [cronjobs], verbs: [get]}
  - {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
