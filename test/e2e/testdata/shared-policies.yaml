# What the administrators of a shared cluster set up for a team. The devnet's Namespace enforces
# Pod Security "restricted".
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ann}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: admin}
subjects: [{kind: User, name: ann}]
---
apiVersion: v1
kind: LimitRange
metadata: {name: minimums}
spec:
  limits:
    - {type: Container, min: {memory: 64Mi}, default: {cpu: "1", memory: 1Gi}, defaultRequest: {cpu: 10m, memory: 64Mi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team}
spec:
  hard: {pods: "10", limits.cpu: "20", limits.memory: 16Gi}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: NAMESPACE}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: NAMESPACE}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  mutations:
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: >-
          Object{spec: Object.spec{containers: object.spec.containers.map(c,
          Object.spec.containers{name: c.name, image: "mirror.test/" + c.image})}}
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: >-
          !has(object.spec.initContainers) ? Object{} :
          Object{spec: Object.spec{initContainers: object.spec.initContainers.map(c,
          Object.spec.initContainers{name: c.name, image: "mirror.test/" + c.image})}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: NAMESPACE}
spec: {policyName: NAMESPACE}
