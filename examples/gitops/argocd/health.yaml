# Health checks for Argo CD. Add them to its installation, or run:
#   kubectl -n argocd patch configmap argocd-cm --patch-file health.yaml
data:
  resource.customizations.health.rollcall.dev_ValidatorNetwork: |
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Rollcall has not observed this spec yet"}
    end
    local conditions = {}
    for _, c in ipairs(obj.status.conditions or {}) do
      conditions[c.type] = c
    end
    local meanings = {
      {"KeyReturned", "Degraded"}, {"Stalled", "Degraded"}, {"UpgradeUnprepared", "Degraded"},
      {"Reconciling", "Progressing"}, {"Ready", "Healthy"},
    }
    for _, meaning in ipairs(meanings) do
      local c = conditions[meaning[1]]
      if c ~= nil and c.status == "True" then
        return {status = meaning[2], message = c.message}
      end
    end
    return {status = "Progressing", message = (conditions.Ready or {}).message}
  # This replaces the built-in check of all StatefulSets, under which a paused rollout is healthy at once.
  resource.customizations.health.apps_StatefulSet: |
    local status, marks = obj.status or {}, obj.metadata.annotations or {}
    if (status.observedGeneration or 0) < obj.metadata.generation then
      return {status = "Progressing", message = "The controller has not observed this spec yet"}
    end
    if (status.readyReplicas or 0) < obj.spec.replicas then
      return {status = "Progressing", message = "Not all pods are ready"}
    end
    local expected, strategy = obj.spec.replicas, obj.spec.updateStrategy
    if marks["rollcall.dev/token"] ~= nil then
      -- The ValidatorNetwork reports why the pods do not get this revision now.
      if marks["rollcall.dev/reported-revision"] == status.updateRevision then
        expected = 0
      end
    elseif strategy.type == "OnDelete" then
      expected = 0
    elseif strategy.rollingUpdate ~= nil then
      expected = expected - (strategy.rollingUpdate.partition or 0)
    end
    if (status.updatedReplicas or 0) < expected then
      return {status = "Progressing", message = "Not all pods have the pod template"}
    end
    return {status = "Healthy"}
