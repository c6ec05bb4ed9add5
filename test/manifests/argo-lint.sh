#!/usr/bin/env bash
# Lints what Argo will run, without a cluster: the base's templates together with
# the files that submit them, and every overlay. ARGO names the command, or a
# release that the testbed builds; without it, the one on the PATH or the testbed's
# is taken.
set -euo pipefail
cd "$(dirname "$0")/../.."

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
argo=$(command -v "${ARGO:-argo}" || true)
if [ -z "$argo" ]; then
	# Not into bin/: in CI the tests use that copy at the same time.
	CGO_ENABLED=0 go -C test/argo build -trimpath -buildvcs=false -o "$tmp/argo-testbed" ./cmd/argo-testbed
	"$tmp/argo-testbed" build >/dev/null
	argo=$("$tmp/argo-testbed" paths argo)
fi

kubectl kustomize manifests/base >"$tmp/base.yaml"
"$argo" lint --offline --strict --no-color "$tmp/base.yaml" workflows/*.yaml examples/pipeline/workflow.yaml
for dir in manifests/overlays/*/; do
	name=$(basename "$dir")
	kubectl kustomize "$dir" >"$tmp/$name.yaml"
	grep -q '^apiVersion: argoproj.io/' "$tmp/$name.yaml" || continue # nothing of Argo's
	"$argo" lint --offline --strict --no-color "$tmp/$name.yaml"
done
