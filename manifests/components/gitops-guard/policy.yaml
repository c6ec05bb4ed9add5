# Denies the changes by which Flux or Argo CD would stop a validator, or give a pod the wrong revision. The tool reports the message,
# and retries. Rollcall sets and removes the annotations. Other clients, such as kubectl, are not affected.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: gitops-guard.rollcall.dev
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
  matchConditions:
    - name: managed
      expression: "has(oldObject.metadata.annotations) && 'rollcall.dev/token' in oldObject.metadata.annotations"
    - name: gitops-tool
      expression: >-
        has(request.options.fieldManager)
        && request.options.fieldManager in ['kustomize-controller', 'helm-controller', 'argocd-controller']
    # The tools detect drift with a dry run, which includes the fields that they ignore.
    - name: no-dry-run
      expression: "!(has(request.dryRun) && request.dryRun)"
  variables:
    - name: marks
      expression: oldObject.metadata.annotations
    - name: override
      expression: "'rollcall.dev/on-delete' in variables.marks ? variables.marks['rollcall.dev/on-delete'] : ''"
    - name: outdated
      expression: "('rollcall.dev/outdated-images' in variables.marks ? variables.marks['rollcall.dev/outdated-images'] : '').split(',')"
    # The annotations outlive the ValidatorNetwork, and no run removes them afterwards.
    - name: ifDeleted
      expression: >-
        '; if the ValidatorNetwork was deleted, run: kubectl -n ' + request.namespace + ' annotate statefulset ' + request.name
        + ' rollcall.dev/scaled-by- rollcall.dev/hold- rollcall.dev/on-delete- rollcall.dev/outdated-images-'
  # Flux may recreate an object after the reason Invalid, so each reason is Forbidden.
  validations:
    - expression: "!('rollcall.dev/hold' in variables.marks || variables.override == 'restart') || object.spec == oldObject.spec"
      reason: Forbidden
      messageExpression: "'Rollcall is replacing a pod of this StatefulSet; the change is accepted afterwards' + variables.ifDeleted"
    - expression: "!('rollcall.dev/scaled-by' in variables.marks) || object.spec.replicas >= oldObject.spec.replicas"
      reason: Forbidden
      messageExpression: >-
        'lowering the replicas from ' + string(oldObject.spec.replicas) + ' to ' + string(object.spec.replicas)
        + ' would stop validators that are in consensus; commit ' + string(oldObject.spec.replicas)
        + ' replicas, or lower spec.validators of ValidatorNetwork ' + variables.marks['rollcall.dev/scaled-by'] + variables.ifDeleted
    # A tool copies an ignored field into its apply, and that copy may predate Rollcall's last change.
    - expression: object.spec.updateStrategy.type == oldObject.spec.updateStrategy.type
      reason: Forbidden
      message: Rollcall manages spec.updateStrategy.type; make the tool ignore the field, or change it with kubectl first
    - expression: >-
        object.spec.template.spec.containers.all(c,
        !(c.image in variables.outdated) || oldObject.spec.template.spec.containers.exists(old, old.image == c.image))
      reason: Forbidden
      message: a lost pod would get an image that predates the last upgrade of the chain; commit the image of that upgrade
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: gitops-guard.rollcall.dev
spec:
  policyName: gitops-guard.rollcall.dev
  validationActions: [Deny]
