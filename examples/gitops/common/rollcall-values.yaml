# The values of Rollcall's chart.
image:
  repository: local.test/rollcall # the image of "make up"
argo:
  enabled: false
# Keeps Flux and Argo CD from reverting a change that a run depends on.
gitopsGuard:
  enabled: true
resyncJob:
  enabled: true
settings:
  ROLLCALL_READY_TIMEOUT: 90s # the demo chain starts within seconds
