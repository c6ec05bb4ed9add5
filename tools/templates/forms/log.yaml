[[/* The readable log and the proof of a workflow's pod: see internal/step/spool. */]]

[[define "spoolVolume"]]
# Passes the steps' logs to the container main.
- name: spool
  emptyDir: {medium: Memory, sizeLimit: 1Mi}
[[end]]

[[define "spoolMount"]]
- {name: spool, mountPath: /spool}
[[end]]

[[define "spoolVariable"]]
- {name: ROLLCALL_SPOOL, value: /spool}
[[end]]

[[/* The argument lists the pod's steps. The kubelet starts containers in order, so as the last one it delays no step. */]]
[[define "logContainer"]]
# Prints the steps' logs as text. Argo reads logs and outputs from the container of this name.
- name: main
  image: rollcall
  command: [rollcall, print-log]
  args: [[printf "[%s]" .]]
  env:
[[include "spoolVariable" . 4]]
  envFrom: *settings
  securityContext: *restricted
  resources: *resources
[[end]]

[[define "proof"]]
# argo get prints these parameters.
outputs:
  parameters:
    # The exit handler sets the value. This entry keeps result first in the list, for scripts that read it by index.
    - {name: result, globalName: result, value: ""}
    - name: proof
      globalName: proof
      valueFrom: {path: /spool/proof, default: none}
[[end]]
