apiVersion: rollcall.dev/v1alpha1
kind: DeploymentLock
metadata:
  creationTimestamp: "2027-01-05T14:19:11Z"
  generation: 22
  name: demo
  namespace: rollcall-demo
  resourceVersion: "1234"
  uid: 72b8845c-dade-4ac1-b73d-b8387cd5c68d
spec:
  acquiredAt: "2027-01-05T14:20:14.322836Z"
  holder:
    host: fixt
    operation: roll
    pod: roll-wnwb2-2qc5p
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-wnwb2
      uid: 4c76df65-3b35-4af4-bc72-27cb763ab092
    step: roll
    user: root
  renewals: 3
  renewedAt: "2027-01-05T14:20:15.952471Z"
  token: 3
  ttlSeconds: 180
status:
  previous:
  - acquiredAt: "2027-01-05T14:19:32.596492Z"
    endedAt: "2027-01-05T14:20:04.929326Z"
    ending: Released
    host: fixt
    operation: scale-up
    pod: scale-up-cdjqr-scale-up-3625703991
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-cdjqr
      uid: 607fed94-6bcb-40a4-acf6-5dc0b0ea9fcd
    step: save-state
    token: 2
    user: admin
  - acquiredAt: "2027-01-05T14:19:11.568955Z"
    endedAt: "2027-01-05T14:19:19.527431Z"
    ending: Released
    host: fixt
    operation: scale-up
    pod: repair-demo-1-repair-2266162057
    reason: 'drift: Silent'
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: repair-demo-1
      uid: b92f5320-eafb-4501-8157-7ef2c8b24281
    step: save-state
    token: 1
    user: watch
