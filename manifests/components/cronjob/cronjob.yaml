apiVersion: batch/v1
kind: CronJob
metadata:
  name: reconcile
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    rollcall.dev/description: Finds what has drifted and has it repaired, by the network's drift policy.
spec:
  schedule: "*/5 * * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 120
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 3
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/part-of: rollcall
        rollcall.dev/operation: reconcile
    spec:
      backoffLimit: 2
      # ROLLCALL_REPAIR_TIMEOUT, which follows the chain's pace, ends a repair. This ends only
      # a Job whose pod never starts.
      activeDeadlineSeconds: 86400
      ttlSecondsAfterFinished: 86400
      podFailurePolicy:
        rules:
          # A pod that Kubernetes ended, evicted or lost with its node, is replaced, however often.
          - action: Ignore
            onPodConditions:
              - {type: DisruptionTarget, status: "True"}
          # Exit codes that a second try can't help end the Job at once; the schedule
          # tries again anyway.
          - action: FailJob
            onExitCodes: {containerName: reconcile, operator: In, values: [1, 2, 3, 4, 5, 7]}
      template:
        metadata:
          labels:
            app.kubernetes.io/part-of: rollcall
            rollcall.dev/operation: reconcile
          # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
          annotations:
            sidecar.istio.io/inject: "false"
            linkerd.io/inject: disabled
        spec:
          restartPolicy: Never
          serviceAccountName: rollcall-reconcile
          automountServiceAccountToken: true
          enableServiceLinks: false
          terminationGracePeriodSeconds: 30
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: reconcile
              image: rollcall
              command: [reconcile]
              env:
                - {name: ROLLCALL_USER, value: reconcile}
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
                - name: ROLLCALL_GUARD
                  valueFrom: {configMapKeyRef: {name: rollcall-guard, key: budgets, optional: true}}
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
