# Made by make generate; see tools/templates.
#
# For the templates/ folder of a chart that installs one validator a release. Before
# `helm uninstall` deletes anything, it takes the validator out of consensus; when that is
# refused, Helm stops there, and the validator runs on. Give Helm the time:
#   helm uninstall bob --timeout 15m
# The release is called like the validator in spec.workload.names. Claims that hold what a
# key has signed should outlive the release: annotate them helm.sh/resource-policy: keep.
apiVersion: batch/v1
kind: Job
metadata:
  name: "{{ .Release.Name }}-remove"
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  # Every wait of a step has its own limit, such as ROLLCALL_READY_TIMEOUT. This ends only
  # a Job whose pod never starts.
  activeDeadlineSeconds: 86400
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
          image: "{{ .Values.rollcallImage }}"
          command: [run]
          env:
            - {name: ROLLCALL_OPERATION, value: remove}
            - {name: ROLLCALL_LOCK_WAIT, value: 10m}
            - {name: ROLLCALL_READY_TIMEOUT, value: 10m}
            - {name: ROLLCALL_TROUBLE_AFTER, value: 45s}
            - {name: ROLLCALL_NAMES, value: "{{ .Release.Name }}"}
            - {name: ROLLCALL_USER, value: helm}
            - {name: ROLLCALL_REASON, value: helm uninstall}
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
