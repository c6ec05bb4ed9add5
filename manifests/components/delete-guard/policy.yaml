# A validator must leave consensus before its workload is deleted. The ValidatorNetwork in the same namespace
# identifies the validators' StatefulSets, so they need no label. In an emergency, annotate the StatefulSet
# with rollcall.dev/break-glass: "the reason", beforehand or in the same change. kubectl scale is denied even
# then, because a Scale has no annotations.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: remove-validators-first.rollcall.dev
spec:
  # With Fail, a missing ValidatorNetwork CRD would block the deletion of every StatefulSet in the cluster.
  failurePolicy: Ignore
  paramKind:
    apiVersion: rollcall.dev/v1alpha1
    kind: ValidatorNetwork
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [DELETE, UPDATE]
        resources: [statefulsets, statefulsets/scale]
  matchConditions:
    # Omitted replicas mean 0 in a Scale, and 1 in a StatefulSet.
    - name: stops
      expression: >-
        request.operation == 'DELETE' || (has(request.subResource) && request.subResource == 'scale'
        ? !has(object.spec.replicas) && has(oldObject.spec.replicas)
        : has(object.spec.replicas) && object.spec.replicas == 0 && (!has(oldObject.spec.replicas) || oldObject.spec.replicas > 0))
    - name: not-rollcall
      expression: >-
        !['rollcall', 'rollcall-reconcile', 'rollcall-watch', 'rollcall-member'].exists(a,
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':' + a)
    - name: no-emergency
      expression: >-
        !(has(oldObject.metadata.annotations) && 'rollcall.dev/break-glass' in oldObject.metadata.annotations
        && oldObject.metadata.annotations['rollcall.dev/break-glass'] != '')
        && !(request.operation == 'UPDATE' && has(object.metadata.annotations) && 'rollcall.dev/break-glass' in object.metadata.annotations
        && object.metadata.annotations['rollcall.dev/break-glass'] != '')
  variables:
    # Allow deletions in a terminating namespace, which would otherwise hang.
    - name: ending
      expression: "has(namespaceObject.metadata.deletionTimestamp)"
    - name: running
      expression: >-
        has(params.status) && has(params.status.roster)
        ? params.status.roster.filter(v, (has(v.power) && v.power > 0 || has(v.state) && v.state == 'Bonded')
        && oldObject.metadata.name == params.spec.workload.statefulSet.replace('{name}', has(v.name) ? v.name : ''))
        : []
  validations:
    - expression: "variables.ending || variables.running.size() == 0"
      reason: Forbidden
      messageExpression: >-
        'StatefulSet ' + request.name + ' runs ' + (variables.running.size() == 1 && has(variables.running[0].name)
        ? 'validator ' + variables.running[0].name + ', which is in consensus; run first: kubectl rollcall -n ' + request.namespace
        + ' remove ' + variables.running[0].name
        : string(variables.running.size()) + ' validators that are in consensus')
        + ' (in an emergency: kubectl -n ' + request.namespace + ' patch statefulset ' + request.name
        + ' --type=merge -p \'{"metadata":{"annotations":{"rollcall.dev/break-glass":"NEW REASON"}}'
        + (request.operation == 'DELETE' ? '}\', then delete it again)' : ',"spec":{"replicas":0}}\')')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: remove-validators-first.rollcall.dev
spec:
  policyName: remove-validators-first.rollcall.dev
  validationActions: [Deny]
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
