apiVersion: apps/v1
kind: Deployment
metadata:
  name: workflow-controller
spec:
  # One controller without leader election is what Argo's documentation
  # recommends for a single replica (docs/high-availability.md). It asks for
  # Recreate along with it, so that two controllers never run side by side.
  replicas: 1
  strategy:
    type: Recreate
  template:
    spec:
      # "restricted" wants a seccomp profile; the release sets everything else.
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      # On an embedded cluster with worker nodes, the controller runs beside the
      # control plane, so that it survives the loss of any worker.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: rollcall.internal/worker, operator: DoesNotExist}
      tolerations:
      - {key: node-role.kubernetes.io/control-plane, effect: NoSchedule}
      containers:
      - name: workflow-controller
        env:
        - name: LEADER_ELECTION_DISABLE
          value: "true"
        # The published manifest has no readiness probe: without one a roll-out
        # counts as finished before the controller is up.
        readinessProbe:
          httpGet:
            port: 6060
            path: /healthz
          periodSeconds: 1
          timeoutSeconds: 5
        # Small enough for a test machine; no limit, so that a slow machine does
        # not throttle the controller further.
        resources:
          requests:
            cpu: 20m
            memory: 64Mi
