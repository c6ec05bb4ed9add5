#!/usr/bin/env bash
# bench-cold.sh: measures a first `make demo` of the last commit and of version 0.3.0, and prints the time
# of each phase and the ratio of the total times. Each run has a copy of its commit
# and empty caches, in a directory that is removed afterwards. Ctrl-C prints the phases so far.
#
# AGAINST is another commit to compare with, "source" for the last commit with Kubernetes built from
# source, or "none". TEST=1 also runs the last commit's first `make test` while its demo is still up.
#
# CPU time is the whole host's, so nothing else should run. Results are the files that Go has added
# to its cache, mostly compiled packages.
set -euo pipefail
cd "$(dirname "$0")/.."
target=1
against=${AGAINST:-e28d76e}
[[ $against =~ ^(source|none)$ ]] || git rev-parse -q --verify "$against^{commit}" >/dev/null ||
	{ echo "error: this clone has no commit $against; run git fetch --unshallow, or set AGAINST" >&2; exit 2; }
kubernetes=source
! command -v micromamba >/dev/null || kubernetes=prebuilt
top=$(mktemp -d "${TMPDIR:-/tmp}/rollcall-cold.XXXXXX")
dir=$top/run
export ROLLCALL_CLUSTER=rollcall-cold XDG_CACHE_HOME=$dir/cache GOPATH=$dir/go GOMODCACHE=$dir/go/pkg/mod GOCACHE=$dir/build
export MAMBA_ROOT_PREFIX=$dir/mamba CONDA_PKGS_DIRS=$dir/mamba/pkgs
unset KUBE_CONTEXT IMAGES ARGO VERBOSE ROLLCALL_STATE ROLLCALL_DEMO_CHAIN MAKEFLAGS

# mark RUN PHASE records seconds, CPU seconds and results at the start of a phase.
mark() {
	printf '%(%s)T %s %s %s\n' -1 \
		"$(awk -v hz="$(getconf CLK_TCK)" '/^cpu /{printf "%d", ($2 + $3 + $4) / hz}' /proc/stat)" \
		"$(find "$GOCACHE" -name '*-a' | wc -l)" "$2" >>"$top/$1"
}

# show RUN prints the phases of that run.
show() {
	awk -v title="$1 run" '
		NR == 1 { first = $0; print "\n" title "\n    wall        CPU  results  phase" }
		NR > 1 { row($1 - at, $2 - cpu, $3 - results, what) }
		{ at = $1; cpu = $2; results = $3; $1 = $2 = $3 = ""; sub(/^ +/, ""); what = $0 }
		END { split(first, f, " "); row(at - f[1], cpu - f[2], results - f[3], "total") }
		function row(s, c, r, w) { printf "%5d:%02d %6.1f min %8d  %s\n", int(s / 60), s % 60, c / 60, r, w }
	' "$top/$1"
}

# seconds RUN prints the total time of that run.
seconds() { awk 'NR == 1 { first = $1 } { last = $1 } END { print last - first }' "$top/$1"; }

remove_run() {
	local code=0
	[ -d "$dir" ] || return 0
	[ ! -x "$dir/rollcall/bin/cluster" ] || make -s -C "$dir/rollcall" down || code=1
	chmod -R u+w "$dir"
	rm -rf "$dir"
	return "$code"
}

running=
# measure RUN COMMIT KUBERNETES
measure() {
	mkdir -p "$GOCACHE"
	git -c advice.detachedHead=false clone -q . "$dir/rollcall"
	git -C "$dir/rollcall" checkout -q --detach "$(git rev-parse "$2")"
	echo "$1 run: $(git rev-parse --short "$2") with KUBERNETES=$3"
	running=$1
	mark "$1" "starting make"
	KUBERNETES=$3 make --no-print-directory -C "$dir/rollcall" demo 2>&1 | while IFS= read -r line; do
		[[ $line != "==> "* ]] || mark "$1" "${line#==> * }"
		printf '%s\n' "$line"
	done
	mark "$1" end
	running=
	if [ "$1" = current ] && [ -n "${TEST:-}" ]; then
		KUBERNETES=$3 make --no-print-directory -C "$dir/rollcall" test
	fi
	remove_run
}

end() {
	code=$?
	trap - EXIT INT TERM
	[ -z "$running" ] || mark "$running" end
	for run in current reference; do
		[ ! -e "$top/$run" ] || show "$run"
	done
	if [ "$code" = 0 ] && [ -e "$top/reference" ]; then
		awk -v a="$(seconds current)" -v b="$(seconds reference)" -v against="$against" -v target="$target" 'BEGIN {
			printf "\ntotal time of make demo, over that of %s: %.2f (%d s over %d s); target: at most %s, %s\n", against, a / b, a, b, target, a / b <= target ? "met" : "MISSED"
		}'
	fi
	remove_run || code=1
	rm -rf "$top"
	exit "$code"
}
trap end EXIT
trap 'exit 130' INT TERM

# The first run installs missing Debian packages for both, so this order cannot flatter the ratio.
measure current HEAD "$kubernetes"
case $against in
none) ;;
source) measure reference HEAD source ;;
*) measure reference "$against" "$kubernetes" ;;
esac
