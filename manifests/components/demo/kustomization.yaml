# A proof-of-stake network of 4 validators for trying Rollcall. `kubectl rollcall new devnet` generates the
# same nodes for any chain.
#
# The component demo-genesis generates the keys and the genesis.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - settings.yaml
  - services.yaml
  - statefulset.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml
patches:
  - path: small.yaml
  # This field is immutable, so a running demo must keep its value.
  - target: {kind: StatefulSet, name: validator}
    patch: |
      - {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 1Gi}
