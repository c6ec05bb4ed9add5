--- !namespace
# Never "kubectl delete -f" this file unless you want to destroy the network: that deletes the namespace, including
# the validators' keys and volumes. To remove only Rollcall, see docs/guides/upgrade-rollcall.md#uninstall.
apiVersion: v1
kind: Namespace
metadata:
  name: <name>
  labels:
    app.kubernetes.io/part-of: rollcall
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
---
# The network. You can edit this file and apply it again; applying it never stops running validators.
# To roll out a changed pod template, run: kubectl rollcall -n <name> roll
#
# Overrides for the chain binary's default configuration files. A validator reads them at its next start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: chain-settings
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: settings, rollcall.dev/network: <name>}
data:
  config.toml: <configTOML>
  app.toml: <appTOML>
  # A new or far outdated node restores a snapshot of the other nodes if that is faster than a replay. It then lacks
  # the older blocks. With "replay", it executes every block, as long as its peers have them.
  sync-mode: !new fastest
  # Read once, when the genesis Job stores the genesis. A later edit needs a new genesis: see docs/guides/reset-a-chain.md.
  genesis.yaml: !new <genesisYAML>
---
apiVersion: rollcall.dev/v1alpha1
kind: ValidatorNetwork
metadata:
  name: <name>
  namespace: <name>
  annotations: !new {rollcall.dev/disposable: "true"}
spec:
  validators: <validators>
  chain:
    adapter: cosmos
    chainID: <chainID>
    rpc: "http://{pod}.validator.{namespace}:26657"
    witnesses: !existing <witnesses>
    options: <options>
  workload: {statefulSet: <statefulSet>, names: !own <names>, template: !own <workload>}
  # No pod mounts an operator Secret. With offline, there is none: see kubectl rollcall tx --help.
  keys: {secret: <secret>, operatorSecret: <operatorSecret>, offline: !existing <offline>}
  stake:
    amount: <stake>
    # Each entry can also have identity, website, securityContact and details.
    validators: !existing <profiles>
  safety: {minValidators: <minValidators>, maxValidators: <accounts>, faultBudget: <faultBudget>, protectDelegations: !existing true}
  drift: {policy: !existing report, restoreStakes: !new true}
---
# DNS names for the pods. Nodes use them to find their peers before any pod is ready.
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
    - !new {name: rest, port: 1317}
    - !new {name: grpc, port: 9090}
    - {name: metrics, port: 26660}
--- !existing
# Restricts incoming connections to the validators, if the cluster's network plugin enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: validator
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
  policyTypes: [Ingress]
  ingress:
    # Peers. With sentries, add a "from" that lists only the sentries.
    - ports: [{port: 26656}]
    # Rollcall, and the API server's proxy for status, doctor and board. If the API server does not
    # connect from kube-system, add an ipBlock with its addresses.
    - from:
        - podSelector: {}
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
      ports: [{port: 26657}, {port: 26670}]
    # A remote signer. CometBFT accepts any client on this port as its signer.
    - from:
        - podSelector: {matchLabels: {rollcall.dev/signer: "true"}}
      ports: [{port: 26659}]
    # Prometheus, from any namespace.
    - from:
        - namespaceSelector: {}
      ports: [{port: 26660}]
--- !new
# CometBFT accepts any client on port 26659 as its remote signer, so only labeled pods may connect. All other ports stay open.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: validator
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {rollcall.dev/signer: "true"}}
      ports: [{port: 26659}]
    - ports: [{port: 1, endPort: 26658}, {port: 26660, endPort: 65535}, {protocol: UDP}]
    # For a network plugin that ignores endPort.
    - ports: [{port: 1317}, {port: 9090}, {port: 26656}, {port: 26657}, {port: 26660}, {port: 26670}, {port: 26671}, {port: 26672}, {port: 26673}]
--- !new
# A single address for clients. Every pod forwards its connections to a synced node that has the whole history.
apiVersion: v1
kind: Service
metadata:
  name: validator-rpc
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: rpc, rollcall.dev/network: <name>}
spec:
  selector: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
  ports:
    - {name: rpc, port: 26657, targetPort: rpc}
    - {name: rest, port: 1317, targetPort: rest}
    - {name: grpc, port: 9090, targetPort: grpc}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: validator
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  maxUnavailable: 1
  # A pod that is not ready may still be needed for a quorum.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
---
# The chain nodes. spec.replicas is omitted on purpose: the genesis Job starts the first nodes, and Rollcall
# manages the count afterwards.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: <workload>
  namespace: <name>
  labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}
spec:
  serviceName: validator
  # Pods start in parallel, because a new chain's validators need each other for the first block.
  podManagementPolicy: Parallel
  # The partition pauses automatic rollouts, because Kubernetes does not check which validators are signing.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}
  # A volume holds its key's signing state, so it must outlive its pod.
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
      # Prefer the Kubernetes nodes and zones with the fewest validators. A cluster with one node still runs all.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}}
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {matchLabels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}}
      initContainers: !install
        # Installs rollcall-node, which prepares the volume and runs the chain binary.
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
            # The validator's name, which differs in each copy of this workload.
            - !own {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: "metadata.labels['rollcall.dev/validator']"}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            # Public CA certificates for HTTPS endpoints, because the chain's image may have none.
            - !existing {name: SSL_CERT_FILE, value: /rollcall/ca-certificates.crt}
          # kubectl rollcall resync keeps a snapshot URL with credentials in this Secret.
          envFrom: [{secretRef: {name: rollcall-snapshots, optional: true}}]
          # Shows the cause of a failed start in `kubectl describe pod`.
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          ports:
            - {name: p2p, containerPort: 26656}
            - !existing {name: rpc, containerPort: 26657}
            - !new {name: node-rpc, containerPort: 26657}
            - !new {name: node-rest, containerPort: 1317}
            - !new {name: node-grpc, containerPort: 9090}
            - {name: signer, containerPort: 26659} # open only if a remote signer holds the key
            - {name: metrics, containerPort: 26660}
            - {name: ready, containerPort: 26670}
            # For Service validator-rpc.
            - !new {name: rpc, containerPort: 26671}
            - !new {name: rest, containerPort: 26672}
            - !new {name: grpc, containerPort: 26673}
          # A node is ready when it has blocks and is not catching up. There is no liveness probe on purpose:
          # killing the validators of a halted chain would keep the chain halted.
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
            # Each pod mounts only the directory with its own keys.
            - !shared {name: secrets, mountPath: /secrets, subPathExpr: $(POD_NAME), readOnly: true}
            - !own {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - !install {name: rollcall, emptyDir: {}}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 256Mi}}
        - {name: settings, configMap: {name: chain-settings}}
        - {name: genesis, configMap: {name: chain-genesis}}
        # The operator key is never mounted.
        - !own {name: secrets, secret: {secretName: <keys>, optional: true, defaultMode: 0400, items: [{key: priv_validator_key.json, path: priv_validator_key.json}, {key: pub_validator_key.json, path: pub_validator_key.json}, {key: priv_validator_state.json, path: priv_validator_state.json}, {key: node_key.json, path: node_key.json}]}}
        - !shared
          name: secrets
          projected:
            defaultMode: 0400
            sources:
              # Every validator gets a directory, so its node can report a missing Secret and find it once it
              # exists.
              - downwardAPI:
                  items:
                    - !each {path: validator-<ordinal>/pod, fieldRef: {fieldPath: metadata.name}}
              - !each
                secret: {name: validator-<ordinal>-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-<ordinal>/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-<ordinal>/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-<ordinal>/priv_validator_state.json}, {key: node_key.json, path: validator-<ordinal>/node_key.json}]}
  volumeClaimTemplates:
    - metadata: {name: data, labels: {app.kubernetes.io/name: <chain>, app.kubernetes.io/component: validator, rollcall.dev/network: <name>}}
      spec:
        # With ReadWriteOncePod, only one pod may use a volume, even on the same Kubernetes node.
        accessModes: [<accessMode>]
        resources: {requests: {storage: <storage>}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: genesis
  namespace: <name>
automountServiceAccountToken: false
---
# Permissions for the genesis Job: create the keys and the genesis, and start the nodes. The Job then deletes its RoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: genesis
  namespace: <name>
rules:
  - {apiGroups: [rollcall.dev], resources: [validatornetworks], verbs: [get, list]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: <workloads>, verbs: [get, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [chain-genesis], verbs: [get, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], resourceNames: [genesis], verbs: [delete]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - !each validator-<ordinal>-keys
      - !each validator-<ordinal>-operator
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
# Generates the keys (and the genesis, for a new chain) once, and starts the first nodes. A rerun changes
# nothing. The name includes a hash of the content, because a Job's pod template is immutable.
apiVersion: batch/v1
kind: Job
metadata:
  name: genesis-<digest>
  namespace: <name>
  labels: {app.kubernetes.io/part-of: rollcall, app.kubernetes.io/component: genesis}
spec:
  # Retries for about ten minutes, which leaves time to fix a cause such as invalid chain-settings.
  backoffLimit: 6
  # Ends the Job if an image can never be pulled.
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
      # Only Rollcall's containers get the token. The chain's image has no access to the token or to any key.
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
        - name: draft-genesis
          image: <rollcallImage>
          command: [make-genesis]
          env:
            - {name: ROLLCALL_GENESIS_STAGE, value: draft}
            - {name: ROLLCALL_GENESIS_STAKE, value: <genesisStake>}
            - {name: ROLLCALL_GENESIS_FUNDS, value: <funds>}
            - !funded {name: ROLLCALL_GENESIS_ACCOUNTS, value: <fundedAccounts>}
            - {name: ROLLCALL_GENESIS_FEE, value: <genesisFee>}
            - {name: ROLLCALL_GENESIS_VOTING_PERIOD, value: <votingPeriod>}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts:
            - {name: settings, mountPath: /settings, readOnly: true}
            - {name: work, mountPath: /work}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        # A stored genesis is immutable, so the chain binary validates it first.
        - name: validate
          image: <image>
          command: <validate>
          env:
            - {name: HOME, value: /tmp}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 128Mi}}
          volumeMounts:
            - {name: rollcall, mountPath: /rollcall, readOnly: true}
            - {name: work, mountPath: /work}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: make-genesis
          image: <rollcallImage>
          command: [make-genesis]
          env:
            - !new {name: ROLLCALL_GENESIS_STAGE, value: store}
            - !new {name: ROLLCALL_GENESIS_STAKE, value: <genesisStake>}
            - !new {name: ROLLCALL_GENESIS_FUNDS, value: <funds>}
            - !funded {name: ROLLCALL_GENESIS_ACCOUNTS, value: <fundedAccounts>}
            - !new {name: ROLLCALL_GENESIS_FEE, value: <genesisFee>}
            - !new {name: ROLLCALL_GENESIS_VOTING_PERIOD, value: <votingPeriod>}
            - {name: ROLLCALL_ROLE_BINDING, value: genesis}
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
