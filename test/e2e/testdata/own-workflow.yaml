# A user's workflow with a parameter of its own. It calls Rollcall's template in steps, with a hook, and has no pod settings.
apiVersion: argoproj.io/v1alpha1
kind: Workflow
metadata:
  generateName: own-
spec:
  entrypoint: main
  arguments:
    parameters:
      - {name: ticket, value: none}
  templates:
    - name: main
      steps:
        - - name: scale
            templateRef: {name: scale-up, template: scale-up}
            arguments:
              parameters:
                - {name: validators, value: "5"}
                - {name: reason, value: "{{workflow.parameters.ticket}}"}
            hooks:
              exit:
                templateRef: {name: scale, template: scale}
                arguments:
                  parameters:
                    - {name: validators, value: "5"}
                    - {name: dryRun, value: "true"}
