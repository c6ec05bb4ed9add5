apiVersion: rollcall.dev/v1alpha1
kind: DeploymentLock
metadata:
  creationTimestamp: "2027-01-09T22:53:04Z"
  generation: 4
  name: untried-4lps
  namespace: untried-4lps
  resourceVersion: "1720"
  uid: 189c7236-8eb7-4d88-bb75-8f18474cd4ee
spec:
  acquiredAt: "2027-01-09T22:53:04.909420Z"
  holder:
    host: worker-3
    operation: roll
    pod: roll-hfrc7-29h7b
    run:
      apiVersion: batch/v1
      kind: Job
      name: roll-hfrc7
      uid: ed30cc50-62af-417e-ab41-38679721b464
    step: roll
    user: admin
  renewals: 3
  renewedAt: "2027-01-09T22:53:05.952943Z"
  token: 1
  ttlSeconds: 180
status: {}
