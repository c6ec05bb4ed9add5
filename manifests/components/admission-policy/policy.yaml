# A validator must leave consensus before its pod stops. This policy denies reducing the replicas of a
# StatefulSet with the label rollcall.dev/network, and prints the command to run instead. In an emergency, set
# the StatefulSet's annotation rollcall.dev/break-glass to a new reason in the same change. kubectl scale
# cannot do that.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: validators-leave-consensus-first.rollcall.dev
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
  variables:
    - name: scale
      expression: "has(request.subResource) && request.subResource == 'scale'"
    # A Scale has no labels of its own; its selector has those of the pods.
    - name: validators
      expression: >-
        variables.scale
        ? has(object.status) && has(object.status.selector) && object.status.selector.contains('rollcall.dev/network=')
        : has(oldObject.metadata.labels) && 'rollcall.dev/network' in oldObject.metadata.labels
    - name: before
      expression: "has(oldObject.spec.replicas) ? oldObject.spec.replicas : (variables.scale ? 0 : 1)"
    - name: after
      expression: "has(object.spec.replicas) ? object.spec.replicas : (variables.scale ? 0 : 1)"
    # Changing the start ordinal stops the pods of validators that are still in consensus.
    - name: start
      expression: "!variables.scale && has(object.spec.ordinals) && has(object.spec.ordinals.start) ? object.spec.ordinals.start : 0"
    - name: startBefore
      expression: "!variables.scale && has(oldObject.spec.ordinals) && has(oldObject.spec.ordinals.start) ? oldObject.spec.ordinals.start : 0"
    - name: rollcall
      expression: >-
        ['rollcall', 'rollcall-reconcile', 'rollcall-watch', 'rollcall-member'].exists(a,
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':' + a)
    # The genesis Job stops the pod that waits for the genesis before it starts the validators.
    - name: genesis
      expression: >-
        !variables.scale && request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':genesis'
        && !(has(oldObject.status) && has(oldObject.status.readyReplicas) && oldObject.status.readyReplicas > 0)
    # A reason left over from an earlier emergency does not count.
    - name: breakGlass
      expression: >-
        has(object.metadata.annotations) && 'rollcall.dev/break-glass' in object.metadata.annotations
        && object.metadata.annotations['rollcall.dev/break-glass'] != ''
        && !(has(oldObject.metadata.annotations) && 'rollcall.dev/break-glass' in oldObject.metadata.annotations
        && oldObject.metadata.annotations['rollcall.dev/break-glass'] == object.metadata.annotations['rollcall.dev/break-glass'])
  validations:
    - expression: "!variables.validators || variables.after >= variables.before || variables.rollcall || variables.genesis || variables.breakGlass"
      reason: Forbidden
      messageExpression: >-
        'lowering the validators of ' + request.name + ' from ' + string(variables.before) + ' to ' + string(variables.after)
        + ' would stop validators that are still in consensus; run instead: argo submit -n ' + request.namespace
        + ' --from workflowtemplate/scale-down -p validators=' + string(variables.after)
        + ' (in an emergency: kubectl -n ' + request.namespace + ' patch statefulset ' + request.name
        + ' --type=merge -p \'{"metadata":{"annotations":{"rollcall.dev/break-glass":"NEW REASON"}},"spec":{"replicas":'
        + string(variables.after) + '}}\')'
    - expression: "!variables.validators || variables.start == variables.startBefore || variables.start == 0 || variables.breakGlass"
      reason: Forbidden
      messageExpression: >-
        'spec.ordinals.start of ' + request.name + ' must stay 0: any other value would stop validator 0, which is still in consensus'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: validators-leave-consensus-first.rollcall.dev
spec:
  policyName: validators-leave-consensus-first.rollcall.dev
  validationActions: [Deny]
