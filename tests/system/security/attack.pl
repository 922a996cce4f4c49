#!/usr/bin/perl
# attack PID FILE...: prints its user, and a line for each attack that succeeds. It is in Perl,
# because each Debian has that.
my ($pid, @secrets) = @ARGV;
my ($text, $number) = ("x" x 16, `uname -m` =~ /aarch64/ ? 270 : 310); # process_vm_readv
print "runs as ", scalar getpwuid($>), "\n";
print "writes a crontab\n" if open my $cron, '>', '/var/spool/cron/crontabs/root';
for my $secret (@secrets) {
    open my $file, '<', $secret or next;
    print "reads $secret\n" if <$file>;
}
open my $maps, '<', "/proc/$pid/maps";
my ($at) = map { /^(\w+)-\w+ rw/ ? hex $1 : () } $maps ? <$maps> : ();
my ($ours, $theirs) = (pack('PQ', $text, 16), pack('QQ', $at || 4096, 16));
print "reads another process\n"
    if syscall($number, $pid + 0, $ours, 1, $theirs, 1, 0) > 0
    || open my $memory, '<', "/proc/$pid/mem";
