image:
  repository: ghcr.io/rollcall-dev/rollcall
  # Without a tag or a digest, a packaged chart uses the digest of its release, and a checkout the tag "dev".
  tag: ""
  digest: ""
  pullPolicy: ""
# Names of Secrets with registry credentials, as in [{name: registry}].
imagePullSecrets: []

argo:
  # true installs the WorkflowTemplates. With false, operations run as Jobs. auto detects Argo Workflows.
  enabled: auto
  # The instance ID of the Argo controller, if it has one.
  instanceID: ""
  # Resources of Argo's containers init and wait. If empty, each requests 10m and 32Mi, with a limit of 256Mi.
  resources: {}

# Environment variables for all of Rollcall's pods, such as HTTPS_PROXY. Put passwords into the Secret rollcall-settings.
settings: {}
# Resources of each container that runs a step, and of an upgrade's image trial.
resources:
  requests: {cpu: 10m, memory: 24Mi}
  limits: {memory: 128Mi}
# Resources of each container that pulls an image in advance. If empty, requests and limits are 10m and 16Mi.
pullResources: {}
# Labels and annotations for all of Rollcall's pods. Rollcall's own labels take precedence.
# With either, or with pullResources or resyncJob.resources, the chart creates the ConfigMap rollcall-settings.
podLabels: {}
podAnnotations: {}
# Fields that replace those of the default security contexts, which meet Pod Security "restricted".
# The pods that pull images keep their own, and the resync Job has the validator's.
podSecurityContext: {}
securityContext: {}
# Scheduling of Rollcall's pods. The image trial, the pods that pull images and the resync Job follow the validators instead.
nodeSelector: {}
affinity: {}
tolerations: []
priorityClassName: ""

# Detects drift on a schedule, and finishes interrupted operations.
cronjob:
  enabled: true
  schedule: "*/5 * * * *"
# Detects drift within seconds, guards drains, and serves the metrics and the board.
watcher:
  enabled: true
  # A standby replica guards the drain of the leader's Kubernetes node.
  replicas: 2
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}
backup:
  # The workflows backup-state and restore-state. They need Argo; the schedule and the plugin's commands do not.
  enabled: true
  # A cron schedule in UTC, such as "0 3 * * *". Each run writes a new file to the PersistentVolumeClaim.
  schedule: ""
  claim: ""
  # The age public keys for which the scheduled backup encrypts the validators' keys.
  recipients: []
# ConfigMaps with alert rules, a Grafana dashboard and a kube-state-metrics configuration.
monitoring:
  enabled: false
# A PodMonitor for the watcher and a PrometheusRule. Requires watcher. auto detects the Prometheus Operator.
prometheusOperator:
  enabled: auto
  # The labels by which your Prometheus selects both, such as {release: kube-prometheus-stack}.
  labels: {}
# Permission to create StatefulSets, for a network with spec.workload.template.
ownWorkloads:
  enabled: false
# Permission to create Jobs, for a resync of nodes that do not run rollcall-node.
resyncJob:
  enabled: false
  # If empty, the Job requests 100m and 128Mi, with a limit of 1Gi.
  resources: {}
# A ClusterRole to read Nodes and PersistentVolumes. A restart is then refused if its pod could not be scheduled again.
nodeReader:
  enabled: false
# The Roles rollcall-viewer, rollcall-operator and rollcall-job-runner, without bindings.
userRoles:
  enabled: true
# Omits the fixed user and group IDs, which OpenShift assigns itself.
openshift:
  enabled: false

# A cluster-scoped policy with which applying a manifest keeps the replicas that Rollcall set. Enable it in only one release
# of a cluster. Requires Kubernetes 1.36.
keepReplicas:
  enabled: false
