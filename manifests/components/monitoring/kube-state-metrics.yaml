# For kube-state-metrics --custom-resource-state-config-file. Its service account needs permission to list and
# watch these two resources and CRDs:
#   - {apiGroups: [rollcall.dev], resources: [validatornetworks, deploymentlocks], verbs: [list, watch]}
#   - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [list, watch]}
kind: CustomResourceStateMetrics
spec:
  resources:
    - groupVersionKind: {group: rollcall.dev, version: v1alpha1, kind: ValidatorNetwork}
      metricNamePrefix: rollcall_network
      labelsFromPath:
        namespace: [metadata, namespace]
        network: [metadata, name]
      metrics:
        - name: validators_wanted
          help: Desired number of validators.
          each: {type: Gauge, gauge: {path: [spec, wanted]}}
        - name: validators_bonded
          help: Managed validators in the consensus set, according to the network's status.
          each: {type: Gauge, gauge: {path: [status, bonded]}}
        - name: validators_signing
          help: Managed validators that are signing, according to the network's status.
          each: {type: Gauge, gauge: {path: [status, signing]}}
        - name: validators_jailed
          help: Managed validators that are jailed, according to the network's status.
          each: {type: Gauge, gauge: {path: [status, jailed]}}
        - name: height
          help: Chain height at which the network's status was last updated.
          each: {type: Gauge, gauge: {path: [status, height]}}
        - name: condition
          help: "Conditions of the network: 1 for True, 0 for False."
          each:
            type: Gauge
            gauge:
              path: [status, conditions]
              labelsFromPath: {type: [type], reason: [reason]}
              valueFrom: [status]
    - groupVersionKind: {group: rollcall.dev, version: v1alpha1, kind: DeploymentLock}
      metricNamePrefix: rollcall_lock
      labelsFromPath:
        namespace: [metadata, namespace]
        lock: [metadata, name]
      metrics:
        - name: token
          help: Fencing token of the current or last lock holder.
          each: {type: Gauge, gauge: {path: [spec, token]}}
        - name: acquired_timestamp_seconds
          help: Unix time at which the current holder acquired the lock, by the holder's clock; absent while the lock is free.
          each: {type: Gauge, gauge: {path: [spec, acquiredAt], nilIsZero: false}}
