/* Each line of `doveadm who -1` has user, service, pid and the address of the client. Dovecot 2.4
 * also lists the sessions of its proxy, and adds their destination. */
#include "mailhost/helper/drain.h"

#include <search.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mailhost/helper/doveadm_command.h"

struct session {
    const char *user, *client;
    bool delivers;
};

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

static bool add_name(void **tree, const char *name)
{
    char *copy = strdup(name);
    return copy != NULL && tsearch(copy, tree, by_name) != NULL;
}

/* false: this session cannot change mail for a client. */
static bool parse(char *line, struct session *out)
{
    const char *field[5] = {"", "", "", "", ""};
    for (unsigned i = 0; i < 5 && line != NULL; i++) {
        field[i] = strsep(&line, "\t");
    }
    *out = (struct session){field[0], field[3], strcmp(field[1], "lmtp") == 0};
    return out->delivers ||
           (field[3][0] != '\0' && field[4][0] == '\0' && strcmp(field[1], "doveadm") != 0);
}

/* With the address of the client, a kick spares the deliveries and the feed's sessions. Dovecot 2.3
 * needs -f for a process that also has other users; in 2.4 that option means something else. */
static bool kick(struct doveadm_server *s, const struct session *x, bool is_2_3)
{
    char said[256];
    return doveadm_server_spawn(
        s, is_2_3 ? WORDS("kick", "-f", x->user, x->client) : WORDS("kick", x->user, x->client),
        STDOUT_FILENO, said, sizeof(said));
}

/* user: NULL for all. *out_lines points into s->answer, behind the heading. */
static bool who(struct doveadm_server *s, const char *user, char **out_lines, bool *out_is_2_3)
{
    if (!doveadm_server_spawn(s, WORDS("-f", "tab", "who", "-1", "--", user), STDOUT_FILENO,
                              s->answer, sizeof(s->answer)) ||
        strlen(s->answer) == ANSWER_MAX) {
        return false;
    }
    *out_lines = s->answer;
    *out_is_2_3 = strstr(strsep(out_lines, "\n"), "\tproto\t") != NULL;
    return true;
}

bool drain_kick(struct doveadm_server *s)
{
    char *rest, *line;
    bool is_2_3;
    if (!who(s, s->user, &rest, &is_2_3)) {
        return doveadm_server_fail(s, DSYNC_FAILED, "doveadm who has failed");
    }
    for (struct session x; (line = strsep(&rest, "\n")) != NULL;) {
        if (parse(line, &x) && !x.delivers && strcmp(x.user, s->user) == 0 &&
            !kick(s, &x, is_2_3) &&
            s->exit_code != DOVEADM_EX_NOTFOUND) { /* then the session has ended meanwhile */
            return doveadm_server_fail(
                s, DSYNC_FAILED,
                "doveadm kick has failed with exit code %d; try it by hand on that host",
                s->exit_code);
        }
    }
    return true;
}

/* Dovecot 2.3 knows the destination by its name, and 2.4 by its address. A failure must not keep
 * a switchover waiting. */
static void kick_passed_on(struct doveadm_server *s, const struct route_host *to, bool is_2_3)
{
    char said[256];
    (void)doveadm_server_spawn(s, WORDS("proxy", "kick", "-h", is_2_3 ? to->name : to->address),
                               STDOUT_FILENO, said, sizeof(said));
}

/* The process ends after this call, so nothing is freed. */
bool drain_users(struct doveadm_server *s, FILE *users, const struct route_host *lost, FILE *out)
{
    char name[USER_NAME_MAX + 2];
    void *wanted = NULL;
    unsigned kicks = 0;
    while (fgets(name, sizeof(name), users) != NULL) {
        name[strcspn(name, "\n")] = '\0';
        if (!add_name(&wanted, name)) {
            return false;
        }
    }
    char *rest, *line;
    bool is_2_3;
    if (!who(s, NULL, &rest, &is_2_3)) {
        return false;
    }
    if (lost != NULL) {
        kick_passed_on(s, lost, is_2_3);
    }
    for (struct session x; (line = strsep(&rest, "\n")) != NULL;) {
        if (!parse(line, &x) || tfind(x.user, &wanted, by_name) == NULL) {
            continue;
        }
        fprintf(out, "%s\n", x.user);
        if (!x.delivers && kicks++ < DRAIN_KICKS_MAX && fork() == 0) {
            _exit(!kick(s, &x, is_2_3));
        }
    }
    while (wait(NULL) > 0) {
    }
    return fflush(out) == 0;
}
