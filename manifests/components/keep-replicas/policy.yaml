# Applying a manifest does not change the replicas of a StatefulSet with the label rollcall.dev/network. Only
# Rollcall and kubectl scale can change them. In an emergency, set the annotation rollcall.dev/break-glass to
# a new reason in the same change.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: keep-replicas.rollcall.dev
spec:
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
  matchConditions:
    - name: validators
      expression: "has(oldObject.metadata.labels) && 'rollcall.dev/network' in oldObject.metadata.labels"
    - name: no-emergency
      expression: >-
        !(has(object.metadata.annotations) && 'rollcall.dev/break-glass' in object.metadata.annotations
        && object.metadata.annotations['rollcall.dev/break-glass'] != ''
        && !(has(oldObject.metadata.annotations) && 'rollcall.dev/break-glass' in oldObject.metadata.annotations
        && oldObject.metadata.annotations['rollcall.dev/break-glass'] == object.metadata.annotations['rollcall.dev/break-glass']))
  variables:
    - name: rollcall
      expression: "has(request.options.fieldManager) && request.options.fieldManager == 'rollcall'"
    - name: token
      expression: >-
        has(object.metadata.annotations) && 'rollcall.dev/token' in object.metadata.annotations
        ? object.metadata.annotations['rollcall.dev/token'] : ''
    - name: before
      expression: "has(oldObject.spec.replicas) ? oldObject.spec.replicas : 1"
  mutations:
    # The annotation signals to Rollcall that this policy preserves the replicas. Rollcall then does not need
    # to own the field, which would cause conflicts when a manifest is applied.
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: >-
          variables.rollcall
          ? Object{metadata: Object.metadata{annotations: {"rollcall.dev/kept": variables.token}}}
          : Object{spec: Object.spec{replicas: variables.before}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: keep-replicas.rollcall.dev
spec:
  policyName: keep-replicas.rollcall.dev
