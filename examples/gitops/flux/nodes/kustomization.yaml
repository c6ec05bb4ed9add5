apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [release.yaml, rpc.yaml]
configMapGenerator:
  - name: chain-values
    files: [values.yaml, node-ids.yaml]
configurations: [../values-reference.yaml]
