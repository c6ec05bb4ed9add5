# Bring the network's state back
#   argo submit --from workflowtemplate/restore-state -p dryRun=true    shows the difference
#   argo submit --from workflowtemplate/restore-state
apiVersion: argoproj.io/v1alpha1
kind: WorkflowTemplate
metadata:
  name: restore-state
  labels: {app.kubernetes.io/name: rollcall}
  annotations:
    workflows.argoproj.io/title: "Bring the network's state back"
    workflows.argoproj.io/description: |
      Restores what backup-state wrote, into an empty namespace or over what is there. It prints the
      difference first, never overwrites a running operation nor a key, and can be repeated.
spec:
  entrypoint: restore-state
  serviceAccountName: rollcall-restore
  # lockWait has its own limit. This ends only a run whose pod never starts.
  activeDeadlineSeconds: 86400
  # No logs in Argo's artifact store: where its controller archives all logs, the run's
  # pod would need the store's Secret, and the run the store.
  artifactRepositoryRef: {configMap: rollcall-artifacts, key: none}
  ttlStrategy:
    secondsAfterCompletion: 86400
  workflowMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: restore-state
  podMetadata:
    labels:
      app.kubernetes.io/part-of: rollcall
      rollcall.dev/operation: restore-state
    # The steps speak to the API server and to the nodes; a mesh's proxy would outlive them.
    annotations:
      sidecar.istio.io/inject: "false"
      linkerd.io/inject: disabled
  arguments:
    parameters:
      - name: from
        value: configmap/rollcall-backup
        description: configmap/NAME, or a file's path below /backup, where the claim is mounted.
      - name: claim
        value: ""
        description: PersistentVolumeClaim that is mounted at /backup; empty for a ConfigMap.
      - name: keys
        value: "false"
        enum: ["false", "true"]
        description: "true: restore missing keys too, with the entry key.txt of Secret rollcall-restore-identity (an age key file)."
      - name: dryRun
        value: "false"
        enum: ["false", "true"]
        description: "true: show the difference and stop."
      - name: lockWait
        value: "0s"
        description: How long to wait while another run works on the network; 0s refuses at once with exit code 3.
      - name: user
        value: ""
        description: Who you are, for those who must wait.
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
    - name: restore-state
      annotations:
        workflows.argoproj.io/description: From a ConfigMap, or from the claim's volume.
      steps:
        - - name: from-configmap
            template: from-configmap
            when: "{{=workflow.parameters.claim == ''}}"
          - name: from-volume
            template: from-volume
            when: "{{=workflow.parameters.claim != ''}}"
    - name: from-configmap
      annotations:
        workflows.argoproj.io/description: Restores the document in a ConfigMap.
      # A pod that Kubernetes ended, evicted or lost with its node, or an outside part that
      # failed for a moment: the step runs again. What a step itself
      # has decided (exit codes 1 to 7), too little memory, and a deadline are final.
      retryStrategy: &retry
        limit: "2"
        backoff: {duration: 5s, factor: 2}
        retryPolicy: Always
        expression: "lastRetry.status == 'Error' || !(lastRetry.message matches '^[^{]*(exit code [1-7][)]: |OOMKilled|deadline)')"
      volumes:
        - &identity
          name: identity
          secret: {secretName: rollcall-restore-identity, optional: true}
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
          - {name: identity, mountPath: /identity, readOnly: true}
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
        containers:
          - &restore
            name: restore-state
            image: rollcall
            command: [restore-state]
            env:
              - {name: ROLLCALL_BACKUP_FROM, value: "{{workflow.parameters.from}}"}
              - name: ROLLCALL_IDENTITY_FILE
                value: "{{=workflow.parameters.keys == 'true' ? '/identity/key.txt' : ''}}"
              - {name: ROLLCALL_DRY_RUN, value: "{{workflow.parameters.dryRun}}"}
              - {name: ROLLCALL_LOCK_WAIT, value: "{{workflow.parameters.lockWait}}"}
              - {name: ROLLCALL_USER, value: "{{workflow.parameters.user}}"}
              - {name: ROLLCALL_RUN_KIND, value: Workflow}
              - {name: ROLLCALL_RUN_NAME, value: "{{workflow.name}}"}
              - {name: ROLLCALL_RUN_UID, value: "{{workflow.uid}}"}
              - name: ROLLCALL_POD
                valueFrom: {fieldRef: {fieldPath: metadata.name}}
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
    - name: from-volume
      annotations:
        workflows.argoproj.io/description: Restores the document on the claim's volume.
      retryStrategy: *retry
      volumes:
        - *identity
        - *clusters
        - *ca
        - name: backup
          persistentVolumeClaim: {claimName: "{{workflow.parameters.claim}}", readOnly: true}
      containerSet:
        volumeMounts:
          - {name: identity, mountPath: /identity, readOnly: true}
          - {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
          - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
          - {name: backup, mountPath: /backup, readOnly: true}
        containers:
          - *restore
