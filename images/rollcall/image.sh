#!/bin/sh
# image.sh BIN_DIR [flags of "image build"]
#
# Builds the rollcall image, both in the Dockerfile and without a container engine. BIN_DIR contains the
# static rollcall binary, which lists the steps that need a link. If the binary cannot run on this host, list
# the steps in STEPS.
set -eu
bin=$(cd "$1" && pwd)
shift
here=$(cd "$(dirname "$0")" && pwd)
steps=${STEPS:-$("$bin/rollcall" --list-steps)}
[ -n "$steps" ] || { echo "image.sh: $bin/rollcall --list-steps printed no steps" >&2; exit 1; }
for step in $steps; do
	set -- "$@" --link "/usr/bin/$step=rollcall"
done
tool=$(mktemp -d)
trap 'rm -rf "$tool"' EXIT
CGO_ENABLED=0 go -C "$here/../build" build -trimpath -buildvcs=false -o "$tool/image" ./cmd/image
# The last value of a label wins, so that callers can override these.
"$tool/image" build \
	--entrypoint /usr/bin/rollcall \
	--user 65532:65532 \
	--env PATH=/usr/bin \
	--env SSL_CERT_DIR=/etc/ssl/certs:/etc/rollcall/ca \
	--roots \
	--file "$bin/rollcall:/usr/bin/rollcall" \
	--label org.opencontainers.image.description="Scales a validator set on Kubernetes, one step at a time" \
	"$@"
