# The values of Rollcall's chart.
image:
  repository: local.test/rollcall # the image of "make up"
argo:
  enabled: false
resyncJob:
  enabled: true
settings:
  ROLLCALL_READY_TIMEOUT: 90s # the demo chain starts within seconds
