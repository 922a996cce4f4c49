#include "ctl/program.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/client/cert.h"
#include "ctl/client/plan.h"
#include "ctl/help.h"
#include "ctl/output/nagios.h"

static uint64_t timeout_of(const struct arguments *a)
{
    uint64_t usual = a->command->timeout_ms != 0 ? a->command->timeout_ms : CTL_TIMEOUT_MS;
    return a->options.timeout_ms != 0 ? a->options.timeout_ms : usual;
}

/* Nothing works after our certificate has expired, and the nodes do not see that coming. */
static void warn_of_certificate(struct ctl *c)
{
    char text[CERT_WARNING_SIZE];
    const struct tls_identity *own = caller_identity(c->caller);
    if (own != NULL && cert_warning(own, clock_wall_ms(&clock_system), text)) {
        fprintf(c->err, "clusterctl: warning: %s\n", text);
    }
}

static enum exit_code run(struct ctl *c)
{
    const struct command *command = c->arguments.command;
    enum status s = OK;
    c->shown_ms = caller_now_ms();
    c->deadline_at_ms = c->shown_ms + timeout_of(&c->arguments);
    if ((command->marks & COMMAND_OFFLINE) == 0) {
        /* A monitor needs its answer in time, however far the command has got. */
        c->patience_ms = c->arguments.options.nagios ? 0 : timeout_of(&c->arguments);
        ctl_limit_time(c);
        s = ctl_connect(c);
    }
    if (c->caller != NULL) {
        warn_of_certificate(c);
    }
    enum exit_code code = ctl_report(c, s == OK ? command->run(c) : s);
    mq__query_result__free_unpacked(c->layout_result, NULL);
    cluster_view_free(c->view);
    caller_close(c->caller);
    *c = (struct ctl){
        .arguments = c->arguments, .question = c->question, .out = c->out, .err = c->err};
    return code;
}

int ctl_main(int argc, char **argv, FILE *out, FILE *err)
{
    struct ctl *c = calloc(1, sizeof(*c));
    struct error e = {0};
    if (c == NULL) {
        return EXIT_BUG;
    }
    c->out = out;
    c->err = err;
    int code;
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        fprintf(out, "clusterctl %s\n", MAILQUORUM_VERSION);
        code = EXIT_HEALTHY;
    } else if (arguments_parse(argc, argv, &c->arguments, &e) != OK) {
        arguments_wish(argc, argv, &c->arguments.options);
        code = (int)ctl_report(c, ctl_usage(c, "%s", e.text));
    } else if (c->arguments.options.help) {
        help_print(c->arguments.command, c->arguments.noun, c->arguments.options.all, out);
        code = EXIT_HEALTHY;
    } else {
        code = (int)run(c);
    }
    if (c->question.hash[0] != '\0') {
        code = (int)(plan_ask(c) == OK ? run(c) : ctl_report(c, c->error.status));
    }
    if (fflush(out) != 0 || ferror(out) != 0) {
        fprintf(err, "clusterctl: the answer could not be written: %s\n", strerror(errno));
        code = code == EXIT_HEALTHY ? EXIT_BUG : code;
    }
    bool nagios = c->arguments.options.nagios && !c->arguments.options.help;
    free(c);
    return nagios ? (int)nagios_state((enum exit_code)code) : code;
}
