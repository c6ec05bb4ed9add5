# The demo: Rollcall, a chain of 4 validators and its ValidatorNetwork, in a namespace that enforces the
# "restricted" Pod Security Standard. `make demo` applies it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
resources:
  - namespace.yaml
  - network.yaml
  - role.yaml
  - ../../base
components:
  - ../../components/backup
  - ../../components/cronjob
  - ../../components/demo
  - ../../components/demo-genesis
  - ../../components/watcher
images:
  - name: rollcall
    newName: local.test/rollcall
    newTag: dev
  - name: rollcall-demo-chain
    newName: local.test/rollcall-demo-chain
    newTag: dev
