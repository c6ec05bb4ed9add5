# The demo with one workload per validator: WORKLOADS=each make demo. The first four workloads are generated
# from node/. Rollcall creates further workloads by copying the first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
resources:
  - network.yaml
  - role.yaml
  - ../../base
components:
  - ../../components/backup
  - ../../components/cronjob
  - ../../components/demo-genesis
  - ../../components/own-workloads
  - ../../components/watcher
images:
  - name: rollcall
    newName: local.test/rollcall
    newTag: dev
  - name: rollcall-demo-chain
    newName: local.test/rollcall-demo-chain
    newTag: dev
patches:
  - target: {kind: Role, name: genesis}
    patch: |
      - {op: test, path: /rules/1/resources/0, value: statefulsets}
      - {op: replace, path: /rules/1/resourceNames, value: [validator-0-node, validator-1-node, validator-2-node, validator-3-node]}
