# OpenShift assigns each namespace a range of user IDs and rejects pods that specify an ID outside it. This
# component removes the IDs from Rollcall's pods. List it last, because it patches the other components.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: CronJob, labelSelector: app.kubernetes.io/part-of=rollcall}
    patch: &job |
      apiVersion: batch/v1
      kind: CronJob
      metadata: {name: all}
      spec: {jobTemplate: {spec: {template: {spec: {securityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}}}}}}
  - target: {kind: CronJob, name: reconcile}
    patch: *job
  - target: {kind: Deployment, name: rollcall-watch}
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: all}
      spec: {template: {spec: {securityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}}}}
  - target: {group: argoproj.io, kind: WorkflowTemplate, labelSelector: app.kubernetes.io/name=rollcall}
    patch: |
      - {op: remove, path: /spec/templates/0/securityContext/runAsUser}
      - {op: remove, path: /spec/templates/0/securityContext/runAsGroup}
      - {op: remove, path: /spec/templates/0/securityContext/fsGroup}
  - target: {group: argoproj.io, kind: WorkflowTemplate, name: upgrade|backup-state|restore-state}
    patch: |
      - {op: remove, path: /spec/templates/1/securityContext/runAsUser}
      - {op: remove, path: /spec/templates/1/securityContext/runAsGroup}
      - {op: remove, path: /spec/templates/1/securityContext/fsGroup}
  - target: {group: argoproj.io, kind: WorkflowTemplate, name: upgrade}
    patch: |
      - {op: remove, path: /spec/templates/2/securityContext/runAsUser}
      - {op: remove, path: /spec/templates/2/securityContext/runAsGroup}
      - {op: remove, path: /spec/templates/2/securityContext/fsGroup}
