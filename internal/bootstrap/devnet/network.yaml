# The network. Change what you like, and apply the file again: validators that run are never
# stopped by it. Their new template waits for: kubectl rollcall -n <name> roll
apiVersion: v1
kind: Namespace
metadata:
  name: <name>
  labels:
    app.kubernetes.io/part-of: rollcall
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
---
# What goes over the default files of the chain's program, from a validator's next start on.
apiVersion: v1
kind: ConfigMap
metadata:
  name: chain-settings
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: settings, rollcall.dev/network: <name>}
data:
  config.toml: <configTOML>
  app.toml: <appTOML>
  # Counts only until the first block.
  genesis.yaml: !new <genesisYAML>
---
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: <name>
  namespace: <name>
spec:
  validators: <validators>
  chain:
    adapter: cosmos
    chainID: <chainID>
    rpc: "http://{pod}.validator.{namespace}:26657"
    options: <options>
  workload: {statefulSet: <statefulSet>, names: !own <names>, template: !own <workload>}
  keys: {secret: <secret>}
  stake: {amount: <stake>}
  safety: {minValidators: <minValidators>, maxValidators: <accounts>, faultBudget: <faultBudget>}
---
# Names for the pods. Nodes find their peers through them before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: validator
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
  ports:
    - {name: p2p, port: 26656}
    - {name: rpc, port: 26657}
    - {name: rest, port: 1317}
    - {name: grpc, port: 9090}
    - {name: metrics, port: 26660}
---
# One address for clients: any node that is synced.
apiVersion: v1
kind: Service
metadata:
  name: validator-rpc
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: rpc, rollcall.dev/network: <name>}
spec:
  selector: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
  ports:
    - {name: rpc, port: 26657}
    - {name: rest, port: 1317}
    - {name: grpc, port: 9090}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: validator
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  maxUnavailable: 1
  # A pod that isn't ready may still be needed for a quorum.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
---
# The nodes. There are no replicas here on purpose: the Job genesis starts the first ones, and
# from then on Rollcall sets the number.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: <workload>
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  serviceName: validator
  # None waits for another: a new chain's validators need each other for the first block.
  podManagementPolicy: Parallel
  # Kubernetes restarts nobody by itself: it doesn't know who signs.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}
  # A volume holds what its key has signed, so it outlives its pod.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>, rollcall.dev/validator: !own <validator>}
  template:
    metadata:
      labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, app.kubernetes.io/part-of: rollcall, rollcall.dev/network: <name>, rollcall.dev/validator: !own <validator>}
      annotations: {kubectl.kubernetes.io/default-container: node}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Better on machines of their own.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}}
      initContainers: !install
        # Brings rollcall-node, which prepares the volume and runs the chain's own program.
        - name: tools
          image: <nodeImage>
          command: [/usr/bin/rollcall-node, install, /rollcall]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 64Mi}}
          volumeMounts:
            - {name: rollcall, mountPath: /rollcall}
      containers:
        - name: node
          image: <image>
          command: <run>
          env:
            - {name: HOME, value: /tmp}
            - !shared {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # The validator's name: a copy of this workload has another one.
            - !own {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: "metadata.labels['rollcall.dev/validator']"}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            # Public authorities, for the chain's nodes behind https: its image may have none.
            - !existing {name: SSL_CERT_FILE, value: /rollcall/ca-certificates.crt}
          # Why a node may not start shows in `kubectl describe pod`.
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          ports:
            - {name: p2p, containerPort: 26656}
            - {name: rpc, containerPort: 26657}
            - {name: rest, containerPort: 1317}
            - {name: grpc, containerPort: 9090}
            - {name: signer, containerPort: 26659} # open only where a remote signer has the key
            - {name: metrics, containerPort: 26660}
            - {name: ready, containerPort: 26670}
          # Ready: has blocks, and isn't catching up. There is no liveness probe on purpose: killing
          # validators of a halted chain would keep it halted.
          readinessProbe:
            httpGet: {path: /readyz, port: ready}
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - !install {name: rollcall, mountPath: /rollcall, readOnly: true}
            - {name: settings, mountPath: /settings, readOnly: true}
            - {name: genesis, mountPath: /genesis, readOnly: true}
            # Of all the keys in the volume, a pod gets its own folder only.
            - !shared {name: secrets, mountPath: /secrets, subPathExpr: $(POD_NAME), readOnly: true}
            - !own {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - !install {name: rollcall, emptyDir: {}}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 256Mi}}
        - {name: settings, configMap: {name: chain-settings}}
        - {name: genesis, configMap: {name: chain-genesis}}
        # Never the operator's key.
        - !own {name: secrets, secret: {secretName: <keys>, optional: true, defaultMode: 0400, items: [{key: priv_validator_key.json, path: priv_validator_key.json}, {key: pub_validator_key.json, path: pub_validator_key.json}, {key: priv_validator_state.json, path: priv_validator_state.json}, {key: node_key.json, path: node_key.json}]}}
        - !shared
          name: secrets
          projected:
            defaultMode: 0400
            sources:
              # A folder for each, so that a missing Secret is told by the node, and found once it exists.
              - downwardAPI:
                  items:
                    - !each {path: validator-<ordinal>/pod, fieldRef: {fieldPath: metadata.name}}
              - !each
                secret: {name: validator-<ordinal>-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-<ordinal>/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-<ordinal>/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-<ordinal>/priv_validator_state.json}, {key: node_key.json, path: validator-<ordinal>/node_key.json}]}
  volumeClaimTemplates:
    - metadata: {name: data, labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}}
      spec:
        # No second pod may use a volume, not even on the same machine.
        accessModes: [ReadWriteOncePod]
        resources: {requests: {storage: <storage>}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: genesis
  namespace: <name>
automountServiceAccountToken: false
---
# What the Job below may do: make what they need, and start them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: genesis
  namespace: <name>
rules:
  - {apiGroups: [rollcall.dev], resources: [validatornetworks], verbs: [get, list]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: <workloads>, verbs: [get, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [chain-genesis], verbs: [get]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - !each validator-<ordinal>-keys
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: genesis
  namespace: <name>
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: genesis}
subjects:
  - {kind: ServiceAccount, name: genesis, namespace: <name>}
---
# Makes the keys, and a new chain's genesis, once, and starts the first nodes. Applied again it
# finds all in place. Its name changes with what it says, since a Job can't be changed.
apiVersion: batch/v1
kind: Job
metadata:
  name: genesis-<digest>
  namespace: <name>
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
      labels: {rollcall.dev/network: <name>, app.kubernetes.io/component: genesis}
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
      initContainers: !new
        - !install
          name: tools
          image: <nodeImage>
          command: [/usr/bin/rollcall-node, install, /rollcall]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 64Mi}}
          volumeMounts:
            - {name: rollcall, mountPath: /rollcall}
        - name: init
          image: <image>
          command: <init>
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
          image: <rollcallImage>
          command: [make-genesis]
          env:
            - !new {name: ROLLCALL_GENESIS_STAKE, value: <genesisStake>}
            - !new {name: ROLLCALL_GENESIS_FUNDS, value: <funds>}
            - !new {name: ROLLCALL_GENESIS_FEE, value: <genesisFee>}
            - !existing {name: ROLLCALL_KEYS_ONLY, value: "true"}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts:
            - !new {name: settings, mountPath: /settings, readOnly: true}
            - !new {name: work, mountPath: /work, readOnly: true}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - !new {name: rollcall, emptyDir: {}}
        - !new {name: work, emptyDir: {}}
        - !new {name: tmp, emptyDir: {medium: Memory, sizeLimit: 256Mi}}
        - !new {name: settings, configMap: {name: chain-settings}}
        - name: token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
