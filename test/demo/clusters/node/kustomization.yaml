# The node of validator-0 in a member. clusters.sh replaces the name, the namespace and the address.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../../manifests/overlays/demo-each/node
  - peer.yaml
patches:
  - target: {kind: StatefulSet}
    patch: |
      - {op: replace, path: /spec/updateStrategy, value: {type: OnDelete}}
  # A budget counts only the pods of its own cluster.
  - patch: |
      $patch: delete
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: validator, namespace: rollcall-demo}
