# An image with demo-chain and busybox.
image: ""
replicas: 4
# If true, the start script sets the home and reads the settings from files. Otherwise the pod's
# spec has them as arguments and variables.
hidden: false
home: /root/.demo
claimPath: /root/.demo
# If true, the home is an emptyDir.
scratchHome: false
accessMode: ReadWriteOnce
whenScaled: Retain
# If true, the pods meet the restricted Pod Security Standard.
restricted: false
# If true, the key Secrets are needed only for the first start.
keysOnVolume: false
# Stored in a ConfigMap with a fixed name.
settings: {GAS: 0stake, PRUNING: default}
# Stored in a ConfigMap whose name has a hash of its content, so Helm deletes it after a change.
tuning: {GAS_LIMIT: "100000000"}
# Variables of the container. With LIFETIME, the start script stops the node after that many seconds.
env: {}
livenessProbe: {}
minReadySeconds: 0
