apiVersion: rollcall.dev/v1alpha1
kind: DeploymentLock
metadata:
  creationTimestamp: "2026-12-20T12:37:53Z"
  generation: 9
  managedFields:
  - apiVersion: rollcall.dev/v1alpha1
    fieldsType: FieldsV1
    fieldsV1:
      f:spec:
        .: {}
        f:token: {}
        f:ttlSeconds: {}
      f:status:
        .: {}
        f:previous: {}
    manager: rollcall
    operation: Update
    time: "2026-12-20T12:38:14Z"
  name: demo
  namespace: rollcall-demo
  resourceVersion: "756"
  uid: ccc8de55-1668-4a3f-a038-f199b2c3aa25
spec:
  token: 1
  ttlSeconds: 180
status:
  previous:
  - acquiredAt: "2026-12-20T12:37:53.470036Z"
    endedAt: "2026-12-20T12:38:14.609546Z"
    ending: Released
    host: old
    operation: scale-up
    pod: scale-up-l754q-scale-up-205434010
    reason: make demo
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-l754q
      uid: 4132406a-9158-47c0-a6ef-47b6e3fd8e10
    step: save-state
    token: 1
    user: demo
