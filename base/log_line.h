/* Structured log lines: event=peer.connected shard=3 peer=7 took_ms=41
 *
 * Each line has one fact on which an operator could act: the name of the event, then values. Lines
 * go to stderr, and journald adds time and unit. If the environment has MQ_LOG_TIME, each line
 * begins with the time. If stderr goes to the journal, the line has its priority, so that
 * `journalctl -p warning` finds it. A line is cut at 1,000 bytes.
 *
 * A text that is put in with %s stays in its field, whoever chose it: quotes, backslashes and
 * hidden characters are escaped as in JSON (\" \\ \u000a), and blanks too where the field has no
 * quotes. */
#ifndef MQ_BASE_LOG_LINE_H
#define MQ_BASE_LOG_LINE_H

enum log_level { LOG_LEVEL_DEBUG, LOG_LEVEL_INFO, LOG_LEVEL_WARN, LOG_LEVEL_ERROR };

/* Default INFO. */
void log_line_set_level(enum log_level level);
/* Tests and the simulator take the lines away from stderr; NULL puts them back. */
void log_line_set_sink(void (*sink)(void *arg, enum log_level level, const char *line), void *arg);

/* The format may have %s, %c, %d, %u and %x, with flags, width, precision, l, ll and z. */
void log_line(enum log_level level, const char *format, ...) __attribute__((format(printf, 2, 3)));

#define log_debug(...) log_line(LOG_LEVEL_DEBUG, __VA_ARGS__)
#define log_info(...)  log_line(LOG_LEVEL_INFO, __VA_ARGS__)
#define log_warn(...)  log_line(LOG_LEVEL_WARN, __VA_ARGS__)
#define log_error(...) log_line(LOG_LEVEL_ERROR, __VA_ARGS__)

#endif
