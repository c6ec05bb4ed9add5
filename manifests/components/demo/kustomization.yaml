# A proof-of-stake network of 4 validators to try Rollcall on. Its nodes are those that
# `kubectl rollcall new devnet` writes for any chain.
#
# The keys and the genesis are not here: the component demo-genesis makes them.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - settings.yaml
  - services.yaml
  - statefulset.yaml
  - poddisruptionbudget.yaml
patches:
  - path: small.yaml
  # It can't be changed where the demo runs already.
  - target: {kind: StatefulSet, name: validator}
    patch: |
      - {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 1Gi}
