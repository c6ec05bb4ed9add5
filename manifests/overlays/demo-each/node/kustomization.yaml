# The workload of validator-0, derived from the demo's shared StatefulSet: one pod with its own Secret.
# test/demo/demo.sh generates the other workloads by replacing the name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
components:
  - ../../../components/demo
images:
  - name: rollcall-demo-chain
    newName: local.test/rollcall-demo-chain
    newTag: dev
patches:
  - target: {kind: StatefulSet, name: validator}
    patch: |
      - {op: replace, path: /metadata/name, value: validator-0-node}
      - {op: replace, path: /spec/replicas, value: 1}
      - {op: add, path: /spec/selector/matchLabels/rollcall.dev~1validator, value: validator-0}
      - {op: add, path: /spec/template/metadata/labels/rollcall.dev~1validator, value: validator-0}
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: validator}
      spec:
        template:
          spec:
            containers:
              - name: node
                env:
                  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: "metadata.labels['rollcall.dev/validator']"}}}
                volumeMounts:
                  - {mountPath: /secrets, name: secrets, subPathExpr: null}
            volumes:
              - name: secrets
                projected: null
                secret:
                  secretName: validator-0-keys
                  optional: true
                  defaultMode: 0400
                  items:
                    - {key: priv_validator_key.json, path: priv_validator_key.json}
                    - {key: pub_validator_key.json, path: pub_validator_key.json}
                    - {key: priv_validator_state.json, path: priv_validator_state.json}
                    - {key: node_key.json, path: node_key.json}
