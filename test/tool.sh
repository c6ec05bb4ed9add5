#!/usr/bin/env bash
# tool.sh helm3|helm4|actionlint|govulncheck|argocd|tilt|prometheus|busybox: prints the path of that tool, and installs it into the cache
# the first time. With micromamba, Helm and actionlint come from conda-forge. Otherwise a tool is built from its Go module,
# which takes some minutes. busybox is Debian's static build, for images.
set -euo pipefail

case ${1:-} in
helm3) binary=helm version=3.19.0 conda=kubernetes-helm module=helm.sh/helm/v3/cmd/helm ;;
helm4) binary=helm version=4.2.0 conda=kubernetes-helm module=helm.sh/helm/v4/cmd/helm ;;
actionlint) binary=actionlint version=1.7.12 conda=actionlint module=github.com/rhysd/actionlint/cmd/actionlint ;;
govulncheck) binary=govulncheck version=1.11.0 conda='' module=golang.org/x/vuln/cmd/govulncheck ;;
argocd) binary=argocd version=3.4.3 conda=argocd-cli module='' ;;
tilt) binary=tilt version=0.36.3 conda=tilt module='' ;;
prometheus) binary=prometheus version=2.34.0 conda=prometheus module='' ;;
busybox) binary=busybox version=static conda='' module='' ;;
*) echo "usage: test/tool.sh helm3|helm4|actionlint|govulncheck|argocd|tilt|prometheus|busybox" >&2; exit 2 ;;
esac

apt=$(cd "$(dirname "$0")" && pwd)/apt.sh
dir=${XDG_CACHE_HOME:-$HOME/.cache}/rollcall/tools/$binary-$version
mkdir -p "$(dirname "$dir")"
exec 9>"$dir.lock"
flock 9
if [ ! -e "$dir/complete" ]; then
	echo "installing $binary $version into $dir" >&2
	rm -rf "$dir"
	if [ "$binary" = busybox ]; then
		mkdir -p "$dir/bin"
		# The cache belongs to the user, so apt's own user could not write to it.
		(cd "$dir" && "$apt" download -o APT::Sandbox::User="$(id -un)" busybox-static) >&2
		dpkg-deb -x "$dir"/busybox-static_*.deb "$dir/files"
		find "$dir/files" -type f -path '*/bin/busybox' -exec cp {} "$dir/bin" \;
	elif ! { [ -n "$conda" ] && command -v micromamba >/dev/null && micromamba create -q -y -p "$dir" --override-channels -c conda-forge "$conda=$version" >&2; }; then
		[ -n "$module" ] || { echo "tool.sh: $binary is only available from conda-forge; install micromamba" >&2; exit 1; }
		CGO_ENABLED=0 GOBIN=$dir/bin go install "$module@v$version"
	fi
	touch "$dir/complete"
fi
echo "$dir/bin/$binary"
