/* Each question is one datagram, and brings the socket for its answers with it. */
#include "mailhost/process/helper_client.h"

#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

int helper_connect(const char *path)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    snprintf(a.sun_path, sizeof(a.sun_path), "%s", path);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof(a)) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* fds: the descriptors that go with the question. This function sets the first one. */
static int send_order(int helper, const struct doveadm_question *q, int fds[], size_t fds_n)
{
    int ends[2];
    size_t size = fds_n * sizeof(int);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return -1;
    }
    fds[FD_FEED] = ends[1];
    union helper_control control = {.header = {CMSG_LEN(size), SOL_SOCKET, SCM_RIGHTS}};
    struct iovec v = {(void *)q, sizeof(*q)};
    struct msghdr m = {.msg_iov = &v,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = CMSG_SPACE(size)};
    memcpy(CMSG_DATA(&control.header), fds, size);
    bool sent = sendmsg(helper, &m, MSG_NOSIGNAL | MSG_DONTWAIT) == sizeof(*q);
    close(ends[1]);
    if (!sent) {
        close(ends[0]);
        return -1;
    }
    return ends[0];
}

int helper_send(int helper, const struct doveadm_question *q, const int pipes[3], int file)
{
    int fds[FDS_MAX] = {-1, pipes[0], pipes[1], pipes[2], file};
    return send_order(helper, q, fds, file >= 0 ? FDS_MAX : FD_FILE);
}

int helper_send_for_worker(int helper, enum doveadm_ask kind)
{
    int fds[] = {-1};
    return send_order(helper, &(struct doveadm_question){.ask = kind}, fds, 1);
}

bool helper_ended(int helper)
{
    char byte;
    return recv(helper, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0; /* it never sends anything */
}
