image: local.test/rollcall-demo-chain:dev
# A ConfigMap with genesis.json and config.toml.
chain: chain
component: validator
rpcHost: 0.0.0.0
podAnnotations: {}
# A Secret with node_key.json and the entry below. Without one, the node keeps the keys that it generates on its volume.
keys: ""
entry: priv_validator_key.json
