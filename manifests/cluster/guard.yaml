# The guard denies the requests that would stop a bonded validator outside a run, or keep it from restarting. Each policy reads the status of the
# namespace's ValidatorNetworks. The guard prevents accidents, and is no access control. See docs/guides/manifests.md#the-guard.
#
# The policies with parameters ignore their failures, because a missing CRD must not block a whole cluster. Every denial has the reason Forbidden,
# because Flux may recreate an object after the reason Invalid.

# A workload keeps the pods that the network needs, and a validator gets no second pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [statefulsets, statefulsets/scale, deployments, deployments/scale]
  matchConditions:
    - name: no-teardown
      expression: params.metadata.?annotations[?'rollcall.dev/teardown'].orValue('') != 'true'
    # Flux and Argo CD detect drift with a dry run, which includes the fields that they ignore.
    - name: not-rollcall-or-drift-detection
      expression: >-
        !has(request.options.fieldManager) || request.options.fieldManager != 'rollcall'
        && !(request.options.fieldManager in ['kustomize-controller', 'helm-controller', 'argocd-controller'] && has(request.dryRun) && request.dryRun)
  variables:
    # The request. The deletion of a collection has no request.name.
    - name: kind
      expression: "request.resource.resource == 'deployments' ? 'deployment' : 'statefulset'"
    - name: creates
      expression: request.operation == 'CREATE'
    - name: deletes
      expression: request.operation == 'DELETE'
    - name: scales
      expression: has(request.subResource) && request.subResource == 'scale'
    # This list and the next three have the old value and the new value. A Scale omits 0 replicas.
    - name: objects
      expression: "[variables.creates ? object : oldObject, variables.deletes ? oldObject : object]"
    - name: replicas
      expression: variables.objects.map(o, o.spec.?replicas.orValue(0))
    - name: starts
      expression: variables.objects.map(o, o.spec.?ordinals.?start.orValue(0))
    - name: reasons
      expression: variables.objects.map(o, o.metadata.?annotations[?'rollcall.dev/break-glass'].orValue(''))
    - name: name
      expression: variables.objects[0].metadata.name

    # What the network needs.
    - name: entries
      expression: >-
        params.?status.?workloads.orValue([]).filter(w, w.name == variables.kind + '/' + variables.name
        && (!has(w.cluster) || params.metadata.?annotations[?'rollcall.dev/member'].orValue(w.cluster) == w.cluster))
    - name: entry
      expression: variables.entries[0]
    # A Kubernetes operator would retry a denied change forever. A reason permits one change, the creation or the deletion.
    - name: applies
      expression: >-
        size(variables.entries) > 0 && !has(namespaceObject.metadata.deletionTimestamp)
        && !variables.objects[0].metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))
        && !(variables.reasons[1] != '' && (request.operation != 'UPDATE' || variables.reasons[1] != variables.reasons[0]))
    - name: neededPods
      expression: "variables.applies ? variables.entry.?neededPods.orValue(0) : 0"
    - name: runsNeededPods
      expression: variables.neededPods > 0 && !variables.creates && variables.replicas[0] > 0
    - name: adoptsNeededPods
      expression: >-
        variables.neededPods > 0 && variables.creates && has(params.status.needs)
        && !(variables.entry.name in params.status.needs.?workloadsWithoutPods.orValue([]))
    - name: isPaused
      expression: >-
        object.spec.?paused.orValue(false) || object.spec.?updateStrategy.?type.orValue('') == 'OnDelete'
        || object.spec.?updateStrategy.?type.orValue('') == 'RollingUpdate'
        && object.spec.updateStrategy.?rollingUpdate.?partition.orValue(0) >= variables.replicas[1]
    # Under the policy adopt, kubectl scale requests another count.
    - name: requestsCount
      expression: >-
        variables.scales && params.spec.?drift.?policy.orValue('adopt') == 'adopt' && params.status.?lockHolder.orValue('') == ''
        && has(variables.entry.quorumPods) && variables.replicas[1] >= variables.entry.quorumPods
    # A devnet can be deleted, or stopped for a reset.
    - name: isDisposable
      expression: params.metadata.?annotations[?'rollcall.dev/disposable'].orValue('') == 'true'

    # Parts of the messages.
    - name: plugin
      expression: "'kubectl rollcall -n ' + request.namespace + ' --network ' + params.metadata.name"
    - name: node
      expression: >-
        has(variables.entry.follower) ? 'the follower ' + variables.entry.follower + ', which connects the validators'
        : 'the bonded validator ' + variables.entry.validator
    - name: removal
      expression: >-
        has(variables.entry.follower) ? 'to stop it, first give the validators other peers, and remove it from spec.workload.followers; '
        : params.spec.workload.statefulSet != variables.name
        ? 'to remove that validator, first run: ' + variables.plugin + ' remove ' + variables.entry.validator + '; '
        : !variables.deletes && variables.replicas[1] >= params.spec.?safety.?minValidators.orValue(4)
        ? 'to shrink the set, first run: ' + variables.plugin + ' scale ' + string(variables.replicas[1]) + '; ' : ''
    - name: override
      expression: >-
        'in an emergency: kubectl -n ' + request.namespace + ' patch ' + variables.kind + ' ' + variables.name
        + ' --type=merge -p \'{"metadata":{"annotations":{"rollcall.dev/break-glass":"NEW REASON"}}'
  validations:
    - expression: >-
        !variables.runsNeededPods || !variables.deletes || variables.isDisposable
        || has(request.options.propagationPolicy) && request.options.propagationPolicy == 'Orphan'
      reason: Forbidden
      messageExpression: >-
        'deleting this workload would stop ' + variables.node + '; ' + variables.removal
        + 'to recreate the workload and keep its pods, add --cascade=orphan, and give the new one '
        + (variables.kind == 'deployment' ? 'paused: true' : 'replicas: ' + string(variables.replicas[0])
        + ' and updateStrategy: {rollingUpdate: {partition: 1000}}')
        + '; to end the network, first run: kubectl -n ' + request.namespace + ' annotate vnet ' + params.metadata.name + ' rollcall.dev/teardown=true; '
        + variables.override + '}\', then delete it again'
    - expression: >-
        !variables.runsNeededPods || variables.replicas[1] >= variables.replicas[0]
        || variables.starts[1] + variables.replicas[1] >= variables.neededPods || variables.requestsCount
        || variables.scales && variables.replicas[1] == 0 && variables.isDisposable
      reason: Forbidden
      messageExpression: >-
        'lowering the replicas from ' + string(variables.replicas[0]) + ' to ' + string(variables.replicas[1]) + ' would stop ' + variables.node
        + '; put replicas: ' + string(variables.replicas[0])
        + ' into the chart or the manifest, and replace a helm rollback with an upgrade to the earlier values; '
        + variables.removal + variables.override + ',"spec":{"replicas":' + string(variables.replicas[1]) + '}}\''
    - expression: "!variables.runsNeededPods || variables.starts[1] == variables.starts[0]"
      reason: Forbidden
      messageExpression: >-
        'another spec.ordinals.start would delete pods of this StatefulSet; keep ' + string(variables.starts[0]) + ' in its manifest; '
        + variables.override + ',"spec":{"ordinals":{"start":' + string(variables.starts[1]) + '}}}\''
    - expression: >-
        !variables.applies || !variables.entry.?hasOnePod.orValue(false) || variables.replicas[1] <= 1
        || !variables.creates && variables.replicas[1] <= variables.replicas[0]
      reason: Forbidden
      message: a second pod would have the same consensus key, and both would double-sign; keep one replica, and give another validator its own workload
    - expression: "!variables.adoptsNeededPods || variables.starts[1] <= variables.entry.?firstPod.orValue(0)"
      reason: Forbidden
      messageExpression: >-
        'this StatefulSet would delete running pods that the network needs; keep spec.ordinals.start of the previous one, at most '
        + string(variables.entry.?firstPod.orValue(0))
    - expression: >-
        !variables.adoptsNeededPods || variables.starts[1] + variables.replicas[1] >= variables.neededPods && variables.isPaused
      reason: Forbidden
      messageExpression: >-
        'this workload would take over the running pod of ' + variables.node + ', and could stop or restart it; give it replicas: '
        + string(variables.neededPods - variables.starts[1])
        + (variables.kind == 'deployment' ? ' and paused: true' : ' and updateStrategy: {rollingUpdate: {partition: 1000}}')
        + '; if the previous pods were deleted too, repeat the command after the next reconciliation'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: guard.rollcall.dev
  validationActions: [Deny]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# Kubernetes does not deploy a pod template to the pods that the network needs.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: rollouts.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, deployments]
  matchConditions:
    - name: no-teardown
      expression: params.metadata.?annotations[?'rollcall.dev/teardown'].orValue('') != 'true'
    - name: not-rollcall-or-drift-detection
      expression: >-
        !has(request.options.fieldManager) || request.options.fieldManager != 'rollcall'
        && !(request.options.fieldManager in ['kustomize-controller', 'helm-controller', 'argocd-controller'] && has(request.dryRun) && request.dryRun)
    - name: no-controller
      expression: "!oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
    - name: no-new-reason
      expression: >-
        object.metadata.?annotations[?'rollcall.dev/break-glass'].orValue('') == ''
        || object.metadata.annotations['rollcall.dev/break-glass'] == oldObject.metadata.?annotations[?'rollcall.dev/break-glass'].orValue('')
  variables:
    - name: kind
      expression: "request.resource.resource == 'deployments' ? 'deployment' : 'statefulset'"
    - name: runsNeededPods
      expression: >-
        oldObject.spec.replicas > 0 && !has(namespaceObject.metadata.deletionTimestamp)
        && params.?status.?workloads.orValue([]).exists(w, w.name == variables.kind + '/' + request.name && has(w.neededPods)
        && (!has(w.cluster) || params.metadata.?annotations[?'rollcall.dev/member'].orValue(w.cluster) == w.cluster))
    - name: keepsPause
      expression: variables.runsNeededPods && params.metadata.?annotations[?'rollcall.dev/automatic-rollouts'].orValue('') != 'true'
    - name: keepsTemplate
      expression: object.spec.template == oldObject.spec.template
    # Each of these lists has the old value and the new value.
    - name: strategies
      expression: "[oldObject, object].map(o, variables.kind == 'deployment' ? o.spec.strategy.type : o.spec.updateStrategy.type)"
    - name: partitions
      expression: "[oldObject, object].map(o, o.spec.?updateStrategy.?rollingUpdate.?partition.orValue(0))"
    - name: paused
      expression: "[oldObject, object].map(o, o.spec.?paused.orValue(false))"
    # If a Deployment is paused while it replaces its pod, its controller starts a second pod. See canPause in internal/kube/workload.
    - name: canPause
      expression: >-
        oldObject.status.?observedGeneration.orValue(0) >= oldObject.metadata.generation
        && oldObject.status.?replicas.orValue(0) == oldObject.status.?updatedReplicas.orValue(0)
        && (has(oldObject.status.replicas) || oldObject.status.?conditions.orValue([]).exists(c, c.type == 'ReplicaFailure'))
    - name: hasNoPod
      expression: >-
        !has(oldObject.status.replicas) && 'deployment/' + request.name in params.status.?needs.?workloadsWithoutPods.orValue([])
    - name: deploy
      expression: "'deploy changes with: kubectl rollcall -n ' + request.namespace + ' --network ' + params.metadata.name + ' roll --outdated'"
  validations:
    - expression: >-
        variables.kind != 'statefulset' || !variables.runsNeededPods || variables.strategies[1] in ['OnDelete', 'RollingUpdate']
        || variables.strategies[1] == variables.strategies[0]
      reason: Forbidden
      messageExpression: >-
        'the update strategy ' + variables.strategies[1] + ' could stop all pods together;'
        + ' put updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}} into the chart or the manifest, and ' + variables.deploy
    - expression: >-
        variables.kind != 'statefulset' || !variables.keepsPause || variables.strategies[1] == 'OnDelete'
        || variables.strategies[1] == 'RollingUpdate' && variables.partitions[1] >= object.spec.replicas
        || variables.keepsTemplate && variables.strategies[1] == variables.strategies[0] && variables.partitions[1] >= variables.partitions[0]
      reason: Forbidden
      messageExpression: >-
        'Kubernetes would restart these pods without a quorum check; put updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}'
        + ' into the chart or the manifest, and ' + variables.deploy
    - expression: >-
        variables.kind != 'deployment' || !variables.runsNeededPods || variables.strategies[1] == 'Recreate'
        || variables.strategies[1] == variables.strategies[0]
      reason: Forbidden
      message: "this strategy would start a new pod before the old pod has stopped; keep strategy: {type: Recreate} in the chart or the manifest"
    - expression: "variables.kind != 'deployment' || !variables.keepsPause || !variables.paused[0] || variables.paused[1] || variables.hasNoPod"
      reason: Forbidden
      messageExpression: >-
        'resuming this Deployment would let Kubernetes restart its pod without a quorum check; leave spec.paused out of the chart or the manifest,'
        + ' do not replace the object, and ' + variables.deploy
    - expression: >-
        variables.kind != 'deployment' || !variables.runsNeededPods || variables.paused[0] || variables.canPause
        || !variables.paused[1] && (variables.keepsTemplate || !variables.keepsPause)
      reason: Forbidden
      message: this Deployment is replacing its pod; repeat the command once the new pod exists
    - expression: "variables.kind != 'deployment' || !variables.keepsPause || variables.paused[0] || variables.paused[1] || variables.keepsTemplate"
      reason: Forbidden
      messageExpression: >-
        'Kubernetes would restart this pod without a quorum check; first run: kubectl -n ' + request.namespace + ' rollout pause deployment ' + request.name
        + '; then repeat the command, and ' + variables.deploy
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: rollouts.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: rollouts.guard.rollcall.dev
  validationActions: [Deny]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# Flux and Argo CD do not give a pod the wrong revision. Rollcall sets and removes the annotations that these rules read.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: gitops.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE, DELETE]
        resources: [statefulsets]
  matchConditions:
    - name: no-teardown
      expression: params.metadata.?annotations[?'rollcall.dev/teardown'].orValue('') != 'true'
    - name: not-rollcall
      expression: "!has(request.options.fieldManager) || request.options.fieldManager != 'rollcall'"
    - name: no-controller
      expression: "!oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
    - name: has-token
      expression: oldObject.metadata.?annotations[?'rollcall.dev/token'].hasValue()
    - name: no-drift-detection
      expression: "!has(request.dryRun) || !request.dryRun"
  variables:
    - name: deletes
      expression: request.operation == 'DELETE'
    - name: next
      expression: "variables.deletes ? oldObject : object"
    # Each of these lists has the old value and the new value.
    - name: replicas
      expression: "[oldObject, variables.next].map(o, o.spec.replicas)"
    - name: starts
      expression: "[oldObject, variables.next].map(o, o.spec.?ordinals.?start.orValue(0))"
    - name: strategies
      expression: "[oldObject, variables.next].map(o, o.spec.?updateStrategy.?type.orValue(''))"
    - name: partitions
      expression: "[oldObject, variables.next].map(o, o.spec.?updateStrategy.?rollingUpdate.?partition.orValue(0))"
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
    - name: applies
      expression: >-
        variables.byGitOps && !has(namespaceObject.metadata.deletionTimestamp)
        && params.?status.?workloads.orValue([]).exists(w, w.name == 'statefulset/' + oldObject.metadata.name)
        && !(variables.reasons[1] != '' && (variables.deletes || variables.reasons[1] != variables.reasons[0]))
  validations:
    - expression: "!variables.applies || !variables.deletes"
      reason: Forbidden
      message: recreating this StatefulSet would stop all of its pods; sync without Force=true
    - expression: "!variables.applies || variables.next.metadata.?annotations[?'rollcall.dev/token'].hasValue()"
      reason: Forbidden
      message: replacing this StatefulSet would remove the annotations that protect it; sync without Replace=true, or upgrade without force
    - expression: >-
        !variables.applies || variables.next.spec == oldObject.spec
        || !('rollcall.dev/hold' in variables.marks) && variables.marks[?'rollcall.dev/on-delete'].orValue('') != 'restart'
      reason: Forbidden
      messageExpression: >-
        'Rollcall is replacing a pod of this StatefulSet; the change is accepted afterwards; if Rollcall was uninstalled, run: kubectl -n '
        + request.namespace + ' annotate statefulset ' + oldObject.metadata.name + ' rollcall.dev/token-'
    - expression: "!variables.applies || !('rollcall.dev/scaled-by' in variables.marks) || variables.replicas[1] >= variables.replicas[0]"
      reason: Forbidden
      messageExpression: >-
        'lowering the replicas from ' + string(variables.replicas[0]) + ' to ' + string(variables.replicas[1])
        + ' would stop validators that are in consensus; commit ' + string(variables.replicas[0])
        + ' replicas, or lower spec.validators of ValidatorNetwork ' + params.metadata.name
    # A tool copies an ignored field into its apply, and that copy may predate Rollcall's last change.
    - expression: "!variables.applies || variables.strategies[1] == variables.strategies[0]"
      reason: Forbidden
      message: Rollcall manages spec.updateStrategy.type; make the tool ignore the field, or change it with kubectl first
    - expression: >-
        !variables.applies || variables.partitions[1] >= variables.partitions[0]
        || variables.partitions[1] > 0 && variables.partitions[1] >= variables.replicas[1]
      reason: Forbidden
      messageExpression: >-
        'lowering the partition from ' + string(variables.partitions[0]) + ' to ' + string(variables.partitions[1])
        + ' would let Kubernetes restart pods without a quorum check; commit the partition ' + string(variables.partitions[0])
        + ', or make the tool ignore spec.updateStrategy'
    - expression: >-
        !variables.applies || variables.next.spec.template.spec.containers.all(c,
        !(c.image in variables.marks[?'rollcall.dev/outdated-images'].orValue('').split(','))
        || oldObject.spec.template.spec.containers.exists(old, old.image == c.image))
      reason: Forbidden
      message: a lost pod would get an image that predates the last upgrade of the chain; commit the image of that upgrade
    - expression: "!variables.applies || variables.starts[1] == variables.starts[0]"
      reason: Forbidden
      messageExpression: "'another spec.ordinals.start would delete pods of this StatefulSet; keep ' + string(variables.starts[0]) + ' in its manifest'"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: gitops.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: gitops.guard.rollcall.dev
  validationActions: [Deny]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# A client that only stages a change gets a warning, because it would report the change as deployed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: staged.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, deployments]
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [configmaps]
  matchConditions:
    - name: no-teardown
      expression: params.metadata.?annotations[?'rollcall.dev/teardown'].orValue('') != 'true'
    - name: not-rollcall
      expression: "!has(request.options.fieldManager) || request.options.fieldManager != 'rollcall'"
    - name: no-controller
      expression: "!oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))"
  variables:
    - name: kind
      expression: "{'statefulsets': 'StatefulSet', 'deployments': 'Deployment', 'configmaps': 'ConfigMap'}[request.resource.resource]"
    - name: stagesTemplate
      expression: >-
        variables.kind != 'ConfigMap' && params.spec.?drift.?templates.orValue('') != 'roll'
        && params.?status.?workloads.orValue([]).exists(w, w.name == variables.kind.lowerAscii() + '/' + request.name)
        && object.spec.template != oldObject.spec.template && object.spec.replicas > 0
        && (object.spec.?paused.orValue(false) || object.spec.?updateStrategy.?type.orValue('') == 'OnDelete'
        || object.spec.?updateStrategy.?rollingUpdate.?partition.orValue(0) >= object.spec.replicas)
    - name: stagesSettings
      expression: >-
        variables.kind == 'ConfigMap' && params.?status.?configMaps.orValue([]).exists(c, c.name == request.name)
        && (object.?data.orValue({}) != oldObject.?data.orValue({}) || object.?binaryData.orValue({}) != oldObject.?binaryData.orValue({}))
  validations:
    - expression: "!variables.stagesTemplate && !variables.stagesSettings"
      messageExpression: >-
        'the change of ' + variables.kind + ' ' + request.name + ' is staged, and restarts no pod; deploy it with: kubectl rollcall -n ' + request.namespace
        + ' --network ' + params.metadata.name + ' roll --outdated'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: staged.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: staged.guard.rollcall.dev
  validationActions: [Warn]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# The objects stay without which a needed pod could not restart.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: needs.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [persistentvolumeclaims, secrets, configmaps, services, serviceaccounts]
  matchConditions:
    - name: no-teardown
      expression: params.metadata.?annotations[?'rollcall.dev/teardown'].orValue('') != 'true'
    - name: not-disposable
      expression: params.metadata.?annotations[?'rollcall.dev/disposable'].orValue('') != 'true'
    - name: no-reason
      expression: oldObject.metadata.?annotations[?'rollcall.dev/break-glass'].orValue('') == ''
  variables:
    - name: kind
      expression: >-
        {'persistentvolumeclaims': 'pvc', 'secrets': 'secret', 'configmaps': 'cm', 'services': 'svc', 'serviceaccounts': 'sa'}[request.resource.resource]
    - name: name
      expression: variables.kind + '/' + oldObject.metadata.name
    - name: nodes
      expression: >-
        params.?status.?needs.?nodes.orValue([]).filter(n, variables.name in n.objects
        && (!has(n.cluster) || params.metadata.?annotations[?'rollcall.dev/member'].orValue(n.cluster) == n.cluster))
    # The owner of an object, or a hook's tool, deletes it in order to create it again. But a new claim has no data, and the garbage collector, which
    # alone sends both a UID and a propagation policy, creates nothing.
    - name: isRecreated
      expression: >-
        variables.kind != 'pvc' && !(has(request.options.preconditions) && has(request.options.propagationPolicy))
        && (oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false)
        || request.userInfo.username.startsWith('system:serviceaccount:'))
        || oldObject.metadata.?annotations.orValue({}).exists(a, a in ['helm.sh/hook', 'argocd.argoproj.io/hook']))
    - name: kubectl
      expression: "'kubectl -n ' + request.namespace"
    - name: plugin
      expression: "'kubectl rollcall -n ' + request.namespace + ' --network ' + params.metadata.name"
  validations:
    - expression: size(variables.nodes) == 0 || variables.isRecreated || has(namespaceObject.metadata.deletionTimestamp)
      reason: Forbidden
      messageExpression: >-
        variables.nodes[0].name + (variables.kind == 'pvc'
        ? ' has its data on this claim; to replace the data, run: ' + variables.plugin + ' resync ' + variables.nodes[0].name + '; if the data is already lost'
        : ' needs this object to restart; if a staged change replaces it, run: ' + variables.plugin + ' roll --outdated; then repeat the command'
        + '; if you have a copy and will create it again')
        + ', first run: ' + variables.kubectl + ' annotate ' + variables.name + ' rollcall.dev/break-glass=REASON'
        + '; to end the network, first run: ' + variables.kubectl + ' annotate vnet ' + params.metadata.name + ' rollcall.dev/teardown=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: needs.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: needs.guard.rollcall.dev
  validationActions: [Deny]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# Only the controllers change the active ReplicaSet of a needed Deployment, because a paused Deployment cannot create another one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: replicasets.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE, DELETE]
        resources: [replicasets, replicasets/scale]
  matchConditions:
    - name: no-teardown
      expression: params.metadata.?annotations[?'rollcall.dev/teardown'].orValue('') != 'true'
    - name: not-disposable
      expression: params.metadata.?annotations[?'rollcall.dev/disposable'].orValue('') != 'true'
    # The controllers' account differs between clusters. They send no field manager, never scale, and delete only by UID.
    - name: not-a-controller
      expression: has(request.options.fieldManager) || has(request.subResource) || request.operation == 'DELETE' && !has(request.options.preconditions)
    - name: no-reason
      expression: oldObject.metadata.?annotations[?'rollcall.dev/break-glass'].orValue('') == ''
  variables:
    # A Scale has no owner, so the Deployment is derived from the name.
    - name: deployment
      expression: "oldObject.metadata.name.contains('-') ? oldObject.metadata.name.substring(0, oldObject.metadata.name.lastIndexOf('-')) : ''"
    - name: isNeeded
      expression: >-
        !has(namespaceObject.metadata.deletionTimestamp)
        && params.?status.?workloads.orValue([]).exists(w, w.name == 'deployment/' + variables.deployment && has(w.neededPods)
        && (!has(w.cluster) || params.metadata.?annotations[?'rollcall.dev/member'].orValue(w.cluster) == w.cluster))
  validations:
    - expression: "!variables.isNeeded || oldObject.spec.?replicas.orValue(0) == (request.operation == 'DELETE' ? 0 : object.spec.?replicas.orValue(0))"
      reason: Forbidden
      messageExpression: >-
        'this would stop or duplicate the pod of Deployment ' + variables.deployment + ', which the network needs; change the Deployment instead'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: replicasets.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: replicasets.guard.rollcall.dev
  validationActions: [Deny]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# For up to 30 seconds after its start, an API server may not find a policy's paramKind, and then skips the policies above (issue 124237 of
# Kubernetes). This policy fails for the same reason, and so denies every change of the workloads that Rollcall has labelled. Otherwise it does nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: startup.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork}
  matchConstraints:
    objectSelector:
      matchLabels: {rollcall.dev/guarded: "true"}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [statefulsets, deployments]
  validations:
    - expression: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: startup.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: startup.guard.rollcall.dev
  validationActions: [Deny]
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# The other policies read a ValidatorNetwork, and only its status records the keys that have moved.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: networks.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [rollcall.dev]
        apiVersions: [v1alpha1]
        operations: [DELETE]
        resources: [validatornetworks]
  validations:
    - expression: >-
        has(namespaceObject.metadata.deletionTimestamp)
        || ['rollcall.dev/teardown', 'rollcall.dev/disposable'].exists(a, oldObject.metadata.?annotations[?a].orValue('') == 'true')
        || !oldObject.?status.?roster.orValue([]).exists(v, v.?power.orValue(0) > 0 && v.?state.orValue('') != 'Elsewhere')
        && !oldObject.?status.?workloads.orValue([]).exists(w, has(w.neededPods))
      reason: Forbidden
      messageExpression: >-
        'this network has bonded validators, which nothing would protect afterwards; to end the network, first run: kubectl -n ' + request.namespace
        + ' annotate vnet ' + oldObject.metadata.name + ' rollcall.dev/teardown=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: networks.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: networks.guard.rollcall.dev
  validationActions: [Deny]
---
# A CRD's deletion deletes its objects without admission. A policy cannot read the networks of all namespaces, so this one always denies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: crds.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: [v1]
        operations: [DELETE]
        resources: [customresourcedefinitions]
  validations:
    - expression: "!(oldObject.metadata.name in ['validatornetworks.rollcall.dev', 'deploymentlocks.rollcall.dev'])"
      reason: Forbidden
      message: >-
        this would delete the state of every network in the cluster; once kubectl get vnet -A lists none, remove the guard first:
        kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding -l app.kubernetes.io/name=rollcall-guard
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: crds.guard.rollcall.dev
  labels: {app.kubernetes.io/name: rollcall-guard}
spec:
  policyName: crds.guard.rollcall.dev
  validationActions: [Deny]
