# New values get a new ConfigMap, so that Flux upgrades the release at once.
nameReference:
  - kind: ConfigMap
    fieldSpecs: [{kind: HelmRelease, path: spec/valuesFrom/name}]
