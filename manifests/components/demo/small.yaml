# What the demo has otherwise than a devnet.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validator
spec:
  # Applied over a demo that has the field, a manifest without it would leave one pod.
  replicas: 4
  # Its image has one tag for all versions, so a pod with an old template can't come back.
  updateStrategy: {type: RollingUpdate, rollingUpdate: null}
  template:
    spec:
      terminationGracePeriodSeconds: 30
      containers:
        - name: node
          env:
            # Below the memory limit, so that the collector works before the kernel does.
            - {name: GOMEMLIMIT, value: 420MiB}
          resources:
            requests: {cpu: 75m, memory: 192Mi}
            limits: {memory: 512Mi}
      volumes:
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
