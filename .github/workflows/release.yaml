# This workflow passes actionlint, but has not run on GitHub yet. See docs/development/release.md.
name: Release
"on":
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
permissions:
  contents: read
jobs:
  checks:
    uses: ./.github/workflows/checks.yaml
  gate:
    needs: checks
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: mamba-org/setup-micromamba@v2
      - uses: ./.github/actions/run-as-root
        with: {command: make test-release-gate AGAIN=1}
  publish:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release
      packages: write # the images and the chart
      id-token: write # the identity for keyless signing
    env:
      VERSION: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      # A release uses no cache, because other runs can write to it.
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod, cache: false}
      - uses: sigstore/cosign-installer@v4.0.0
      - name: Build
        run: |
          make --silent release-notes >"$RUNNER_TEMP/notes.md"
          export IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}"
          echo "IMAGE=$IMAGE" >>"$GITHUB_ENV"
          URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$VERSION" make dist
      - name: Push and sign the images
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for suffix in "" -node -demo-chain; do
            # The chart and the manifests name the image by its digest.
            skopeo copy --all --preserve-digests --digestfile "$RUNNER_TEMP/digest" \
              "oci-archive:dist/rollcall$suffix-image.tar:$VERSION" "docker://$IMAGE$suffix:$VERSION"
            cosign sign --yes "$IMAGE$suffix@$(cat "$RUNNER_TEMP/digest")"
          done
      - name: Push and sign the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm push "dist/rollcall-${VERSION#v}.tgz" "oci://$IMAGE/charts" >"$RUNNER_TEMP/push" 2>&1 || { cat "$RUNNER_TEMP/push"; exit 1; }
          cosign sign --yes "$IMAGE/charts/rollcall@$(sed -n 's/^Digest: //p' "$RUNNER_TEMP/push")"
      - name: Sign the checksums
        run: cosign sign-blob --yes --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: gh release create "$VERSION" --verify-tag --prerelease="$PRERELEASE" --notes-file "$RUNNER_TEMP/notes.md" dist/*
