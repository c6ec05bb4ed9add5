#!/usr/bin/env bash
# Prints a directory with Flux's controllers and their CRDs. The first call builds them, which takes 15 minutes of CPU time.
# Change their versions with "go get -tool". "go mod tidy" would also need the dependencies of their tests.
set -euo pipefail
cd "$(dirname "$0")"
dir=${XDG_CACHE_HOME:-$HOME/.cache}/rollcall/tools/flux-$(cksum <go.sum | cut -d' ' -f1)
if [ ! -e "$dir/complete" ]; then
	echo "building Flux into $dir" >&2
	mkdir -p "$dir/crds"
	CGO_ENABLED=0 go build -ldflags='-s -w' -o "$dir/" tool
	go list -f '{{.Dir}}' tool | while read -r module; do cp -f "$module"/config/crd/bases/*.yaml "$dir/crds"; done
	touch "$dir/complete"
fi
echo "$dir"
