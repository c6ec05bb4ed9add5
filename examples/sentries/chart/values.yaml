# The image has demo-chain and busybox. prepare.sh builds the tags v1 and v2.
image:
  repository: local.test/my-chain
  tag: v1
# The Cosmos SDK's pruning strategy.
pruning: default
# With a number, an upgrade of the release keeps the validators' current replicas. With 0, each node ID gets a pod.
initialValidators: 0
updateStrategy: {}
storage: 1Gi
resources:
  requests: {cpu: 10m}
# The node ID of each pod, by StatefulSet. Each pod needs the Secret POD-keys, and the ConfigMap genesis.
nodeIDs:
  validator: []
  sentry: []
