#include "ctl/cli/exit_code.h"

const struct exit_row exit_rows[] = {
    {EXIT_HEALTHY, "all is well, or done"},
    {EXIT_BUG, "a bug in Mailquorum"},
    {EXIT_DEGRADED, "something is wrong, but the cluster serves"},
    {EXIT_CRITICAL, "something does not work, or is damaged"},
    {EXIT_NO_QUORUM, "no majority confirms the view, or it is old"},
    {EXIT_REFUSED, "refused; nothing changed, unless the message says so"},
    {EXIT_PLAN_STALE, "the cluster has changed since the plan; make a new one"},
    {EXIT_NOT_CONFIRMED, "not confirmed; nothing changed"},
    {EXIT_PARTLY, "only a part is done"},
    {EXIT_TIMED_OUT, "no answer in time: it may still succeed"},
    {EXIT_UNREACHABLE, "no node can be reached"},
    {EXIT_DENIED, "the certificate is not accepted, or has no right to do this"},
    {EXIT_VERSION, "the versions do not fit"},
    {EXIT_USAGE, "the command line is wrong"},
    {EXIT_CONFIG, "the configuration is missing or wrong"},
};
const size_t exit_rows_n = sizeof(exit_rows) / sizeof(exit_rows[0]);

const char *exit_text(enum exit_code code)
{
    for (size_t i = 0; i < exit_rows_n; i++) {
        if (exit_rows[i].code == code) {
            return exit_rows[i].text;
        }
    }
    return "";
}

enum exit_code exit_code_of(enum status s)
{
    switch (s) {
        case OK:
            return EXIT_HEALTHY;
        case STATUS_UNREACHABLE:
        case STATUS_CLOSED:
            return EXIT_UNREACHABLE;
        case STATUS_DENIED:
        case STATUS_TLS:
        case STATUS_WRONG_CLUSTER:
        case STATUS_WRONG_NODE:
            return EXIT_DENIED;
        case STATUS_VERSION:
            return EXIT_VERSION;
        case STATUS_PLAN_STALE:
            return EXIT_PLAN_STALE;
        case STATUS_NOT_CONFIRMED:
            return EXIT_NOT_CONFIRMED;
        case STATUS_UNKNOWN_OUTCOME:
        case STATUS_TIMEOUT:
            return EXIT_TIMED_OUT;
        case STATUS_NO_QUORUM:
            return EXIT_NO_QUORUM;
        case STATUS_NO_LEADER:
        case STATUS_CORRUPT:
            return EXIT_CRITICAL;
        case STATUS_NO_MEMORY:
        case STATUS_INTERNAL:
            return EXIT_BUG;
        default:
            return EXIT_REFUSED;
    }
}
