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
        operations: [UPDATE, DELETE]
        resources: [statefulsets]
  matchConditions:
    - name: managed
      expression: "has(oldObject.metadata.annotations) && 'rollcall.dev/token' in oldObject.metadata.annotations"
    # Argo CD sends no field manager with Replace=true, and no deletion has one. Force=true deletes in the background,
    # whereas pruning and the deletion of an Application use the foreground by default.
    - name: gitops-tool
      expression: >-
        request.operation == 'DELETE'
        ? request.userInfo.username.matches('argocd-(application-controller|manager)$')
        && has(request.options.propagationPolicy) && request.options.propagationPolicy == 'Background'
        : has(request.options.fieldManager)
        ? request.options.fieldManager in ['kustomize-controller', 'helm-controller', 'argocd-controller']
        : request.userInfo.username.matches('argocd-(application-controller|manager)$')
        || has(object.metadata.annotations) && 'argocd.argoproj.io/tracking-id' in object.metadata.annotations
        && !('rollcall.dev/token' in object.metadata.annotations)
    # The tools detect drift with a dry run, which includes the fields that they ignore.
    - name: no-dry-run
      expression: "!(has(request.dryRun) && request.dryRun)"
  variables:
    # A deletion has no new object, and only the first validation concerns it.
    - name: next
      expression: "request.operation == 'DELETE' ? oldObject : object"
    - name: partitions
      expression: >-
        [oldObject.spec.updateStrategy, variables.next.spec.updateStrategy].map(s,
        has(s.rollingUpdate) && has(s.rollingUpdate.partition) ? s.rollingUpdate.partition : 0)
    - name: starts
      expression: "[oldObject.spec, variables.next.spec].map(s, has(s.ordinals) && has(s.ordinals.start) ? s.ordinals.start : 0)"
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
    - expression: request.operation != 'DELETE'
      reason: Forbidden
      message: >-
        recreating this StatefulSet would stop all of its pods; sync without Force=true, or delete it with kubectl if that is intended
    - expression: "has(variables.next.metadata.annotations) && 'rollcall.dev/token' in variables.next.metadata.annotations"
      reason: Forbidden
      messageExpression: >-
        'replacing this StatefulSet would remove the annotations that protect it; sync without Replace=true, or upgrade without force'
        + variables.ifDeleted + ' rollcall.dev/token-'
    - expression: "!('rollcall.dev/hold' in variables.marks || variables.override == 'restart') || variables.next.spec == oldObject.spec"
      reason: Forbidden
      messageExpression: "'Rollcall is replacing a pod of this StatefulSet; the change is accepted afterwards' + variables.ifDeleted"
    - expression: "!('rollcall.dev/scaled-by' in variables.marks) || variables.next.spec.replicas >= oldObject.spec.replicas"
      reason: Forbidden
      messageExpression: >-
        'lowering the replicas from ' + string(oldObject.spec.replicas) + ' to ' + string(variables.next.spec.replicas)
        + ' would stop validators that are in consensus; commit ' + string(oldObject.spec.replicas)
        + ' replicas, or lower spec.validators of ValidatorNetwork ' + variables.marks['rollcall.dev/scaled-by'] + variables.ifDeleted
    # A tool copies an ignored field into its apply, and that copy may predate Rollcall's last change.
    - expression: variables.next.spec.updateStrategy.type == oldObject.spec.updateStrategy.type
      reason: Forbidden
      message: Rollcall manages spec.updateStrategy.type; make the tool ignore the field, or change it with kubectl first
    # A partition that still covers every pod keeps the rollout paused.
    - expression: >-
        variables.partitions[1] >= variables.partitions[0]
        || variables.partitions[1] > 0 && variables.partitions[1] >= variables.next.spec.replicas
      reason: Forbidden
      messageExpression: >-
        'lowering the partition from ' + string(variables.partitions[0]) + ' to ' + string(variables.partitions[1])
        + ' would let Kubernetes restart pods without a quorum check; commit the partition ' + string(variables.partitions[0])
        + ', make the tool ignore spec.updateStrategy, or change it with kubectl first'
    - expression: variables.starts[1] == variables.starts[0]
      reason: Forbidden
      messageExpression: >-
        'another spec.ordinals.start would delete pods of this StatefulSet; commit ' + string(variables.starts[0])
        + ', or change it with kubectl first'
    - expression: >-
        variables.next.spec.template.spec.containers.all(c,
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
