#!/usr/bin/env bash
# promtool.sh: prints the path of Prometheus' promtool. If none is installed, it unpacks the
# distribution's package into the cache, which unlike an installation starts no server.
set -euo pipefail

command -v promtool && exit
apt=$(cd "$(dirname "$0")" && pwd)/apt.sh
dir=${XDG_CACHE_HOME:-$HOME/.cache}/rollcall/tools/promtool
mkdir -p "$dir"
exec 9>"$dir.lock"
flock 9
if [ ! -x "$dir/promtool" ]; then
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	cd "$work"
	# Before Debian 13, the package prometheus contains it.
	if ! { "$apt" download promtool 2>/dev/null || "$apt" download prometheus; } >&2; then
		echo "error: promtool could not be downloaded with apt-get; put promtool on the PATH" >&2
		exit 1
	fi
	dpkg-deb --extract ./*.deb files
	mv files/usr/bin/promtool "$dir/promtool.new"
	mv "$dir/promtool.new" "$dir/promtool"
fi
echo "$dir/promtool"
