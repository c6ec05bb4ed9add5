apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [release.yaml]
configMapGenerator:
  - name: rollcall-values
    files: [values.yaml]
configurations: [../values-reference.yaml]
