# shellcheck shell=bash
# debian13.sh: the same proof with the mail servers of Debian 13, in a container. Sourced from the
# top folder.
#
#   debian13_run LOG TARGETS VARIABLES COMMAND   builds TARGETS (a release build, in build/release)
#                                                from this tree in a fresh container,
#                         and runs COMMAND there, in /src. VARIABLES: names of variables that it
#                         gets. What it says is shown, and in LOG. Ends with the code of COMMAND.
#                         77: there is no docker here, or no image; DEBIAN13_WHY says so
#   debian13_too COMMAND  runs COMMAND here, and then there; $MQ_BUILD has the programs. Its last
#                         line has both verdicts. 77: it cannot run here
#   debian13_dovecot      prints a directory with dovecot, doveadm and dovecot-lda of Dovecot 2.4.
#                         They run on this machine, beside its own, with the /usr of Debian 13.
#                         Needs root and docker. The directory stays in build/ for the next time

debian13_run() {
    local log=$1 targets=$2 variables=$3 command=$4 id code name arguments=()
    docker version >/dev/null 2>&1 || { DEBIAN13_WHY="no docker daemon here"; return 77; }
    docker/base-image.sh 13 >"$log" 2>&1 || { DEBIAN13_WHY="the base image could not be made: $(tail -n 1 "$log")"; return 77; }
    for name in $variables; do arguments+=(-e "$name=${!name-}"); done
    # Some tests replace a file of the system for one program: unshare and mount --bind.
    # Volumes, because programs start several times more slowly from fuse-overlayfs.
    id=$(docker create -v /usr -v /src -v /tmp --shm-size 1g --cap-add SYS_ADMIN --security-opt seccomp=unconfined --security-opt apparmor=unconfined "${arguments[@]}" -e MQ_TMP=/tmp/out -e MQ_MAIL_TMP=/dev/shm -w /src mailquorum-base:13 bash -c "
        mkdir /tmp/out && { tools/install-deps.sh build && tools/install-deps.sh demo && apt-get install -y mount dovecot-sieve; } >/tmp/deps 2>&1 || { tail -n 20 /tmp/deps; exit 1; }
        cmake --preset release >/dev/null && cmake --build --preset release --target $targets >/tmp/log 2>&1 || { tail -n 20 /tmp/log; exit 1; }
        echo \"Dovecot \$(dovecot --version)\" && $command")
    tar -c --exclude=./build --exclude=./.git --transform 's,^\.,src,' . | docker cp - "$id:/"
    docker start -a "$id" 2>&1 | tee "$log" | sed 's/^/  debian 13: /'
    code=$(docker wait "$id")
    docker rm -v "$id" >/dev/null
    return "$code"
}

debian13_too() {
    local here there
    bash -c "$1" 2>&1 | tee "$MQ_TMP/here"
    here=${PIPESTATUS[0]}
    [[ $here -ne 77 ]] || return 77
    debian13_run "$MQ_TMP/there" 'mailquorumd mailfeed clusterctl' MQ_SEED "export MQ_BUILD=/src/build/release && $1"
    there=$?
    [[ $there -eq 77 ]] || DEBIAN13_WHY=$(tail -n 1 "$MQ_TMP/there")
    echo "Dovecot $(dovecot --version | cut -d' ' -f1): $(tail -n 1 "$MQ_TMP/here"); Debian 13: $DEBIAN13_WHY"
    [[ $here -eq 0 && ($there -eq 0 || $there -eq 77) ]]
}

debian13_dovecot() {
    local dir=$PWD/build/dovecot-2.4 id code program
    if [[ ! -d $dir/bin ]]; then
        docker/base-image.sh 13 >&2 && rm -rf "$dir" && mkdir -p "$dir" || return 1
        id=$(docker create -e DEBIAN_FRONTEND=noninteractive mailquorum-base:13 bash -c \
            'apt-get update && apt-get install -y dovecot-imapd dovecot-lmtpd dovecot-sieve') || return 1
        docker start -a "$id" >"$dir/log" 2>&1 && docker cp "$id:/usr" - | tar -x -C "$dir"
        code=$?
        docker rm "$id" >/dev/null
        [[ $code -eq 0 ]] || { tail "$dir/log" >&2; return 1; }
        mkdir "$dir/bin"
        for program in sbin/dovecot bin/doveadm lib/dovecot/dovecot-lda; do
            cat >"$dir/bin/${program##*/}" <<END
#!/bin/sh
exec unshare -m sh -c 'mount --bind $dir/usr /usr && exec /usr/$program "\$@"' - "\$@"
END
        done
        chmod 755 "$dir"/bin/*
    fi
    echo "$dir/bin"
}
