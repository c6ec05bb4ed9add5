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
  ROLLCALL_RELEASE: v1.2.3 # a tag of Rollcall
  CHAIN: wasmd # a name from "kubectl rollcall profile list"; for another chain, replace --chain with --profile FILE
  RELEASED_IMAGE: registry.example.com/chain:v1 # needs Cosmos SDK 0.47 or later, for the proposal
  CANDIDATE_IMAGE: chain:candidate
  UPGRADE: v2 # the name of the candidate's upgrade handler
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
      - name: Install the plugin
        working-directory: ${{ runner.temp }}
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release download "$ROLLCALL_RELEASE" --repo rollcall-dev/rollcall --pattern kubectl-rollcall-linux-amd64.tar.gz --pattern SHA256SUMS
          sha256sum --check --ignore-missing SHA256SUMS
          mkdir rollcall
          tar -C rollcall -xzf kubectl-rollcall-linux-amd64.tar.gz
          echo "$PWD/rollcall" >>"$GITHUB_PATH"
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
