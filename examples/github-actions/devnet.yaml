# Starts a devnet of your chain on kind, scales it, and tests the upgrade to the commit under test.
# It sends a transaction before and after the upgrade: replace those commands with your own tests.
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
  CLI: wasmd # the chain's binary in the candidate image
  DENOM: stake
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
      - name: Prepare the accounts and the test
        run: |
          mkdir "$RUNNER_TEMP/bin" "$RUNNER_TEMP/wallet"
          echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
          cd "$RUNNER_TEMP/bin"
          cat >chain <<'EOF'
          #!/bin/sh
          exec docker run --rm -i --network host --user "$(id -u)" -v "$RUNNER_TEMP/wallet:/wallet" --entrypoint "$CLI" "$CANDIDATE_IMAGE" "$@" --home /wallet
          EOF
          # A port forward ends when its pod restarts, so each test starts its own.
          cat >send-tokens <<'EOF'
          #!/bin/bash
          set -euo pipefail
          kubectl port-forward service/validator-rpc 26657 >/dev/null &
          trap "kill $!" EXIT
          curl -sf --retry 20 --retry-connrefused --retry-delay 1 localhost:26657/health
          chain_id=$(kubectl get vnet/devnet -o jsonpath='{.spec.chain.chainID}')
          bob=$(chain keys show bob -a --keyring-backend test)
          chain tx bank send alice "$bob" "1000$DENOM" --chain-id "$chain_id" --keyring-backend test --yes --output json |
            chain query wait-tx --output json | jq -e '.code == 0'
          EOF
          chmod +x chain send-tokens
          ./chain keys add alice --keyring-backend test
          ./chain keys add bob --keyring-backend test
      - name: Start four validators
        run: |
          kubectl rollcall new definitions | kubectl apply --server-side -f -
          kubectl wait --for=condition=Established crd/validatornetworks.rollcall.dev crd/deploymentlocks.rollcall.dev
          alice=$(chain keys show alice -a --keyring-backend test)
          kubectl rollcall new devnet --name devnet --chain "$CHAIN" --image "$RELEASED_IMAGE" --fund "$alice=1000000000$DENOM" --without-argo | kubectl apply -f -
          kubectl config set-context --current --namespace devnet
          kubectl wait --for=jsonpath='{.status.readyReplicas}'=4 statefulset/validator --timeout=10m
      - name: Scale to five validators
        run: kubectl rollcall scale 5
      - name: Send a transaction
        run: send-tokens
      - name: Test the upgrade
        run: kubectl rollcall upgrade "$CANDIDATE_IMAGE" --propose "$UPGRADE"
      - name: Send a transaction after the upgrade
        run: send-tokens
      - name: Show the cause of a failure
        if: failure()
        run: |
          kubectl logs --selector app.kubernetes.io/component=validator --all-containers --prefix --tail=100 || true
          kubectl rollcall history || true
          kubectl rollcall doctor
