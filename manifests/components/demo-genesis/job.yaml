# Written by `make generate` from internal/bootstrap/devnet/network.yaml, as every devnet's.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: genesis
automountServiceAccountToken: false
---
# What the Job below may do: make what they need, and start them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: genesis
rules:
  - {apiGroups: [rollcall.dev], resources: [validatornetworks], verbs: [get, list]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [validator], verbs: [get, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [chain-genesis], verbs: [get]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - validator-0-keys
      - validator-1-keys
      - validator-2-keys
      - validator-3-keys
      - validator-4-keys
      - validator-5-keys
      - validator-6-keys
      - validator-7-keys
      - validator-8-keys
      - validator-9-keys
      - validator-10-keys
      - validator-11-keys
      - validator-12-keys
      - validator-13-keys
      - validator-14-keys
      - validator-15-keys
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: genesis
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: genesis}
subjects:
  - {kind: ServiceAccount, name: genesis}
---
# Makes the keys, and a new chain's genesis, once, and starts the first nodes. Applied again it
# finds all in place. Its name changes with what it says, since a Job can't be changed.
apiVersion: batch/v1
kind: Job
metadata:
  name: genesis-5214438e
  labels: {app.kubernetes.io/part-of: rollcall, app.kubernetes.io/component: genesis}
spec:
  # Some ten minutes of tries: what is wrong may be put right meanwhile, such as chain-settings.
  backoffLimit: 6
  # It ends one whose image never comes.
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 600
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - {type: DisruptionTarget, status: "True"}
  template:
    metadata:
      labels: {rollcall.dev/network: demo, app.kubernetes.io/component: genesis}
      annotations: {sidecar.istio.io/inject: "false", linkerd.io/inject: disabled}
    spec:
      restartPolicy: Never
      serviceAccountName: genesis
      # The token is only for the last container: the chain's image gets neither it nor a key.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: init
          image: rollcall-demo-chain
          command: [/usr/bin/rollcall-node, init, --chain-id=rollcall-demo-1, --, demo-chain, init]
          env:
            - {name: HOME, value: /tmp}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 128Mi}}
          volumeMounts:
            - {name: rollcall, mountPath: /rollcall, readOnly: true}
            - {name: settings, mountPath: /settings, readOnly: true}
            - {name: work, mountPath: /work}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: make-genesis
          image: rollcall
          command: [make-genesis]
          env:
            - {name: ROLLCALL_GENESIS_STAKE, value: 100000000stake}
            - {name: ROLLCALL_GENESIS_FUNDS, value: 100000000000stake}
            - {name: ROLLCALL_GENESIS_FEE, value: ""}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts:
            - {name: settings, mountPath: /settings, readOnly: true}
            - {name: work, mountPath: /work, readOnly: true}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - {name: rollcall, emptyDir: {}}
        - {name: work, emptyDir: {}}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 256Mi}}
        - {name: settings, configMap: {name: chain-settings}}
        - name: token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
