# A user's workflow that calls Rollcall's template. It has the template's parameters, and one of its own.
apiVersion: argoproj.io/v1alpha1
kind: Workflow
metadata:
  generateName: own-
spec:
  entrypoint: main
  serviceAccountName: rollcall
  securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  podSpecPatch: "automountServiceAccountToken: true"
  arguments:
    parameters:
      - {name: ticket, value: none}
      - {name: validators, value: "5"}
      - {name: signedTx, value: ""}
      - {name: network, value: ""}
      - {name: lockWait, value: 1m}
      - {name: readyTimeout, value: 10m}
      - {name: troubleAfter, value: 45s}
      - {name: dryRun, value: "false"}
      - {name: user, value: e2e}
      - {name: reason, value: ""}
  templates:
    - name: main
      steps:
        - - name: scale
            templateRef: {name: scale-up, template: scale-up}
