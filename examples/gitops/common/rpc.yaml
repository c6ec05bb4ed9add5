# An RPC node as a plain manifest. It uses the chart's start script and Service.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rpc
spec:
  serviceName: nodes
  replicas: 1
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}
  selector:
    matchLabels: {app.kubernetes.io/instance: chain, app.kubernetes.io/component: rpc}
  template:
    metadata:
      labels: {app.kubernetes.io/instance: chain, app.kubernetes.io/component: rpc}
    spec:
      securityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: node
          image: local.test/my-chain:v1
          command: [busybox, sh, /start/start.sh]
          args: [start, --home, /home/node]
          env:
            - {name: HOME, value: /home/node}
            - {name: POD, value: rpc-0}
            - {name: SENTRIES, valueFrom: {configMapKeyRef: {name: sentries, key: peers}}}
            - {name: PEERS, value: $(SENTRIES)}
          ports: [{name: p2p, containerPort: 26656}, {name: rpc, containerPort: 26657}]
          readinessProbe: {httpGet: {path: /health, port: rpc}, periodSeconds: 2, timeoutSeconds: 5}
          # Lets clients move to another node. Kubernetes 1.30 and later have this action.
          lifecycle: {preStop: {sleep: {seconds: 12}}}
          resources: {requests: {cpu: 10m}}
          volumeMounts:
            - {name: data, mountPath: /home/node}
            - {name: start, mountPath: /start}
            - {name: genesis, mountPath: /genesis}
            - {name: keys, mountPath: /keys/rpc-0}
      volumes:
        - {name: start, configMap: {name: start}}
        - {name: genesis, configMap: {name: genesis}}
        - {name: keys, secret: {secretName: rpc-0-keys}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
