# All networks of a cluster share the CRDs, and an older schema drops the status fields that it lacks. Helm 4 and
# GitOps tools apply a chart's CRDs over existing ones, and a released chart cannot be changed, so the API server
# must refuse the downgrade.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: keep-newer-crds.rollcall.dev
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [customresourcedefinitions]
        resourceNames: [deploymentlocks.rollcall.dev, validatornetworks.rollcall.dev]
  variables:
    - name: revisions
      expression: >-
        [oldObject, object].map(crd,
        has(crd.metadata.annotations) && 'rollcall.dev/crd-revision' in crd.metadata.annotations
        ? int(crd.metadata.annotations['rollcall.dev/crd-revision']) : 0)
  validations:
    - expression: variables.revisions[1] >= variables.revisions[0]
      reason: Forbidden
      message: >-
        the cluster has a newer version of this CRD, which also serves older versions of Rollcall;
        install without the CRDs: helm install --skip-crds, or kubectl apply -f install-namespaced.yaml
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: keep-newer-crds.rollcall.dev
spec:
  policyName: keep-newer-crds.rollcall.dev
  validationActions: [Deny]
