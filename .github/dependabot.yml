# The modules below test/daemons and test/cluster/cmd/kube pin the versions under test, and are updated manually.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /images/build, /images/demo-chain, /test/argo, /test/browser, /test/cluster, /test/sim, /tools/controller-gen, /tools/lint, /tools/sbom]
    schedule: {interval: weekly}
    # One pull request for all modules, because they must share the versions of their dependencies.
    groups:
      go:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/run-as-root]
    schedule: {interval: weekly}
    groups:
      actions:
        patterns: ["*"]
  - package-ecosystem: docker
    directories: [/images/rollcall, /images/demo-chain]
    schedule: {interval: weekly}
