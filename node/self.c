#include "node/self.h"

#include "base/log_line.h"
#include "proto/net/loop.h"
#include "proto/net/notify.h"

void self_fail(struct self *self, enum status s, const char *message_id, const char *text)
{
    if (self->failed) {
        return;
    }
    log_error("event=node.failed message=%s status=%s text=\"%s\"", message_id, status_name(s),
              text);
    notify_send("STATUS=failed: %s: %s", message_id, text);
    self->failed = true;
    loop_stop(self->loop);
}

void self_begin_anew(struct self *self)
{
    self->failed = self->anew = true;
    loop_stop(self->loop);
}
