# Differences between the demo and a devnet.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validator
spec:
  # Applying a manifest without this field to a demo that has it would scale the demo to one pod.
  replicas: 4
  # The demo image has one tag for all versions, so a pod with an old template may fail to start.
  updateStrategy: {type: RollingUpdate, rollingUpdate: null}
  template:
    spec:
      terminationGracePeriodSeconds: 30
      containers:
        - name: node
          env:
            # Below the memory limit, so that Go collects garbage before the container is OOM-killed.
            - {name: GOMEMLIMIT, value: 420MiB}
          resources:
            requests: {cpu: 75m, memory: 192Mi}
            limits: {memory: 512Mi}
      volumes:
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
