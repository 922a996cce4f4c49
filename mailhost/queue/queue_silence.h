/* Finds out whether the log that is read belongs to this Postfix at all. Every message that leaves
 * a queue leaves lines under the name of its instance. If messages vanish and there are no such
 * lines, it is another log: an old one from before the journal, or one of another name. Pure. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_SILENCE_H
#define MQ_MAILHOST_QUEUE_QUEUE_SILENCE_H

#include <stdbool.h>
#include <stdint.h>

#define QUEUE_SILENCE_SWEEPS 3u

struct queue_silence { /* zeroed: nothing is known */
    uint64_t ours;     /* lines, at the last sweep */
    unsigned sweeps;   /* since the last line: sweeps that found messages vanished */
};

/* A complete sweep has ended. ours: lines of this instance so far; vanished: messages that this
 * sweep has closed and no line explains. true: the log is wordless. */
bool queue_silence_sweep(struct queue_silence *s, uint64_t ours, uint32_t vanished);

#endif
