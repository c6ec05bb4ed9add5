# The values of the chain's chart.
image:
  repository: local.test/my-chain
  tag: v1
pruning: default
# To scale, change spec.validators in network/network.yaml.
initialValidators: 4
