#!/usr/bin/env bash
# Makes what a release consists of, in dist/:
#
#   rollcall-VERSION.tgz                      the Helm chart
#   crds.yaml                                 the cluster-wide part: the CRDs, their guard and a ClusterRole
#   install-namespaced.yaml                   base, backup, cronjob, watcher and user-roles
#   install-argo.yaml                         the workflow templates, for a cluster with Argo Workflows
#   rollcall-image.tar                        the image as an OCI archive, for linux/amd64 and linux/arm64;
#                                             the chart and the manifests name it by its digest, the plugin by its tag
#   rollcall-node-image.tar                   that of rollcall-node, for the pods of "new devnet" and "new node"
#   rollcall-demo-chain-image.tar             that of the demo chain
#   kubectl-rollcall-OS-ARCH.tar.gz           the plugin and its completion script
#   rollcall.yaml                             its manifest for krew
#   *.cdx.json                                SBOMs of the binaries (CycloneDX)
#   SHA256SUMS
#
# The same sources give the same bytes. IMAGE names the image in a registry, URL is
# where the archives will be, NAMESPACE is the one in the manifests. PLUGINS limits the
# plugin to some platforms. NATIVE=1 builds only for this host's platform, and omits the SBOMs
# and, unless DEMO=1, the demo chain.
# DIST is an empty or new directory to use instead of dist/.
set -euo pipefail
cd "$(dirname "$0")/../.."
IMAGE=${IMAGE:-ghcr.io/rollcall-dev/rollcall}
NAMESPACE=${NAMESPACE:-rollcall}
architectures=(amd64 arm64)
if [ -n "${NATIVE:-}" ]; then
	architectures=("$(go env GOHOSTARCH)")
	PLUGINS=${PLUGINS:-$(go env GOHOSTOS)-${architectures[0]}}
else
	DEMO=1
fi
PLUGINS=${PLUGINS:-linux-amd64 linux-arm64 darwin-amd64 darwin-arm64 windows-amd64}
# krew wants a semantic version with a leading v; commits before the first tag get one
# that sorts below every release.
VERSION=${VERSION:-$(git describe --tags --match 'v[0-9]*' --dirty 2>/dev/null ||
	echo "v0.0.0-$(git rev-list --count HEAD).$(git describe --always --exclude '*' --abbrev=7 --dirty | sed 's/^/g/')")}
number='(0|[1-9][0-9]*)'
[[ $VERSION =~ ^v$number\.$number\.$number(-[0-9A-Za-z.-]+)?$ ]] || { echo "dist: VERSION is $VERSION; write it like v1.2.3" >&2; exit 2; }
URL=${URL:-https://github.com/rollcall-dev/rollcall/releases/download/$VERSION}
[[ $IMAGE =~ ^([a-z0-9.-]+(:[0-9]+)?/)?[a-z0-9]([a-z0-9._/-]*[a-z0-9])?$ ]] ||
	{ echo "dist: IMAGE is $IMAGE; write it like registry.example.com/rollcall, in lowercase and without a tag" >&2; exit 2; }
[ -n "${DIST:-}" ] || rm -rf dist
mkdir -p "${DIST:=dist}"
OUT=$(cd "$DIST" && pwd)
[ -z "$(ls -A "$OUT")" ] || { echo "dist: DIST is $DIST, which is not empty; specify a new directory" >&2; exit 2; }
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
say() { echo "==> $*"; }

# program OS ARCH PACKAGE OUTPUT
# The build ID stays: without it the linker omits LC_UUID, which macOS requires.
program() {
	local module=github.com/rollcall-dev/rollcall
	CGO_ENABLED=0 GOOS=$1 GOARCH=$2 go build -trimpath -buildvcs=false -o "$4" \
		-ldflags "-s -w -X $module/internal/version.Version=$VERSION -X $module/cmd/kubectl-rollcall/cli.imageRepository=$IMAGE" "$3"
}

# archive DIRECTORY FILE... prints a tar archive without the host's users and times, with GNU tar or BSD tar.
archive() {
	local flags=(--owner=0 --group=0)
	[[ $(tar --version) != *bsdtar* ]] || flags=(--uid 0 --gid 0)
	(cd "$1" && TZ=UTC touch -t 197001010000 "${@:2}" && COPYFILE_DISABLE=1 tar -c --format=ustar "${flags[@]}" --numeric-owner -f - "${@:2}")
}

command -v sha256sum >/dev/null || sha256sum() { shasum -a 256 "$@"; }

# The list of steps is asked of a program that runs here.
mkdir "$tmp/native"
program "$(go env GOOS)" "$(go env GOARCH)" ./cmd/rollcall "$tmp/native/rollcall"
for arch in "${architectures[@]}"; do
	say "image for linux/$arch"
	mkdir "$tmp/$arch"
	program linux "$arch" ./cmd/rollcall "$tmp/$arch/rollcall"
	STEPS=$("$tmp/native/rollcall" --list-steps) images/rollcall/image.sh "$tmp/$arch" --arch "$arch" --tag "$IMAGE:$VERSION" \
		--oci "$tmp/$arch/image"
	program linux "$arch" ./cmd/rollcall-node "$tmp/$arch/rollcall-node"
	images/rollcall-node/image.sh "$tmp/$arch" --arch "$arch" --tag "$IMAGE-node:$VERSION" --oci "$tmp/$arch/node-image"
	if [ -n "${DEMO:-}" ]; then
		(cd images/demo-chain && program linux "$arch" . "$tmp/$arch/demo-chain")
		images/demo-chain/image.sh "$tmp/$arch" --arch "$arch" --tag "$IMAGE-demo-chain:$VERSION" --oci "$tmp/$arch/demo-image"
	fi
done
CGO_ENABLED=0 go -C images/build build -trimpath -buildvcs=false -o "$tmp/image" ./cmd/image
"$tmp/image" index --tag "$IMAGE:$VERSION" --oci "$OUT/rollcall-image.tar" "$tmp"/*/image | tee "$tmp/index"
"$tmp/image" index --tag "$IMAGE-node:$VERSION" --oci "$OUT/rollcall-node-image.tar" "$tmp"/*/node-image
[ -z "${DEMO:-}" ] || "$tmp/image" index --tag "$IMAGE-demo-chain:$VERSION" --oci "$OUT/rollcall-demo-chain-image.tar" "$tmp"/*/demo-image

say "the chart and the manifests"
go run ./tools/dist -image "$IMAGE" -digest "$(sed -n 's/^digest=//p' "$tmp/index")" -version "$VERSION" -namespace "$NAMESPACE" -output "$OUT"

platforms=
for platform in $PLUGINS; do
	os=${platform%-*} arch=${platform#*-} name=kubectl-rollcall-$platform
	binary=kubectl-rollcall$(GOOS=$os go env GOEXE)
	say "plugin for $os/$arch"
	mkdir "$tmp/$name"
	program "$os" "$arch" ./cmd/kubectl-rollcall "$tmp/$name/$binary"
	cp LICENSE "$tmp/$name"
	install -m 0755 cmd/kubectl-rollcall/kubectl_complete-rollcall "$tmp/$name"
	archive "$tmp/$name" LICENSE "$binary" kubectl_complete-rollcall | gzip -n9 >"$OUT/$name.tar.gz"
	platforms+="  - selector: {matchLabels: {os: $os, arch: $arch}}
    uri: $URL/$name.tar.gz
    sha256: $(sha256sum "$OUT/$name.tar.gz" | cut -d' ' -f1)
    bin: $binary
"
done
cat >"$OUT/rollcall.yaml" <<YAML
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: rollcall
spec:
  version: $VERSION
  homepage: https://github.com/rollcall-dev/rollcall
  shortDescription: Operate a proof-of-stake validator set
  description: |
    Inspects, scales, restarts, upgrades and backs up a proof-of-stake validator set
    that Rollcall manages on Kubernetes, and diagnoses its installation.
  caveats: |
    krew links only the plugin itself. To enable tab completion in kubectl 1.26 or later:
      ln -s kubectl-rollcall "\${KREW_ROOT:-\$HOME/.krew}/bin/kubectl_complete-rollcall"
  platforms:
$platforms
YAML

if [ -z "${NATIVE:-}" ]; then
	say "SBOMs"
	go -C tools/sbom build -o "$tmp/cyclonedx-gomod" github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod
	for cmd in rollcall rollcall-node kubectl-rollcall; do
		CGO_ENABLED=0 "$tmp/cyclonedx-gomod" app -json -licenses=false -noserial -notimestamp -main "cmd/$cmd" -output "$OUT/$cmd.cdx.json" . 2>"$tmp/sbom.log" || {
			cat "$tmp/sbom.log" >&2
			[ -d .git ] || echo "dist: cyclonedx-gomod cannot read a linked worktree or an export; run make dist in a clone, or add NATIVE=1" >&2
			exit 1
		}
	done
fi
(cd "$OUT" && sha256sum -- * >SHA256SUMS && cat SHA256SUMS)
say "version $VERSION is in $DIST, with the images $IMAGE:$VERSION and $IMAGE-node:$VERSION"
