apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    rollcall.dev/held: '{"maxUnavailable":1,"why":"a run is in progress","since":"2027-01-09T22:53:05Z","network":"untried-4lps","toOpen":"kubectl
      -n untried-4lps patch pdb rollcall-untried-4lps-validators --type=merge -p
      ''{metadata: {annotations: {rollcall.dev/held: null, rollcall.dev/guard: !!str
      off}}, spec: {maxUnavailable: 1}}''"}'
  creationTimestamp: "2027-01-09T22:52:51Z"
  generation: 2
  labels:
    app.kubernetes.io/name: rollcall
    app.kubernetes.io/part-of: rollcall
  managedFields:
  - apiVersion: policy/v1
    fieldsType: FieldsV1
    fieldsV1:
      f:status:
        f:conditions:
          .: {}
          k:{"type":"DisruptionAllowed"}:
            .: {}
            f:lastTransitionTime: {}
            f:message: {}
            f:observedGeneration: {}
            f:reason: {}
            f:status: {}
            f:type: {}
        f:currentHealthy: {}
        f:desiredHealthy: {}
        f:disruptionsAllowed: {}
        f:expectedPods: {}
        f:observedGeneration: {}
    manager: kube-controller-manager
    operation: Update
    subresource: status
    time: "2027-01-09T22:53:06Z"
  - apiVersion: policy/v1
    fieldsType: FieldsV1
    fieldsV1:
      f:metadata:
        f:annotations:
          .: {}
          f:rollcall.dev/held: {}
        f:labels:
          .: {}
          f:app.kubernetes.io/name: {}
          f:app.kubernetes.io/part-of: {}
        f:ownerReferences:
          .: {}
          k:{"uid":"63d4f0d6-1e8c-4222-8cb1-c42ff6c84b62"}: {}
      f:spec:
        f:maxUnavailable: {}
        f:selector: {}
    manager: rollcall
    operation: Update
    time: "2027-01-09T22:53:24Z"
  name: rollcall-untried-4lps-validators
  namespace: untried-4lps
  ownerReferences:
  - apiVersion: rollcall.dev/v1alpha1
    kind: ValidatorNetwork
    name: untried-4lps
    uid: 63d4f0d6-1e8c-4222-8cb1-c42ff6c84b62
  resourceVersion: "1846"
  uid: 8f5e7a16-616c-4a62-bf44-c22659f4e514
spec:
  maxUnavailable: 0
  selector:
    matchExpressions:
    - key: statefulset.kubernetes.io/pod-name
      operator: In
      values:
      - validator-0
      - validator-1
      - validator-2
      - validator-3
status:
  conditions:
  - lastTransitionTime: "2027-01-09T22:53:05Z"
    message: ""
    observedGeneration: 2
    reason: InsufficientPods
    status: "False"
    type: DisruptionAllowed
  currentHealthy: 3
  desiredHealthy: 4
  disruptionsAllowed: 0
  expectedPods: 4
  observedGeneration: 2
