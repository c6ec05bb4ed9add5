# The cluster-wide objects that accompany the CRDs. ../crds includes them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - crd-guard.yaml
  - guard.yaml
  - rbac.yaml
