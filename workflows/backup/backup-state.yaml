# Write the network's state down
#   argo submit --from workflowtemplate/backup-state
#   argo submit --from workflowtemplate/backup-state -p to=/backup/demo.yaml -p claim=backups
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: backup-state
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    workflows.argoproj.io/title: "Write the network's state down"
    workflows.argoproj.io/description: |
      Writes one document with the network, its history and its lock's history, to a ConfigMap or to a
      file on a PersistentVolume. Keys are in it only for the *recipients*, and then encrypted.
spec:
  entrypoint: backup-state
  serviceAccountName: rollcall
  activeDeadlineSeconds: 600
  # No logs in Argo's artifact store: where its controller archives all logs, the run's
  # pod would need the store's Secret, and the run the store.
  artifactRepositoryRef: {configMap: rollcall-artifacts, key: none}
  ttlStrategy:
    secondsAfterCompletion: 86400
  workflowMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: backup-state
  podMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: backup-state
    # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
    annotations:
      sidecar.istio.io/inject: "false"
      linkerd.io/inject: disabled
  arguments:
    parameters:
      - name: to
        value: configmap/rollcall-backup
        description: configmap/NAME, or a file's path below /backup, where the claim is mounted.
      - name: claim
        value: ""
        description: PersistentVolumeClaim that is mounted at /backup; empty for a ConfigMap.
      - name: recipients
        value: ""
        description: age public keys, apart by commas; with them the validators' keys are included, encrypted.
      - name: network
        value: ""
        description: Name of the ValidatorNetwork; may be empty when the namespace has exactly one.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  # Argo's own containers, init and wait, pass Pod Security "restricted" and a quota on
  # memory by this, whatever the controller's configuration says.
  podSpecPatch: |
    enableServiceLinks: false
    automountServiceAccountToken: true
    initContainers:
      - name: init
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
    containers:
      - name: wait
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
  templates:
    - name: backup-state
      annotations:
        workflows.argoproj.io/description: To a ConfigMap, or to the claim's volume.
      steps:
        - - name: to-configmap
            template: to-configmap
            when: "{{=workflow.parameters.claim == ''}}"
          - name: to-volume
            template: to-volume
            when: "{{=workflow.parameters.claim != ''}}"
    - name: to-configmap
      annotations:
        workflows.argoproj.io/description: Writes the document to a ConfigMap.
      # A pod that Kubernetes ended, evicted or lost with its node, or an outside part that
      # failed for a moment: the step runs again. What a step itself
      # has decided (exit codes 1 to 7), too little memory, and a deadline are final.
      retryStrategy: &retry
        limit: "2"
        backoff: {duration: 5s, factor: 2}
        retryPolicy: Always
        expression: "lastRetry.status == 'Error' || !(lastRetry.message matches '^[^{]*(exit code [1-7][)]: |OOMKilled|deadline)')"
      volumes:
        # Only for a network with spec.clusters: the member clusters' kubeconfig.
        - &clusters
          name: clusters
          secret: {secretName: rollcall-clusters, optional: true}
        # Private authorities, for https addresses.
        - &ca
          name: ca
          configMap: {name: rollcall-ca, optional: true}
      containerSet:
        volumeMounts:
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
        containers:
          - &backup
            name: backup-state
            image: rollcall
            command: [backup-state]
            env:
              - {name: ROLLCALL_NETWORK, value: "{{workflow.parameters.network}}"}
              - {name: ROLLCALL_BACKUP_TO, value: "{{workflow.parameters.to}}"}
              - {name: ROLLCALL_BACKUP_RECIPIENTS, value: "{{workflow.parameters.recipients}}"}
              - {name: ROLLCALL_RUN_KIND, value: Workflow}
              - {name: ROLLCALL_RUN_NAME, value: "{{workflow.name}}"}
              - {name: ROLLCALL_RUN_UID, value: "{{workflow.uid}}"}
              - name: ROLLCALL_CLUSTER
                valueFrom: {configMapKeyRef: {name: rollcall-cluster, key: name, optional: true}}
            # Settings for all of Rollcall's pods, such as a proxy (docs/install.md).
            envFrom:
              - configMapRef: {name: rollcall-settings, optional: true}
              - secretRef: {name: rollcall-settings, optional: true}
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            resources:
              requests: {cpu: 10m, memory: 24Mi}
              limits: {memory: 128Mi}
    - name: to-volume
      annotations:
        workflows.argoproj.io/description: Writes the document to a file on the claim's volume.
      retryStrategy: *retry
      volumes:
        - *clusters
        - *ca
        - name: backup
          persistentVolumeClaim: {claimName: "{{workflow.parameters.claim}}"}
      containerSet:
        volumeMounts:
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
          - {name: backup, mountPath: /backup}
        containers:
          - *backup
