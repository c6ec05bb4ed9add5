image: local.test/rollcall-demo-chain:dev
# A ConfigMap with genesis.json and config.toml.
chain: chain
component: validator
rpcHost: 0.0.0.0
podAnnotations: {}
replicas: 4
# The Secrets signing-0, signing-1 and so on each have node_key.json and priv_validator_key.json.
secrets: 6
