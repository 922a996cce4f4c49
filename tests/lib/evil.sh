# shellcheck shell=bash
# evil.sh: hostile names in a running cluster, and every screen of clusterctl that shows them.
# Sourced after cluster.sh; the cluster has a shard `mail`. `few`: only some of the names.
#
#   evil_submit TOOLS DIR all|few    mailboxes, a queue, a feed's problems (TOOLS/evil), users and
#                                    dictionary entries
#   evil_look DIR all|few FORMAT...  each command that reads, as table wide json ndjson csv nagios
#   evil_judge DIR                   prints what is wrong in DIR/look; fails when anything is
#   evil_logs FILE...                the same for logs: each line has only its writer's fields

EVIL_NAMES=tests/lib/evil-names.txt
evil_names_() { if [[ $1 == all ]]; then cat "$EVIL_NAMES"; else sed -n '1p;5p;8p;15p' "$EVIL_NAMES"; fi; }

evil_submit() {
    local tools=$1 dir=$2 line name n=0
    cluster_user anna mail && cluster_ctl queue assign mx1 mail >"$dir/assign" 2>&1 || { cat "$dir/assign"; return 1; }
    while IFS= read -r line; do
        printf -v name %b "$line"
        n=$((n + 1))
        cluster_ctl user assign -- "$name" mail >>"$dir/assign" 2>&1
        printf %s "$name" | cluster_ctl dict set --user anna -- evil "k$n" - >>"$dir/assign" 2>&1
    done < <(evil_names_ "$3")
    cluster_feed mx1 beijing evil-store bj1 >"$dir/assign" 2>&1 || { cat "$dir/assign"; return 1; }
    "$tools/evil" "$(cluster_address bj1)" "$CLUSTER_CA" "$CLUSTER_DIR/hosts/mx1.crt" "$CLUSTER_DIR/hosts/mx1.key" mx1
}

# What reads, and what refuses a name: one line each, words parted by tabs.
evil_commands_() {
    local line name
    printf '%s\n' status 'status --local' members shards lag 'lag --eta' 'explain mail' events verify \
        'mailbox list anna' 'feed list' 'feed show' 'store list' 'report lost-site beijing' 'queue list' 'queue list mx1' \
        'queue show mx1 E1' 'queue show mx1 E30' 'op list' 'config get' 'doctor settings' \
        'complete -- explain' | tr ' ' '\t'
    while IFS= read -r line; do
        printf -v name %b "$line"
        [[ $name != *[$'\n\t']* ]] || continue
        printf 'mailbox\tshow\tanna\t--\t%s\n' "$name"
        printf 'user\tshow\t--\t%s\n' "$name"
    done < <(evil_names_ "$1")
    printf 'dict\tget\tevil\tk%d\t--user\tanna\n' 1 2 3 4
}

evil_look() {
    local dir=$1 which=$2 command words format n=0
    shift 2
    mkdir -p "$dir/look"
    while IFS= read -r command; do
        IFS=$'\t' read -ra words <<<"$command"
        n=$((n + 1))
        for format in "$@"; do
            case $format in
                table) set_=() ;;
                nagios) set_=(--nagios) ;;
                *) set_=(-o "$format") ;;
            esac
            [[ ${words[0]} != complete ]] || set_=()
            # a name as an argument: in the formats of people and of programs, not in all
            [[ ${#words[@]} -lt 4 || $format == table || $format == json ]] || continue
            # a flag behind -- would be a name
            cluster_ctl "${set_[@]}" "${words[@]}" >"$dir/look/$n.$format" 2>"$dir/look/$n.$format-errors" </dev/null
            printf '%s\n' "$command" >"$dir/look/$n.command"
        done
    done < <(evil_commands_ "$which")
    EVIL_LOOKS=$n
}

evil_judge() {
    perl -e '
        use Encode;
        my $bad = 0;
        sub bad { my ($file, $why, $text) = @_; $bad++; $text =~ s/([^ -~])/sprintf "\\x{%x}", ord $1/ge; print "$file: $why: ", substr($text, 0, 200), "\n" }
        for my $file (@ARGV) {
            next if $file =~ /command$/;
            open my $f, "<:raw", $file or die;
            local $/; my $raw = <$f>; my $text = eval { decode("UTF-8", $raw, Encode::FB_CROAK) };
            if (!defined $text) { bad($file, "no UTF-8", $raw); next }
            $text =~ s/\r\n/\n/g if $file =~ /csv$/;
            $text =~ s/\t// if $file =~ /table$/ && $text =~ /^[a-z-]+\t$/m; # completion
            bad($file, "a hidden character", $1) if $text =~ /(.{0,40}[\x00-\x08\x0b-\x1f\x7f-\x9f\x{61c}\x{200e}\x{200f}\x{2028}-\x{202e}\x{2066}-\x{2069}].{0,20})/;
            bad($file, "an advice of others", $1) if $text =~ /^\s*((?:next|what to do|do not|undo|to do it): .*(?:curl|sudo|reboot|evil).*)/m;
            bad($file, "an advice of others", $1) if $text =~ /("(?:hint|do_not)": ?"[^"]*(?:curl|sudo|reboot|evil)[^"]*")/;
            bad($file, "a forged line", $1) if $text =~ /^((?:event=|RED MQ-FORGED).*)/m;
            bad($file, "more than one line, or its own numbers", $text) if $file =~ /nagios$/ && ($text =~ /\n./ || $text =~ /\|/);
            next if $file !~ /csv$/;
            while ($text =~ /\G(?:"((?:[^"]|"")*)"|([^",\n]*))[,\n]/g) {
                my $cell = defined $1 ? $1 : $2;
                bad($file, "a formula", $cell) if $cell =~ /^[=+\-@\x{ff1d}\x{ff0b}\x{ff0d}\x{ff20}]/ && $cell !~ /^[-+]?[0-9.]*$/;
            }
        }
        exit($bad > 0)' "$1"/look/*
}

evil_logs() {
    perl -e '
        use Encode;
        my ($bad, $lines) = (0, 0);
        for my $file (@ARGV) {
            open my $f, "<:raw", $file or die;
            while (my $raw = <$f>) {
                chomp $raw; $lines++;
                my $text = eval { decode("UTF-8", my $copy = $raw, Encode::FB_CROAK) };
                my $whole = length($raw) < 990; # a longer one is cut
                (my $bare = $text // "") =~ s/"(?:[^"\\]|\\.)*"//g; # without what stands inside quotes
                my $ok = defined $text && $text !~ /[\x00-\x1f\x7f-\x9f\x{61c}\x{200e}\x{200f}\x{2028}-\x{202e}\x{2066}-\x{2069}]/ &&
                    (!$whole || $text =~ /^event=[a-z_.]+(?: [a-z0-9_]+=(?:"(?:[^"\\]|\\.)*"|[^" ]*))*$/) && $bare !~ /^event=node\.failed| user=root/;
                next if $ok;
                $bad++; $raw =~ s/([^ -~])/sprintf "\\x%02x", ord $1/ge; print "$file: $raw\n" if $bad < 20;
            }
        }
        print "$lines lines of logs\n";
        exit($bad > 0)' "$@"
}
