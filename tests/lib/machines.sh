# shellcheck shell=bash
# machines.sh: runs containers that act as machines, with systemd as their first process. Proofs
# source this file from the top folder.
#
#   machines_begin PREFIX         names the containers PREFIX-NAME and removes them when the script
#                                 ends. Exits with 77 without docker.
#   machines_end                  removes the containers now
#   machine NAME IMAGE OPTION...  starts a container with these docker options. If $SYSTEMD is
#                                 empty, the container has no systemd.
#   on MACHINE COMMAND            runs COMMAND in the machine's shell, as root
#   eventually SECONDS COMMAND... repeats COMMAND until it succeeds, and prints its last output on a
#                                 timeout. Waits $MQ_PATIENCE times as long.
#   systemd_up MACHINE            succeeds if the machine has booted
#   dovecot_before MACHINE 12|13  sets up Debian's Dovecot as an existing installation, with the
#                                 users anna and bo @example.org and some mail
#   fail TEXT, holds TEXT         print the result of a check; $failed counts the failures

machines_begin() {
    command -v docker >/dev/null && docker version >/dev/null 2>&1 || { echo "no docker daemon here"; exit 77; }
    docker/base-image.sh all || { echo "the base images could not be made"; exit 77; }
    RUN=$1 MACHINES=() SYSTEMD=yes failed=0
    trap machines_end EXIT
    trap 'exit 1' INT TERM
}

machines_end() {
    local machine
    for machine in "${MACHINES[@]}"; do docker rm -f "$RUN-$machine" >/dev/null 2>&1; done
    MACHINES=()
}

fail() { echo "DOES NOT HOLD: $*"; failed=$((failed + 1)); return 1; }
holds() { echo "holds: $*"; }
on() { docker exec -i "$RUN-$1" bash -c "$2"; }
eventually() {
    local until=$((SECONDS + $1 * ${MQ_PATIENCE:-1}))
    shift
    until "$@" >"$MQ_TMP/tried" 2>&1; do
        [[ $SECONDS -lt $until ]] || { cat "$MQ_TMP/tried"; return 1; }
        sleep 1
    done
}

machine() {
    local options=(--name "$RUN-$1" --hostname "$1" --tmpfs /run:exec --tmpfs /run/lock --tmpfs /tmp:exec "${@:3}")
    MACHINES+=("$1")
    if [[ -n $SYSTEMD ]]; then
        # When /proc is hidden, systemd needs SYS_PTRACE to write the map of a user namespace. On a
        # real machine it has this capability too.
        docker run -d "${options[@]}" --cap-add SYS_ADMIN --cap-add SYS_PTRACE --security-opt seccomp=unconfined --security-opt apparmor=unconfined \
            -e container=docker -e SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1 -v /sys/fs/cgroup:/sys/fs/cgroup:rw "$2" /sbin/init >/dev/null
    else
        docker run -d "${options[@]}" "$2" sleep infinity >/dev/null
    fi
}

# A service that a container cannot have does not matter: degraded is as good.
systemd_up() { [[ $(on "$1" 'systemctl is-system-running') =~ ^(running|degraded)$ ]]; }

dovecot_before() {
    local config='mail_location = maildir:~/Maildir
passdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
userdb {
  driver = passwd-file
  args = /etc/dovecot/users
}'
    [[ $2 == 12 ]] || config='dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
mail_driver = maildir
mail_path = ~/Maildir
passdb passwd-file {
  passwd_file_path = /etc/dovecot/users
}
userdb passwd-file {
  passwd_file_path = /etc/dovecot/users
}'
    # 2.4 wants its version before anything else.
    on "$1" "cat >/etc/dovecot/dovecot.conf" <<<"$config
ssl = no
log_path = /var/log/dovecot.log
first_valid_uid = 1
namespace inbox {
  inbox = yes
  separator = /
}
!include_try conf.d/zz-mailquorum.conf" || return 1
    on "$1" 'useradd -r -m -d /srv/vmail vmail && id=$(id -u vmail):$(id -g vmail)
        for user in anna bo; do echo "$user@example.org:{PLAIN}secret:$id::/srv/vmail/$user"; done >/etc/dovecot/users
        if [ -d /run/systemd/system ]; then systemctl restart dovecot; else dovecot; fi
        for i in 1 2 3; do printf "From: x@example.net\nSubject: message %d\n\nbody\n" $i | doveadm save -u anna@example.org -m INBOX || exit 1; done
        doveadm mailbox create -u anna@example.org Archive/2026'
}
