/* Runs PROGRAM with the directory USR as its /usr. debian13.py builds it for each program.
 * unshare(1) and mount(8) would need as much processor time as a doveadm itself. */
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    if (argc > 0 && unshare(CLONE_NEWNS) == 0 &&
        mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
        mount(USR, "/usr", NULL, MS_BIND, NULL) == 0) {
        argv[0] = PROGRAM;
        execv(PROGRAM, argv);
    }
    perror(PROGRAM);
    return 127;
}
