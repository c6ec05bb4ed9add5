[[/* The specification of every pod that runs Rollcall's steps. Jobs and the watcher include "pod".
Argo assembles its pods from several fields, so workflows include the parts. */]]

[[define "pod"]]
serviceAccountName: [[.ServiceAccount]]
automountServiceAccountToken: true
enableServiceLinks: false
terminationGracePeriodSeconds: 30
securityContext:
[[include "podSecurity" .Writes 2]]
containers:
  - name: [[.Container]]
    image: [[.Image]]
    command: [[printf "[%s]" .Command]]
    env:
[[- range .Env]]
      - {name: [[.Name]], value: [[.Value]]}
[[- end]]
[[- with .Kind]]
[[include "identity" . 6]]
[[- end]]
[[include "location" . 6]]
    envFrom:
[[include "settings" . 6]]
    volumeMounts:
[[include "mounts" . 6]]
    securityContext:
[[include "containerSecurity" . 6]]
    resources:
[[include "resources" .Serves 6]]
[[- if .Serves]]
    ports:
      - {name: metrics, containerPort: 8080}
    livenessProbe:
      httpGet: {path: /healthz, port: metrics}
    startupProbe:
      httpGet: {path: /healthz, port: metrics}
      periodSeconds: 1
      failureThreshold: 30
    readinessProbe:
      httpGet: {path: /readyz, port: metrics}
      periodSeconds: 2
[[- end]]
volumes:
[[include "volumes" . 2]]
[[end]]

[[/* The name selects all of Rollcall's pods. A devnet's validators share part-of. */]]
[[define "podLabels"]]
app.kubernetes.io/name: rollcall
app.kubernetes.io/part-of: rollcall
[[end]]

[[define "noMesh"]]
# The steps connect directly to the API server and the nodes. A mesh sidecar would outlive them.
sidecar.istio.io/inject: "false"
linkerd.io/inject: disabled
[[end]]

[[/* The argument is true for a pod that writes to volumes. */]]
[[define "podSecurity"]]
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
[[- if .]]
fsGroup: 65532
[[- end]]
seccompProfile: {type: RuntimeDefault}
[[end]]

[[/* The argument is the kind of the object that holds the lock. */]]
[[define "identity"]]
- {name: ROLLCALL_RUN_KIND, value: [[.]]}
[[- if eq . "Workflow"]]
- {name: ROLLCALL_RUN_NAME, value: "{{workflow.name}}"}
- {name: ROLLCALL_RUN_UID, value: "{{workflow.uid}}"}
- {name: ROLLCALL_RUN_NODE, value: "{{node.name}}"}
- {name: ROLLCALL_RUN_LABELS, value: "{{workflow.labels.json}}"}
[[- else if eq . "Job"]]
- name: ROLLCALL_RUN_NAME
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}
- name: ROLLCALL_RUN_UID
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}}
[[- else if eq . "Pod"]]
- name: ROLLCALL_RUN_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: ROLLCALL_RUN_UID
  valueFrom: {fieldRef: {fieldPath: metadata.uid}}
[[- end]]
[[end]]

[[define "location"]]
- name: ROLLCALL_POD
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: ROLLCALL_HOST
  valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
- name: ROLLCALL_CLUSTER
  valueFrom: {configMapKeyRef: {name: rollcall-cluster, key: name, optional: true}}
[[end]]

[[define "settings"]]
# Settings for all of Rollcall's pods, such as an HTTP proxy.
- configMapRef: {name: rollcall-settings, optional: true}
- secretRef: {name: rollcall-settings, optional: true}
[[end]]

[[define "containerSecurity"]]
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
[[end]]

[[/* The argument is true for the watcher, which keeps caches. */]]
[[define "resources"]]
requests: {cpu: 10m, memory: [[if .]]32Mi[[else]]24Mi[[end]]}
limits: {memory: 128Mi}
[[end]]

[[define "mounts"]]
- {name: clusters, mountPath: /etc/rollcall/clusters, readOnly: true}
- {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
[[end]]

[[define "volumes"]]
# The kubeconfig of the member clusters, for a network with spec.clusters.
- name: clusters
  secret: {secretName: rollcall-clusters, optional: true}
# Private certificate authorities, for HTTPS endpoints.
- name: ca
  configMap: {name: rollcall-ca, optional: true}
[[end]]

[[define "ignoreDisruption"]]
# A pod that is evicted or lost with its node is always replaced.
- action: Ignore
  onPodConditions:
    - {type: DisruptionTarget, status: "True"}
[[end]]

[[/* The argument is the name of the CronJob. */]]
[[define "suspendedCronJob"]]
apiVersion: batch/v1
kind: CronJob
metadata:
  name: [[.]]
  annotations:
    rollcall.dev/description: A template for kubectl create job --from. It is never scheduled.
    rollcall.dev/crd-revision: "8"
spec:
  schedule: "0 0 1 1 *"
  suspend: true
  successfulJobsHistoryLimit: 20
  failedJobsHistoryLimit: 20
  concurrencyPolicy: Forbid
[[end]]
