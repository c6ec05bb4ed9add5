#!/usr/bin/env bash
# notes.sh VERSION: prints the changelog's section for a version, such as v1.2.3. A prerelease,
# such as v1.2.3-rc.1, gets the section Unreleased.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ -n "${1:-}" ] || { echo "usage: make release-notes VERSION=v1.2.3" >&2; exit 2; }
section=${1#v}
[[ $section != *-* ]] || section=Unreleased
notes=$(awk -v section="$section" '/^## / {inside = ($2 == section); next} inside' CHANGELOG.md)
[ -n "$notes" ] || { echo "CHANGELOG.md has no section \"## $section\": rename the section Unreleased before you tag $1" >&2; exit 2; }
echo "$notes"
