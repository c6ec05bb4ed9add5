# Written by `make generate` from internal/bootstrap/devnet/network.yaml, as every devnet's.
# The nodes. There are no replicas here on purpose: the Job genesis starts the first ones, and
# from then on Rollcall sets the number.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validator
  labels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
spec:
  serviceName: validator
  # None waits for another: a new chain's validators need each other for the first block.
  podManagementPolicy: Parallel
  # Kubernetes restarts nobody by itself: it doesn't know who signs.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}
  # A volume holds what its key has signed, so it outlives its pod.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}
  template:
    metadata:
      labels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, app.kubernetes.io/part-of: rollcall, rollcall.dev/network: demo}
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
                labelSelector: {matchLabels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}}
      containers:
        - name: node
          image: rollcall-demo-chain
          command: [/usr/bin/rollcall-node, run, --, demo-chain, start, --log_format=json, --log_no_color]
          env:
            - {name: HOME, value: /tmp}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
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
            - {name: settings, mountPath: /settings, readOnly: true}
            - {name: genesis, mountPath: /genesis, readOnly: true}
            # Of all the keys in the volume, a pod gets its own folder only.
            - {name: secrets, mountPath: /secrets, subPathExpr: $(POD_NAME), readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 256Mi}}
        - {name: settings, configMap: {name: chain-settings}}
        - {name: genesis, configMap: {name: chain-genesis}}
        - name: secrets
          projected:
            defaultMode: 0400
            sources:
              # A folder for each, so that a missing Secret is told by the node, and found once it exists.
              - downwardAPI:
                  items:
                    - {path: validator-0/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-1/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-2/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-3/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-4/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-5/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-6/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-7/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-8/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-9/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-10/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-11/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-12/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-13/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-14/pod, fieldRef: {fieldPath: metadata.name}}
                    - {path: validator-15/pod, fieldRef: {fieldPath: metadata.name}}
              - secret: {name: validator-0-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-0/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-0/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-0/priv_validator_state.json}, {key: node_key.json, path: validator-0/node_key.json}]}
              - secret: {name: validator-1-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-1/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-1/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-1/priv_validator_state.json}, {key: node_key.json, path: validator-1/node_key.json}]}
              - secret: {name: validator-2-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-2/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-2/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-2/priv_validator_state.json}, {key: node_key.json, path: validator-2/node_key.json}]}
              - secret: {name: validator-3-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-3/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-3/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-3/priv_validator_state.json}, {key: node_key.json, path: validator-3/node_key.json}]}
              - secret: {name: validator-4-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-4/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-4/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-4/priv_validator_state.json}, {key: node_key.json, path: validator-4/node_key.json}]}
              - secret: {name: validator-5-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-5/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-5/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-5/priv_validator_state.json}, {key: node_key.json, path: validator-5/node_key.json}]}
              - secret: {name: validator-6-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-6/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-6/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-6/priv_validator_state.json}, {key: node_key.json, path: validator-6/node_key.json}]}
              - secret: {name: validator-7-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-7/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-7/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-7/priv_validator_state.json}, {key: node_key.json, path: validator-7/node_key.json}]}
              - secret: {name: validator-8-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-8/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-8/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-8/priv_validator_state.json}, {key: node_key.json, path: validator-8/node_key.json}]}
              - secret: {name: validator-9-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-9/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-9/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-9/priv_validator_state.json}, {key: node_key.json, path: validator-9/node_key.json}]}
              - secret: {name: validator-10-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-10/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-10/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-10/priv_validator_state.json}, {key: node_key.json, path: validator-10/node_key.json}]}
              - secret: {name: validator-11-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-11/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-11/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-11/priv_validator_state.json}, {key: node_key.json, path: validator-11/node_key.json}]}
              - secret: {name: validator-12-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-12/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-12/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-12/priv_validator_state.json}, {key: node_key.json, path: validator-12/node_key.json}]}
              - secret: {name: validator-13-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-13/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-13/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-13/priv_validator_state.json}, {key: node_key.json, path: validator-13/node_key.json}]}
              - secret: {name: validator-14-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-14/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-14/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-14/priv_validator_state.json}, {key: node_key.json, path: validator-14/node_key.json}]}
              - secret: {name: validator-15-keys, optional: true, items: [{key: priv_validator_key.json, path: validator-15/priv_validator_key.json}, {key: pub_validator_key.json, path: validator-15/pub_validator_key.json}, {key: priv_validator_state.json, path: validator-15/priv_validator_state.json}, {key: node_key.json, path: validator-15/node_key.json}]}
  volumeClaimTemplates:
    - metadata: {name: data, labels: {app.kubernetes.io/name: demo-chain, app.kubernetes.io/component: validator, rollcall.dev/network: demo}}
      spec:
        # No second pod may use a volume, not even on the same machine.
        accessModes: [ReadWriteOncePod]
        resources: {requests: {storage: 2Gi}}
