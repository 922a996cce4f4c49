#!/bin/bash
# build-deb.sh [DIR]: builds the packages mailquorumd, mailfeed and clusterctl for the Debian
# release that it runs on. The packages go to DIR (default build/deb).
#
# The script builds in a copy of the sources, and any user can run it.
# `tools/install-deps.sh package` installs what it needs. The version comes from debian/changelog.
# If dpkg-buildpackage fails, the script fails and prints the last lines of its output.
set -euo pipefail
cd "$(dirname "$0")/.."

die() { printf 'build-deb: %s\n' "$@" >&2; exit 1; }

out=${1:-build/deb}
mkdir -p "$out"
out=$(cd "$out" && pwd)
command -v dpkg-buildpackage >/dev/null && command -v dh >/dev/null ||
    die "dpkg-buildpackage or debhelper is missing. What to do: tools/install-deps.sh package"
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy/mailquorum"
tar -c --exclude=./build --exclude=./.git . | tar -x -C "$copy/mailquorum"
if ! (cd "$copy/mailquorum" && dpkg-buildpackage -b -us -uc) >"$copy/log" 2>&1; then
    tail -n 40 "$copy/log" >&2
    die "dpkg-buildpackage failed (above)"
fi
rm -f "$out"/*.deb "$out"/*.buildinfo "$out"/*.changes
mv "$copy"/*.deb "$copy"/*.buildinfo "$copy"/*.changes "$out/"
printf '%s\n' "$out"/*.deb | grep -v dbgsym
