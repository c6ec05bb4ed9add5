[[/* The outputs of an exit handler. Argo's controller evaluates them, so they need no pod. */]]
[[define "result"]]
# argo get prints this parameter. Argo sets the workflow's own message, and the message of a
# failed pod is the step's JSON report.
outputs:
  parameters:
    - name: result
      globalName: result
      valueFrom:
        # An error in the expression must not fail the workflow.
        default: see the messages of the steps
        # Selects a step's final report, or else the last attempt of a pod. Base64 keeps Argo from
        # evaluating the text of a message.
        expression: |
          let decoded = fromJSON(fromBase64('{{=toBase64(workflow.failures)}}'));
          let nodes = (type(decoded) == 'string' ? fromJSON(decoded) : decoded) ?? [];
          let failed = sortBy(filter(nodes, .templateName != 'release-lock'), string(.finishedAt));
          let cause = findLast(failed, .message matches '^[^{]*exit code [1-8][)]: [{]') ?? findLast(failed, .displayName matches '[(][0-9]+[)]$');
          '{{=workflow.status}}' == 'Succeeded' ? 'succeeded' :
          !(cause.message matches '^[^{]*[)]: [{]"exitCode":[1-9]') ? cause.message :
          (let report = fromJSON(cause.message[indexOf(cause.message, '{'):]);
          report.message endsWith ' ...' && report.next != nil ? report.message + '; ' + report.next : report.message)
[[end]]

[[/* The exit handler of a workflow that has nothing to clean up. */]]
[[define "resultOnly"]]
- name: end
  annotations:
    workflows.argoproj.io/description: Reports the result.
  steps:
    # A template must have a step.
    - - {name: no-cleanup, template: end, when: "false"}
[[include "result" . 2]]
[[end]]
