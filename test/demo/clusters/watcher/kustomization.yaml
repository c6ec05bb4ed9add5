# Rollcall in a member that also finishes interrupted work.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../runs
components:
  - ../../../../manifests/components/cronjob
  - ../../../../manifests/components/watcher
images:
  - {name: rollcall, newName: local.test/rollcall, newTag: dev}
