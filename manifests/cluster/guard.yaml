# Denies the changes of a StatefulSet or a Deployment that would stop a bonded validator outside a run, and those by which Flux or
# Argo CD would give a pod the wrong revision. It applies to the workloads in status.workloads of the namespace's ValidatorNetworks.
# It prevents accidents, and is no access control. See docs/guides/manifests.md#the-guard.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: guard.rollcall.dev
spec:
  # With Fail, a missing CRD would block every StatefulSet and Deployment of the cluster.
  failurePolicy: Ignore
  paramKind:
    apiVersion: rollcall.dev/v1alpha1
    kind: ValidatorNetwork
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE, DELETE]
        resources: [statefulsets, statefulsets/scale, deployments, deployments/scale]
  matchConditions:
    - name: not-rollcall
      expression: "!(has(request.options.fieldManager) && request.options.fieldManager == 'rollcall')"
    # A Kubernetes operator would retry a denied change forever.
    - name: no-controller
      expression: "!oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
  variables:
    # The request.
    - name: kind
      expression: "request.resource.resource == 'deployments' ? 'deployment' : 'statefulset'"
    - name: deletes
      expression: request.operation == 'DELETE'
    - name: scales
      expression: has(request.subResource) && request.subResource == 'scale'
    - name: next
      expression: "variables.deletes ? oldObject : object"
    # Each of these lists has the old value and the new value. A Scale omits 0 replicas.
    - name: replicas
      expression: "[oldObject, variables.next].map(o, o.spec.?replicas.orValue(0))"
    - name: starts
      expression: "[oldObject, variables.next].map(o, o.spec.?ordinals.?start.orValue(0))"
    - name: strategies
      expression: "[oldObject, variables.next].map(o, o.spec.?updateStrategy.?type.orValue(''))"
    - name: partitions
      expression: "[oldObject, variables.next].map(o, o.spec.?updateStrategy.?rollingUpdate.?partition.orValue(0))"
    - name: pauses
      expression: "[0, 1].map(i, variables.strategies[i] != 'RollingUpdate' || variables.partitions[i] >= variables.replicas[i])"
    - name: reasons
      expression: "[oldObject, variables.next].map(o, o.metadata.?annotations[?'rollcall.dev/break-glass'].orValue(''))"
    - name: marks
      expression: oldObject.metadata.?annotations.orValue({})
    # Argo CD sends no field manager with Replace=true, and no deletion has one. Force=true deletes in the background,
    # whereas pruning and the deletion of an Application use the foreground by default.
    - name: argoAccount
      expression: request.userInfo.username.matches('argocd-(application-controller|manager)$')
    - name: propagation
      expression: "has(request.options.propagationPolicy) ? string(request.options.propagationPolicy) : ''"
    - name: byGitOps
      expression: >-
        variables.deletes ? variables.argoAccount && variables.propagation == 'Background'
        : has(request.options.fieldManager)
        ? request.options.fieldManager in ['kustomize-controller', 'helm-controller', 'argocd-controller']
        : variables.argoAccount || object.metadata.?annotations[?'argocd.argoproj.io/tracking-id'].hasValue()
        && !object.metadata.?annotations[?'rollcall.dev/token'].hasValue()

    # What the guard protects.
    - name: entries
      expression: params.?status.?workloads.orValue([]).filter(w, w.name == variables.kind + '/' + request.name)
    # A reason permits one change, or the deletion. The tools detect drift with a dry run, which includes the fields that they ignore.
    - name: applies
      expression: >-
        size(variables.entries) > 0 && !has(namespaceObject.metadata.deletionTimestamp)
        && !(variables.reasons[1] != '' && (variables.deletes || variables.reasons[1] != variables.reasons[0]))
        && !(variables.byGitOps && has(request.dryRun) && request.dryRun)
    - name: neededPods
      expression: "variables.applies ? variables.entries[0].?neededPods.orValue(0) : 0"
    # After a key has moved to another cluster, a scheduling gate keeps the former pod from starting.
    - name: runsValidators
      expression: >-
        variables.neededPods > 0 && variables.replicas[0] > 0
        && !oldObject.spec.?template.?spec.?schedulingGates.orValue([]).exists(g, g.name == 'rollcall.dev/key-moved')
    - name: gitOpsRules
      expression: "variables.applies && variables.byGitOps && variables.kind == 'statefulset' && 'rollcall.dev/token' in variables.marks"
    # Under the policy adopt, kubectl scale requests another count.
    - name: requestsCount
      expression: >-
        variables.scales && params.spec.?drift.?policy.orValue('adopt') == 'adopt' && params.status.?lockHolder.orValue('') == ''
        && has(variables.entries[0].quorumPods) && variables.replicas[1] >= variables.entries[0].quorumPods
    # A devnet can be deleted, or stopped for a reset.
    - name: isDisposable
      expression: params.metadata.?annotations[?'rollcall.dev/disposable'].orValue('') == 'true'

    # Parts of the messages.
    - name: plugin
      expression: "'kubectl rollcall -n ' + request.namespace + ' --network ' + params.metadata.name"
    - name: unstake
      expression: >-
        params.spec.workload.statefulSet != request.name
        ? 'to remove that validator, first run: ' + variables.plugin + ' remove ' + variables.entries[0].validator + '; '
        : !variables.deletes && variables.replicas[1] >= params.spec.?safety.?minValidators.orValue(4)
        ? 'to shrink the set, first run: ' + variables.plugin + ' scale ' + string(variables.replicas[1]) + '; ' : ''
    - name: override
      expression: >-
        'in an emergency: kubectl -n ' + request.namespace + ' patch ' + variables.kind + ' ' + request.name
        + ' --type=merge -p \'{"metadata":{"annotations":{"rollcall.dev/break-glass":"NEW REASON"}}'
  # Flux may recreate an object after the reason Invalid, so each reason is Forbidden.
  validations:
    # The rules for Flux and Argo CD. Rollcall sets and removes the annotations.
    - expression: "!variables.gitOpsRules || !variables.deletes"
      reason: Forbidden
      message: recreating this StatefulSet would stop all of its pods; sync without Force=true
    - expression: "!variables.gitOpsRules || variables.next.metadata.?annotations[?'rollcall.dev/token'].hasValue()"
      reason: Forbidden
      message: replacing this StatefulSet would remove the annotations that protect it; sync without Replace=true, or upgrade without force
    - expression: >-
        !variables.gitOpsRules || variables.next.spec == oldObject.spec
        || !('rollcall.dev/hold' in variables.marks) && variables.marks[?'rollcall.dev/on-delete'].orValue('') != 'restart'
      reason: Forbidden
      messageExpression: >-
        'Rollcall is replacing a pod of this StatefulSet; the change is accepted afterwards; if Rollcall was uninstalled, run: kubectl -n '
        + request.namespace + ' annotate statefulset ' + request.name + ' rollcall.dev/token-'
    - expression: "!variables.gitOpsRules || !('rollcall.dev/scaled-by' in variables.marks) || variables.replicas[1] >= variables.replicas[0]"
      reason: Forbidden
      messageExpression: >-
        'lowering the replicas from ' + string(variables.replicas[0]) + ' to ' + string(variables.replicas[1])
        + ' would stop validators that are in consensus; commit ' + string(variables.replicas[0])
        + ' replicas, or lower spec.validators of ValidatorNetwork ' + params.metadata.name
    # A tool copies an ignored field into its apply, and that copy may predate Rollcall's last change.
    - expression: "!variables.gitOpsRules || variables.strategies[1] == variables.strategies[0]"
      reason: Forbidden
      message: Rollcall manages spec.updateStrategy.type; make the tool ignore the field, or change it with kubectl first
    - expression: >-
        !variables.gitOpsRules || variables.partitions[1] >= variables.partitions[0] || variables.partitions[1] > 0 && variables.pauses[1]
      reason: Forbidden
      messageExpression: >-
        'lowering the partition from ' + string(variables.partitions[0]) + ' to ' + string(variables.partitions[1])
        + ' would let Kubernetes restart pods without a quorum check; commit the partition ' + string(variables.partitions[0])
        + ', or make the tool ignore spec.updateStrategy'
    - expression: >-
        !variables.gitOpsRules || variables.next.spec.template.spec.containers.all(c,
        !(c.image in variables.marks[?'rollcall.dev/outdated-images'].orValue('').split(','))
        || oldObject.spec.template.spec.containers.exists(old, old.image == c.image))
      reason: Forbidden
      message: a lost pod would get an image that predates the last upgrade of the chain; commit the image of that upgrade

    # The rules for every client.
    - expression: "!(variables.runsValidators || variables.gitOpsRules) || variables.starts[1] == variables.starts[0]"
      reason: Forbidden
      messageExpression: >-
        'another spec.ordinals.start would delete pods of this StatefulSet; keep ' + string(variables.starts[0]) + ' in its manifest; '
        + variables.override + ',"spec":{"ordinals":{"start":' + string(variables.starts[1]) + '}}}\''
    - expression: "!variables.runsValidators || !variables.deletes || variables.propagation == 'Orphan' || variables.isDisposable"
      reason: Forbidden
      messageExpression: >-
        'deleting this workload would stop the bonded validator ' + variables.entries[0].validator + '; ' + variables.unstake
        + 'to recreate the workload and keep its pods, add --cascade=orphan, and give a new StatefulSet '
        + 'updateStrategy.rollingUpdate.partition: 1000; ' + variables.override + '}\', then delete it again'
    - expression: >-
        !variables.runsValidators || variables.replicas[1] >= variables.replicas[0]
        || variables.starts[1] + variables.replicas[1] >= variables.neededPods || variables.requestsCount
        || variables.scales && variables.replicas[1] == 0 && variables.isDisposable
      reason: Forbidden
      messageExpression: >-
        'lowering the replicas from ' + string(variables.replicas[0]) + ' to ' + string(variables.replicas[1])
        + ' would stop the bonded validator ' + variables.entries[0].validator + '; put replicas: ' + string(variables.replicas[0])
        + ' into the chart or the manifest; ' + variables.unstake + variables.override + ',"spec":{"replicas":' + string(variables.replicas[1]) + '}}\''
    - expression: >-
        !variables.runsValidators || variables.pauses[1]
        || params.metadata.?annotations[?'rollcall.dev/automatic-rollouts'].orValue('') == 'true'
        || variables.next.spec.template == oldObject.spec.template && variables.strategies[1] == variables.strategies[0]
        && variables.partitions[1] >= variables.partitions[0]
      reason: Forbidden
      messageExpression: >-
        'Kubernetes would restart bonded validators without a quorum check; put updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}'
        + ' into the chart or the manifest, and deploy changes with: ' + variables.plugin + ' roll; to let Kubernetes deploy them, run: kubectl -n '
        + request.namespace + ' annotate vnet ' + params.metadata.name + ' rollcall.dev/automatic-rollouts=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: guard.rollcall.dev
spec:
  policyName: guard.rollcall.dev
  validationActions: [Deny]
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
