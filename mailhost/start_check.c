#include "mailhost/start_check.h"

#include <string.h>
#include <unistd.h>

#include "mailhost/dovecot/dovecot_settings.h"
#include "mailhost/helper/doveadm_server.h"
#include "mailhost/helper/map.h"
#include "mailhost/lmtp_firewall.h"

static void leave(struct doveadm_server *s)
{
    (void)s;
    _exit(1); /* there is no feed to wait for, so poll() itself has failed */
}

bool start_check_passes(const struct feed_config *config)
{
    static struct doveadm_server s;
    static struct dovecot_settings settings;
    s.config = config;
    s.fd = s.feed = -1;
    s.leave = leave;
    if (config->routes_n == 0 || map_mode(config) == MODE_UNKNOWN ||
        !doveadm_server_spawn(&s, WORDS("config", "-n"), STDOUT_FILENO, s.answer,
                              sizeof(s.answer))) {
        return true;
    }
    for (char *rest = s.answer, *line; (line = strsep(&rest, "\n")) != NULL;) {
        dovecot_settings_take(&settings, line);
    }
    dovecot_settings_end(&settings);
    if (settings.has_kept && config->store[0] != '\0') {
        lmtp_firewall_set(config, &settings.routing);
    }
    return settings.has_kept || map_mode(config) != MODE_MANUAL;
}
