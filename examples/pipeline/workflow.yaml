# Previews a change of the validator count, waits for an approval, makes the change, tests it and reports; see README.md.
apiVersion: argoproj.io/v1alpha1
kind: Workflow
metadata:
  generateName: pipeline-
spec:
  entrypoint: main
  onExit: notify
  arguments:
    parameters:
      - {name: validators, value: ""}
      - {name: ticket, value: none}
      - {name: rpc, value: "http://validator-rpc:26657"}
      - {name: image, value: "busybox:1.37"}
  # These settings are for the pipeline's own pods. Rollcall's templates bring theirs.
  serviceAccountName: rollcall-try
  securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  templates:
    - name: main
      dag:
        tasks:
          - name: preview
            templateRef: {name: scale, template: scale}
            arguments:
              parameters:
                - {name: validators, value: "{{workflow.parameters.validators}}"}
                - {name: dryRun, value: "true"}
          - name: approval
            depends: preview
            template: approval
          - name: scale
            depends: approval
            templateRef: {name: scale, template: scale}
            arguments:
              parameters:
                - {name: validators, value: "{{workflow.parameters.validators}}"}
                - {name: reason, value: "ticket {{workflow.parameters.ticket}}"}
          - name: smoke-test
            depends: scale
            template: shell
            arguments:
              parameters:
                - {name: data, value: "{{=jsonpath(tasks.scale.outputs.parameters.report, '$.bonded')}}"}
                - {name: script, value: 'busybox wget -qO- "$RPC/validators" | busybox grep -o "\"total\":\"$DATA\""'}

    - name: approval
      suspend: {}

    # Replace the script with a call of your webhook.
    - name: notify
      steps:
        - - name: notify
            template: shell
            arguments:
              parameters:
                - {name: data, value: "{{workflow.name}}: {{workflow.status}}"}
                - {name: script, value: 'echo "notification: $DATA"'}

    # The data is a variable, so that the shell does not interpret it.
    - name: shell
      inputs:
        parameters: [{name: script}, {name: data}]
      container:
        image: "{{workflow.parameters.image}}"
        command: [busybox, sh, -ec, "{{inputs.parameters.script}}"]
        env:
          - {name: DATA, value: "{{inputs.parameters.data}}"}
          - {name: RPC, value: "{{workflow.parameters.rpc}}"}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      # Argo's own containers must pass Pod Security "restricted" too, and need the token to report a result.
      podSpecPatch: |
        automountServiceAccountToken: true
        initContainers: [{name: init, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
        containers: [{name: wait, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
