# The demo on plain CometBFT: the same nodes run CometBFT's kvstore application. `make demo CHAIN=cometbft`
# generates its genesis. Validators have voting power, but no accounts or funds.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
resources:
  - ../demo
patches:
  # The Job generates a genesis only for the cosmos adapter.
  - target: {kind: Job}
    patch: |
      {$patch: delete, apiVersion: batch/v1, kind: Job, metadata: {name: genesis}}
  - target:
      kind: ValidatorNetwork
    patch: |
      - {op: replace, path: /spec/chain/adapter, value: cometbft}
      - {op: remove, path: /spec/chain/options}
      - {op: replace, path: /spec/stake/amount, value: 100power}
