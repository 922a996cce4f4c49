# shellcheck shell=bash
# debian13.sh: the same test with the mail servers of Debian 13, in a container. Sourced from the
# top folder.
#
#   debian13_run TARGETS COMMAND
#                         builds TARGETS from this tree in a fresh container, and runs COMMAND
#                         there, in /src. $MQ_BUILD is that release build. Returns the code of
#                         COMMAND.

debian13_run() {
    local targets=$1 command=$2 id code
    docker/base-image.sh 13 || return 1
    # Some tests replace a file of the system for one program: unshare and mount --bind.
    # Volumes, because programs start several times more slowly from fuse-overlayfs.
    id=$(docker create -v /usr -v /src -v /tmp --shm-size 1g --cap-add SYS_ADMIN --security-opt seccomp=unconfined --security-opt apparmor=unconfined -e MQ_SEED -e MQ_FULL -e MQ_PATIENCE -e MQ_BUILD=/src/build/release -e MQ_TMP=/tmp/out -e MQ_MAIL_TMP=/dev/shm -w /src mailquorum-base:13 bash -c "
        mkdir /tmp/out && { tools/install-deps.sh build && tools/install-deps.sh demo && apt-get install -y mount dovecot-sieve iproute2; } >/tmp/deps 2>&1 || { tail -n 20 /tmp/deps; exit 1; }
        cmake --preset release >/dev/null && cmake --build --preset release --target $targets >/tmp/log 2>&1 || { tail -n 20 /tmp/log; exit 1; }
        echo \"Dovecot \$(dovecot --version)\" && $command")
    tar -c --exclude=./build --exclude=./.git --transform 's,^\.,src,' . | docker cp - "$id:/"
    docker start -a "$id"
    code=$(docker wait "$id")
    docker rm -v "$id" >/dev/null
    return "$code"
}
