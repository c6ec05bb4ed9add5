apiVersion: apps/v1
kind: Deployment
metadata:
  name: rollcall-watch
  labels: {app.kubernetes.io/name: rollcall}
spec:
  replicas: 1 # more are safe: one of them leads
  selector:
    matchLabels:
      rollcall.dev/component: watch
  template:
    metadata:
      labels:
        app.kubernetes.io/part-of: rollcall
        rollcall.dev/component: watch
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        # Like the runs: it speaks to the API server and to the nodes, directly.
        sidecar.istio.io/inject: "false"
        linkerd.io/inject: disabled
    spec:
      serviceAccountName: rollcall-watch
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: watch
          image: rollcall
          command: [watch]
          env:
            - {name: ROLLCALL_LEASE, value: rollcall-watch}
            - {name: ROLLCALL_USER, value: watch}
            - {name: ROLLCALL_RUN_KIND, value: Pod}
            - name: ROLLCALL_RUN_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ROLLCALL_RUN_UID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            - name: ROLLCALL_POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ROLLCALL_HOST
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: ROLLCALL_CLUSTER
              valueFrom: {configMapKeyRef: {name: rollcall-cluster, key: name, optional: true}}
            - name: ROLLCALL_GUARD
              valueFrom: {configMapKeyRef: {name: rollcall-guard, key: budgets, optional: true}}
          ports:
            - {name: metrics, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 1
            failureThreshold: 30
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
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
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
      # Only for a network with spec.clusters: the member clusters' kubeconfig.
      volumes:
        - name: clusters
          secret: {secretName: rollcall-clusters, optional: true}
        # Private authorities, for https addresses.
        - name: ca
          configMap: {name: rollcall-ca, optional: true}
