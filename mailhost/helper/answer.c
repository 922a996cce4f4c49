#include "mailhost/helper/answer.h"

#include <string.h>
#include <unistd.h>

bool helper_answer(int feed, struct iovec *parts, size_t parts_n, int fd)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(fd))];
    } control = {.header = {CMSG_LEN(sizeof(fd)), SOL_SOCKET, SCM_RIGHTS}};
    struct msghdr m = {.msg_iov = parts, .msg_iovlen = parts_n};
    if (fd >= 0) {
        memcpy(CMSG_DATA(&control.header), &fd, sizeof(fd));
        m.msg_control = control.bytes;
        m.msg_controllen = CMSG_SPACE(sizeof(fd));
    }
    bool sent = sendmsg(feed, &m, MSG_NOSIGNAL) >= 0;
    if (fd >= 0) {
        close(fd);
    }
    return sent;
}
