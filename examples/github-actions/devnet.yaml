# Starts a devnet of your chain on kind, scales it, and tests the upgrade to the commit under test.
# Copy this file to .github/workflows in your chain's repository, and set the values under env.
# This workflow passes actionlint, but has not run on GitHub.
name: Devnet
"on":
  pull_request:
  workflow_dispatch:
permissions:
  contents: read
env:
  ROLLCALL_RELEASE: main # a branch, a tag or a commit of Rollcall; pin a commit
  CHAIN: wasmd # a name from "kubectl rollcall profile list"; for another chain, replace --chain with --profile FILE
  RELEASED_IMAGE: registry.example.com/chain:v1 # needs Cosmos SDK 0.47 or later, for the proposal
  CANDIDATE_IMAGE: chain:candidate
  UPGRADE: v2 # the name of the candidate's upgrade handler; RELEASED_IMAGE must not have that handler
defaults:
  run:
    shell: bash
jobs:
  devnet:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: helm/kind-action@v1
        with: {cluster_name: devnet}
      - name: Build the candidate
        run: |
          docker build --tag "$CANDIDATE_IMAGE" .
          kind load docker-image --name devnet "$CANDIDATE_IMAGE"
      # No release is published yet, so the plugin and the images are built from source.
      - uses: actions/checkout@v5
        with: {repository: rollcall-dev/rollcall, ref: "${{ env.ROLLCALL_RELEASE }}", path: .rollcall, persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: .rollcall/go.mod, cache-dependency-path: .rollcall/go.sum}
      - name: Install Rollcall
        working-directory: .rollcall
        run: |
          make dist NATIVE=1
          kind load image-archive --name devnet dist/rollcall-image.tar
          kind load image-archive --name devnet dist/rollcall-node-image.tar
          mkdir plugin
          tar -C plugin -xzf dist/kubectl-rollcall-linux-amd64.tar.gz
          echo "$PWD/plugin" >>"$GITHUB_PATH"
      - name: Start four validators
        run: |
          kubectl rollcall new definitions | kubectl apply --server-side -f -
          kubectl wait --for=condition=Established crd/validatornetworks.rollcall.dev crd/deploymentlocks.rollcall.dev
          kubectl rollcall new devnet --name devnet --chain "$CHAIN" --image "$RELEASED_IMAGE" --without-argo | kubectl apply -f -
          kubectl config set-context --current --namespace devnet
          kubectl wait --for=jsonpath='{.status.readyReplicas}'=4 statefulset/validator --timeout=10m
      - name: Scale to five validators
        run: kubectl rollcall scale 5
      - name: Test the upgrade
        run: kubectl rollcall upgrade "$CANDIDATE_IMAGE" --propose "$UPGRADE"
      - name: Show the cause of a failure
        if: failure()
        run: |
          kubectl logs --selector app.kubernetes.io/component=validator --all-containers --prefix --tail=100 || true
          kubectl rollcall history || true
          kubectl rollcall doctor
