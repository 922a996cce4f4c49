#include "mailhost/shadow/door.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "mailhost/process/helper_client.h"

void door_init(struct door *d, int helper, int answer_s)
{
    *d = (struct door){
        .helper = helper, .worker = -1, .answer_s = answer_s, .turn = PTHREAD_MUTEX_INITIALIZER};
}

static void hang_up(struct door *d)
{
    if (d->worker >= 0) {
        close(d->worker);
    }
    d->worker = -1;
}

void door_deinit(struct door *d)
{
    hang_up(d);
}

static enum status exchange(struct door *d, const struct door_order *o, int *out_fd)
{
    union helper_control control;
    int32_t error;
    struct iovec v = {&error, sizeof(error)};
    struct msghdr m = {.msg_iov = &v,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = out_fd != NULL ? sizeof(control.bytes) : 0};
    ssize_t n = send(d->worker, o, sizeof(*o), MSG_NOSIGNAL);
    while (n > 0 && (n = recvmsg(d->worker, &m, MSG_CMSG_CLOEXEC)) < 0 && errno == EINTR) {
        n = 1;
    }
    if (n != sizeof(error)) {
        return STATUS_CLOSED;
    }
    if (error != 0) {
        return error == ENOTSOCK ? STATUS_UNREACHABLE : status_from_errno(error);
    }
    if (out_fd != NULL && CMSG_FIRSTHDR(&m) == NULL) {
        return STATUS_NO_FILES;
    }
    if (out_fd != NULL) {
        memcpy(out_fd, CMSG_DATA(&control.header), sizeof(*out_fd));
    }
    return OK;
}

enum status door_ask(struct door *d, enum door_task task, const char *id, int *out_fd)
{
    struct door_order o = {.task = task};
    struct timeval wait = {.tv_sec = d->answer_s};
    snprintf(o.id, sizeof(o.id), "%s", id);
    pthread_mutex_lock(&d->turn);
    if (d->worker < 0) {
        d->worker = helper_send_for_worker(d->helper, DOVEADM_QUEUE);
        (void)setsockopt(d->worker, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof(wait));
    }
    enum status s = exchange(d, &o, out_fd);
    /* The queue directory may be another one by now. */
    if (s != OK && (s != STATUS_NOT_FOUND || task == DOOR_LISTEN)) {
        hang_up(d);
    }
    pthread_mutex_unlock(&d->turn);
    return s;
}
