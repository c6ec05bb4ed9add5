backoffLimit: 3
# Every wait of a step has its own limit, such as ROLLCALL_READY_TIMEOUT. This ends only
# a Job whose pod never starts[[if eq .Operation "upgrade"]]; an upgrade's height may be months away.
activeDeadlineSeconds: 31536000[[else]].
activeDeadlineSeconds: 86400[[end]]
ttlSecondsAfterFinished: 86400
podFailurePolicy:
  rules:
    # A pod that Kubernetes ended, evicted or lost with its node, is replaced, however often.
    - action: Ignore
      onPodConditions:
        - {type: DisruptionTarget, status: "True"}
    # Exit codes that a second try can't help end the Job at once.
    - action: FailJob
      onExitCodes: {containerName: run, operator: In, values: [2, 3, 4, 5, 7]}
template:
  metadata:
    # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
    annotations:
      sidecar.istio.io/inject: "false"
      linkerd.io/inject: disabled
  spec:
    restartPolicy: Never
    serviceAccountName: rollcall
    automountServiceAccountToken: true
    enableServiceLinks: false
    terminationGracePeriodSeconds: 30
    securityContext:
      runAsNonRoot: true
      runAsUser: 65532
      runAsGroup: 65532
      seccompProfile: {type: RuntimeDefault}
    containers:
      - name: run
        image: [[.Image]]
        command: [run]
        env:
          - {name: ROLLCALL_OPERATION, value: [[.Operation]]}
          - {name: ROLLCALL_LOCK_WAIT, value: 10m}
          - {name: ROLLCALL_READY_TIMEOUT, value: [[if eq .Operation "upgrade"]]1h[[else]]10m[[end]]}
          - {name: ROLLCALL_TROUBLE_AFTER, value: 45s}
[[- range .Values]]
          - {name: ROLLCALL_[[.Variable]], value: [[.Value]]}
[[- end]]
          - {name: ROLLCALL_RUN_KIND, value: Job}
          - name: ROLLCALL_RUN_NAME
            valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}
          - name: ROLLCALL_RUN_UID
            valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}}
          - name: ROLLCALL_POD
            valueFrom: {fieldRef: {fieldPath: metadata.name}}
          - name: ROLLCALL_HOST
            valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          - name: ROLLCALL_CLUSTER
            valueFrom: {configMapKeyRef: {name: rollcall-cluster, key: name, optional: true}}
        # Settings for all of Rollcall's pods, such as a proxy (docs/install.md).
        envFrom:
          - configMapRef: {name: rollcall-settings, optional: true}
          - secretRef: {name: rollcall-settings, optional: true}
        volumeMounts:
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        resources:
          requests: {cpu: 10m, memory: 24Mi}
          limits: {memory: 128Mi}
    # Only for a network with spec.clusters: the member clusters' kubeconfig.
    volumes:
      - name: clusters
        secret: {secretName: rollcall-clusters, optional: true}
      # Private authorities, for https addresses.
      - name: ca
        configMap: {name: rollcall-ca, optional: true}
