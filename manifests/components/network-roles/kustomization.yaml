# This component changes nothing, because the base has no permissions to remove. It stays for the kustomizations that list it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: []
