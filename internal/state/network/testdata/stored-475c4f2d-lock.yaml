apiVersion: rollcall.dev/v1alpha1
kind: DeploymentLock
metadata:
  creationTimestamp: "2027-01-01T12:57:32Z"
  generation: 76
  name: demo
  namespace: rollcall-demo
  resourceVersion: "2041"
  uid: dd8a8326-add1-4d3e-9568-05f00f93cde1
spec:
  acquiredAt: "2027-01-01T13:01:09.321173Z"
  holder:
    host: rollcall-e2e
    operation: roll
    pod: roll-pjlt8-roll-2547464848
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: roll-pjlt8
      uid: 682c794f-b60d-4128-85fe-d5c3968cfafd
    step: roll
    user: root
  renewals: 3
  renewedAt: "2027-01-01T13:01:09.878002Z"
  token: 9
  ttlSeconds: 180
status:
  previous:
  - acquiredAt: "2027-01-01T13:00:46.190453Z"
    endedAt: "2027-01-01T13:01:02.377225Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-down
    pod: scale-down-ddlcd-scale-down-96514021
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-ddlcd
      uid: 565be253-abc8-48fe-b642-c700f6fbcd01
    step: save-state
    token: 8
    user: e2e
  - acquiredAt: "2027-01-01T13:00:19.822675Z"
    endedAt: "2027-01-01T13:00:37.272487Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-up
    pod: scale-up-2vl5t-scale-up-2546239280
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-2vl5t
      uid: eb098a58-4ddd-42d5-836c-839130f10a13
    step: save-state
    token: 7
    user: e2e
  - acquiredAt: "2027-01-01T12:59:47.401785Z"
    endedAt: "2027-01-01T13:00:00.623306Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-down
    pod: scale-down-km4kh-scale-down-681377517
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-km4kh
      uid: 31c59e4b-8192-4277-b7bf-40f0c96d6598
    step: save-state
    token: 6
    user: e2e
  - acquiredAt: "2027-01-01T12:59:22.137686Z"
    endedAt: "2027-01-01T12:59:39.336360Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-up
    pod: scale-up-vwgrq-scale-up-1820385808
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-vwgrq
      uid: 19ec8759-fc32-41d4-9d68-70fd52f7f093
    step: save-state
    token: 5
    user: e2e
  - acquiredAt: "2027-01-01T12:58:50.022794Z"
    endedAt: "2027-01-01T12:59:02.994687Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-down
    pod: scale-down-dml2l-scale-down-2408028061
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-dml2l
      uid: 11712421-fe68-47fa-9d3f-51b50145a2d9
    step: save-state
    token: 4
    user: e2e
  - acquiredAt: "2027-01-01T12:58:25.502651Z"
    endedAt: "2027-01-01T12:58:42.160241Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-up
    pod: scale-up-fgt59-scale-up-1387544334
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-fgt59
      uid: f58af7ca-082e-4cdf-91d2-cdd155fec291
    step: save-state
    token: 3
    user: e2e
  - acquiredAt: "2027-01-01T12:57:53.436107Z"
    endedAt: "2027-01-01T12:58:06.950083Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-down
    pod: scale-down-tw28n-scale-down-1498113601
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-down-tw28n
      uid: ffc01462-0e5e-4510-a70b-107614101324
    step: save-state
    token: 2
    user: e2e
  - acquiredAt: "2027-01-01T12:57:32.416101Z"
    endedAt: "2027-01-01T12:57:48.495232Z"
    ending: Released
    host: rollcall-e2e
    operation: scale-up
    pod: scale-up-6z967-scale-up-2074230895
    run:
      apiVersion: argoproj.io/v1alpha1
      kind: Workflow
      name: scale-up-6z967
      uid: 588c2921-e3b2-400b-84a1-935a2b675108
    step: save-state
    token: 1
    user: admin
