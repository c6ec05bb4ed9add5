# The demo with the exec adapter, which calls the chain's command-line tool. `make demo CHAIN=exec` adds the
# tool to the image that runs the steps. Each process of the tool uses 90 MiB, and up to four run
# concurrently.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rollcall-demo
resources:
  - ../demo
images:
  - name: local.test/rollcall
    newName: local.test/rollcall-exec
    newTag: dev
patches:
  # The Job generates a genesis only for the cosmos adapter.
  - target: {kind: Job}
    patch: |
      {$patch: delete, apiVersion: batch/v1, kind: Job, metadata: {name: genesis}}
  - path: network.yaml
  - target: {kind: WorkflowTemplate, name: scale|scale-up|scale-down|repair}
    patch: |
      - {op: replace, path: /spec/templates/0/sidecars/0/resources/limits/memory, value: 512Mi}
  - target: {kind: WorkflowTemplate, name: scale-up|scale-down}
    patch: |
      - {op: replace, path: /spec/templates/0/sidecars/1/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/2/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/3/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/4/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/5/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/6/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/7/resources/limits/memory, value: 512Mi}
      - {op: replace, path: /spec/templates/0/sidecars/8/resources/limits/memory, value: 512Mi}
  - target: {kind: CronJob}
    patch: |
      - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/resources/limits/memory, value: 512Mi}
  - target: {kind: Deployment, name: rollcall-watch}
    patch: |
      - {op: replace, path: /spec/template/spec/containers/0/resources/limits/memory, value: 512Mi}
