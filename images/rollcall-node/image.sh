#!/bin/sh
# image.sh BIN_DIR [flags of "image build"]
#
# Builds the rollcall-node image: the public CA certificates, and the static binary that init containers copy
# into validator pods. BIN_DIR contains the binary.
set -eu
bin=$(cd "$1" && pwd)
shift
here=$(cd "$(dirname "$0")" && pwd)
tool=$(mktemp -d)
trap 'rm -rf "$tool"' EXIT
CGO_ENABLED=0 go -C "$here/../build" build -trimpath -buildvcs=false -o "$tool/image" ./cmd/image
# The last value of a label wins, so that callers can override these.
"$tool/image" build \
	--entrypoint /usr/bin/rollcall-node \
	--user 65532:65532 \
	--env PATH=/usr/bin \
	--roots \
	--file "$bin/rollcall-node:/usr/bin/rollcall-node" \
	--label org.opencontainers.image.description="Runs a chain binary as a validator node" \
	"$@"
