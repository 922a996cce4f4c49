/* Fuzzes mailfeed's configuration file. An accepted file meets the conditions that the rest of the
 * feed relies on. A refusal is a sentence that names the file. "@" behind a blank stands for an
 * existing executable file, so that an input does not depend on this machine. */
#include "mailhost/base/feed_config.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/address.h"
#include "base/must.h"
#include "mailhost/base/local_address.h"

#define PROGRAM         "/bin/sh"
#define SIZE_MAX_FUZZED 65536u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_node(const char *node)
{
    char host[SETTING_ITEM_MAX], port[8];
    must(strchr(node, '@') != NULL);
    must(address_split(strchr(node, '@') + 1, host, sizeof(host), port, sizeof(port)));
}

static void check(const struct feed_config *c)
{
    must(c->nodes.n > 0 && c->nodes.n <= SETTING_LIST_MAX);
    for (unsigned i = 0; i < c->nodes.n; i++) {
        check_node(c->nodes.items[i]);
    }
    must(c->ca[0] != '\0' && c->certificate[0] != '\0' && c->key[0] != '\0');
    must(c->dovecot || c->postfix);
    must(!c->dovecot || (c->users_file[0] != '\0') != c->iterate);
    must(c->lease_ttl_ms >= 2000 && c->lease_ttl_ms <= UINT32_MAX);
    must(c->users_max >= 1 && c->imap_children_max >= 1 && c->sweep_cpu >= 1);
    must(c->cluster_id[0] == '\0' || strlen(c->cluster_id) == UUID_TEXT_SIZE - 1);
    if (c->dovecot && c->hints[0] != '\0') {
        struct error e = {0};
        struct sockaddr_storage a;
        must(local_address_parse(c->hints, &a, &e) == OK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[40];
    static struct feed_config c;
    struct error e = {0};
    if (size > SIZE_MAX_FUZZED) {
        return 0;
    }
    int fd = memfd_create("mailfeed.conf", MFD_CLOEXEC);
    FILE *out = fd >= 0 ? fdopen(fd, "w") : NULL;
    must(out != NULL);
    for (size_t i = 0; i < size; i++) {
        if (data[i] == '@' && i > 0 && data[i - 1] == ' ') {
            fputs(PROGRAM, out);
        } else {
            fputc(data[i], out);
        }
    }
    must(fflush(out) == 0);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    enum status s = feed_config_load(path, &c, &e);
    must((s == OK) == (e.text[0] == '\0'));
    if (s == OK) {
        check(&c);
    } else {
        must(strncmp(e.text, path, strlen(path)) == 0);
    }
    must(fclose(out) == 0);
    return 0;
}
