#!/usr/bin/env bash
# apt.sh ARGUMENT...: runs apt-get without questions. If that fails, as on a host whose package lists
# are missing or old, it updates the lists and runs it again.
set -euo pipefail

# Test cases run beside each other, and apt-get fails at once while another one updates or installs.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/rollcall
mkdir -p "$cache"
exec 9>"$cache/apt.lock"
flock 9

# A service that a package starts must not inherit the lock.
get() { apt-get -qq -y -o APT::Install-Recommends=false "$@" 9>&-; }
get "$@" 2>/dev/null || { get update && get "$@"; }
