#!/bin/bash
# The repository contains nothing of the machine on which it was written: no path, no package or
# image registry, no key and no certificate. The installer takes the mirror from apt's
# configuration.
source "$(dirname "$0")/lib/house.bash"

mapfile -t files < <(our_files)

# A letter in brackets keeps this file from finding itself. Debian's package of Docker has the name
# of a registry, and one test installs it.
{ grep -nHIE \
    -e '/wor[k]/[a-z.]' -e '/tmp/[b]uild-' -e '/tmp/[b]ash_jobs' -e '/home/[a-z]+/' -e '/roo[t]/' \
    -e '(deb|snapshot|security)\.[d]ebian\.org|[p]ypi\.org|files\.[p]ythonhosted' \
    -e 'registry\.[n]pmjs|[d]ocker\.io|[g]hcr\.io|[q]uay\.io|[g]cr\.io|pkg\.[d]ev' \
    -e 'proxy\.[g]olang\.org|crates\.[i]o' -e 'BEGIN [A-Z ]*PRIVATE [K]EY' \
    -- "${files[@]}" /dev/null | grep -v ' dbus [d]ocker\.io docker-compose iptables$' || true; } |
    sed -E 's/^([^:]*:[0-9]+):(.{0,100}).*/\1: names this machine or a registry: \2/' |
    verdict "${#files[@]}"
