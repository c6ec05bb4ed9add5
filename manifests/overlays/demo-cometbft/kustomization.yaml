# The demo on a chain that is CometBFT alone: the same nodes run CometBFT's own
# application, the kvstore (`make demo CHAIN=cometbft`, which makes a genesis for
# it). Validators have a voting power, but no accounts and no funds.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
resources:
  - ../demo
patches:
  # The Job makes a genesis for the adapter cosmos only.
  - target: {kind: Job}
    patch: |
      {$patch: delete, apiVersion: batch/v1, kind: Job, metadata: {name: genesis}}
  - target:
      kind: ValidatorNetwork
    patch: |
      - {op: replace, path: /spec/chain/adapter, value: cometbft}
      - {op: remove, path: /spec/chain/options}
      - {op: replace, path: /spec/stake/amount, value: 100power}
