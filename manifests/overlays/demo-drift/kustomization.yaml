# Adds monitoring to the demo, and drift repair if RECONCILE=false has omitted it. The ValidatorNetwork is
# unchanged, so only the additions are applied:
#   kubectl apply --server-side -k manifests/overlays/demo-drift
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
components:
  - ../../components/cronjob
  - ../../components/watcher
  - ../../components/monitoring
images:
  - name: rollcall
    newName: local.test/rollcall
    newTag: dev
