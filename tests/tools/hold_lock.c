/* hold_lock FILE: imitates a hung imap process. It takes a write lock (fcntl) on the whole file,
 * prints "held", and keeps the lock until it is killed. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = argc == 2 ? open(argv[1], O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0 || fcntl(fd, F_SETLKW, &lock) != 0) {
        perror("hold_lock");
        return 1;
    }
    printf("held\n");
    fflush(stdout);
    for (;;) {
        pause();
    }
}
