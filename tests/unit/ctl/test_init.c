/* Tests clusterctl as a whole where it needs no node: init, cert, usage and configuration. Also
 * tests its answers when no node is reachable. */
#include <sys/stat.h>
#include <unistd.h>

#include "ctl/client/ctl.h"
#include "ctl/program.h"
#include "proto/tls.h"
#include "tests/lib/check.h"
#include "tests/lib/remove_tree.h"

static char dir[] = "/tmp/mq-test-init-XXXXXX";
static char *said;

/* Words parted by blanks; % stands for the directory. */
static int run(const char *line)
{
    char words[40][256];
    char *argv[40];
    int argc = 0;
    size_t size = 0;
    for (const char *at = line; argc < 39;) {
        size_t n = strcspn(at, " ");
        snprintf(words[argc], sizeof(words[0]), "%s%.*s", at[0] == '%' ? dir : "",
                 (int)(n - (at[0] == '%')), at + (at[0] == '%'));
        argv[argc] = words[argc];
        argc++;
        if (at[n] == '\0') {
            break;
        }
        at += n + 1;
    }
    free(said);
    said = NULL;
    FILE *f = open_memstream(&said, &size);
    CHECK(f != NULL);
    int code = ctl_main(argc, argv, f, f);
    fclose(f);
    return code;
}

static void file_put(const char *name, const char *text)
{
    char path[300];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *f = fopen(path, "w");
    CHECK(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0);
}

static bool file_has(const char *name, const char *text)
{
    char path[300], data[8192];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *f = fopen(path, "r");
    CHECK(f != NULL);
    size_t n = fread(data, 1, sizeof(data) - 1, f);
    fclose(f);
    data[n] = '\0';
    return strstr(data, text) != NULL;
}

static void init_makes_what_each_node_needs_and_no_more(void)
{
    static const char *const nodes[] = {"bj1", "sh1", "wit1"};
    char ca[300], certificate[300], key[300];
    struct stat st;
    CHECK_EQ(run("clusterctl init --from %/t.ini --out %/c"), EXIT_HEALTHY);
    CHECK(strstr(said, "made the files of demo (") != NULL);
    for (size_t i = 0; i < 3; i++) {
        struct tls_context *c;
        struct error e = {0};
        snprintf(ca, sizeof(ca), "%s/c/%s/ca.crt", dir, nodes[i]);
        snprintf(certificate, sizeof(certificate), "%s/c/%s/node.crt", dir, nodes[i]);
        snprintf(key, sizeof(key), "%s/c/%s/node.key", dir, nodes[i]);
        CHECK_OK(tls_context_new(ca, certificate, key, &c, &e));
        CHECK_EQ(tls_context_identity(c)->kind, TLS_NODE);
        CHECK_STR_EQ(tls_context_identity(c)->name, nodes[i]);
        tls_context_free(c);
        CHECK(stat(key, &st) == 0);
        CHECK_EQ(st.st_mode & 0777, 0600);
    }
    CHECK(file_has("c/bj1/mailquorumd.conf", "name = bj1\n"));
    CHECK(file_has("c/bj1/mailquorumd.conf", "listen = 127.0.0.1:11\n"));
    CHECK(file_has("c/bj1/mailquorumd.conf", "/c/bj1/bootstrap.pb\n"));
    CHECK(file_has("c/operator/clusterctl.conf", "node = wit1@127.0.0.1:13\n"));
    CHECK(file_has("c/mail-beijing/mailfeed.conf",
                   "[feed]\nnodes = bj1@127.0.0.1:11\nnodes = sh1@127.0.0.1:12\ncluster_id = "));
    CHECK(file_has("c/mail-shanghai/mailfeed.conf", "/c/mail-shanghai/host.key\n"));
    CHECK(file_has("c/bj1/mailquorumd.conf", "log_key = ") && file_has("c/bj1/log.key", "key-1 "));
    CHECK(!file_has("c/wit1/mailquorumd.conf", "log_key"));
    snprintf(key, sizeof(key), "%s/c/bj1/log.key", dir);
    CHECK(stat(key, &st) == 0);
    CHECK_EQ(st.st_mode & 0777, 0600);
    snprintf(key, sizeof(key), "%s/c/wit1/log.key", dir);
    CHECK(stat(key, &st) != 0); /* it keeps the log of mail shards, and must not read it */
    snprintf(key, sizeof(key), "%s/c/bj1/ca.key", dir);
    CHECK(stat(key, &st) != 0); /* the CA's key is on no node */
    snprintf(key, sizeof(key), "%s/c/mail-witness", dir);
    CHECK(stat(key, &st) != 0); /* no mail where there is a witness only */
}

static void init_never_writes_over_anything(void)
{
    CHECK_EQ(run("clusterctl init --from %/t.ini --out %/c"), EXIT_REFUSED);
    CHECK(strstr(said, "is not empty") != NULL);
    CHECK_EQ(run("clusterctl init --from %/t.ini --out %/c2 --ca %/c/ca"), EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl init --from %/nothing.ini --out %/c3"), EXIT_CONFIG);
    CHECK_EQ(run("clusterctl init --out %/c3"), EXIT_USAGE);
    file_put("two.ini",
             "[cluster]\nname = x\n[node a]\nsite = s\naddress = h:1\n[node b]\nsite = s\naddress "
             "= h:2\n[shard m]\nshared_dict = yes\n");
    CHECK_EQ(run("clusterctl init --from %/two.ini --out %/c3"), EXIT_CONFIG);
    CHECK(strstr(said, "two voters") != NULL);
    char path[300];
    struct stat st;
    snprintf(path, sizeof(path), "%s/c3", dir);
    CHECK(stat(path, &st) != 0); /* refused before the first file */
}

/* Its owner could exchange the CA before its certificate is given to the nodes. */
static void no_ca_is_made_where_another_user_may_write(void)
{
    char path[300];
    snprintf(path, sizeof(path), "%s/shared", dir);
    CHECK_EQ(mkdir(path, 0700), 0);
    CHECK_EQ(chmod(path, 01777), 0);
    CHECK(run("clusterctl cert ca init --out %/shared") != 0);
    CHECK(strstr(said, "other users may write") != NULL);
    CHECK(run("clusterctl init --from %/t.ini --out %/shared") != 0);
    CHECK_EQ(chmod(path, 0755), 0);
    if (geteuid() == 0) {
        CHECK_EQ(chown(path, 65534, 65534), 0);
        CHECK(run("clusterctl cert ca init --out %/shared") != 0);
        CHECK_EQ(chown(path, 0, 0), 0);
    }
    CHECK_EQ(run("clusterctl cert ca init --out %/shared"), 0);
}

static void certificates_are_issued_for_whom_they_say(void)
{
    CHECK_EQ(run("clusterctl cert ca init --out %/ca --name test"), EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl cert ca init --out %/ca"), EXIT_REFUSED);
    CHECK_EQ(run("clusterctl cert issue operator wang --role operator --ca %/ca --out %/certs"),
             EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl cert issue node sh9 --ca %/ca --out %/certs --san sh9.example.org "
                 "--san 192.0.2.9"),
             EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl cert issue node sh9 --ca %/ca --out %/certs"), EXIT_REFUSED);
    CHECK_EQ(run("clusterctl cert issue robot x --ca %/ca --out %/certs"), EXIT_USAGE);
    CHECK_EQ(run("clusterctl cert issue operator x --role god --ca %/ca --out %/certs"),
             EXIT_USAGE);
    CHECK_EQ(run("clusterctl cert issue host x --ca %/ca --out %/certs"), EXIT_USAGE);
    CHECK(strstr(said, "needs --site SITE and --store STORE") != NULL);
    CHECK_EQ(run("clusterctl cert issue host x --site a --store b --ca %/ca --out %/certs"),
             EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl cert issue host x --role admin --ca %/ca --out %/certs"), EXIT_USAGE);
    CHECK_EQ(run("clusterctl cert issue node Sh9 --ca %/ca --out %/certs"), EXIT_REFUSED);
    CHECK_EQ(run("clusterctl cert issue node x --ca %/none --out %/certs"), EXIT_REFUSED);
    CHECK_EQ(run("clusterctl cert log-key --out %/certs"), EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl cert log-key --out %/certs"), EXIT_REFUSED);
}

static void usage_and_configuration_have_their_exit_codes(void)
{
    CHECK_EQ(run("clusterctl statsu"), EXIT_USAGE);
    CHECK_EQ(run("clusterctl --help"), EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl --version"), EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl status --config %/none.conf"), EXIT_CONFIG);
    file_put("bad.conf", "[cluster]\nnodes = a@b:1\n");
    CHECK_EQ(run("clusterctl status --config %/bad.conf"), EXIT_CONFIG);
    CHECK(strstr(said, "bad.conf:2: unknown key \"nodes\" in [cluster], did you mean \"node\"?") !=
          NULL);
}

static void nobody_there_is_said_as_text_and_as_json(void)
{
    CHECK_EQ(run("clusterctl status --config %/c/operator/clusterctl.conf --timeout 2s"),
             EXIT_UNREACHABLE);
    CHECK(strstr(said, "none of 3 nodes answers") != NULL);
    CHECK_EQ(run("clusterctl -o json status --config %/c/operator/clusterctl.conf --timeout 2s"),
             EXIT_UNREACHABLE);
    json_t *j = json_loads(said, 0, NULL);
    CHECK(j != NULL);
    CHECK_STR_EQ(json_string_value(json_object_get(j, "kind")), "error");
    json_t *message = json_array_get(json_object_get(j, "messages"), 0);
    CHECK_STR_EQ(json_string_value(json_object_get(message, "id")), "UNREACHABLE");
    json_decref(j);
    CHECK_EQ(run("clusterctl dict get a b --config %/c/operator/clusterctl.conf --timeout 1s"),
             EXIT_UNREACHABLE);
    CHECK_EQ(run("clusterctl status --node unix:/nonexistent/socket --timeout 1s"),
             EXIT_UNREACHABLE);
}

#define MACHINES "clusterctl init --host bj=mx1.test@10.0.0.1 --host sh=mx2.test@10.0.0.2"

static bool exists(const char *name)
{
    char path[300];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

static void each_of_three_machines_gets_its_own_keys_and_no_others(void)
{
    CHECK_EQ(run(MACHINES " --witness wit1.test --spare --out %/m"), EXIT_HEALTHY);
    CHECK(file_has("m/topology.ini", "address = wit1.test:7410\n"));
    CHECK_EQ(run("clusterctl join %/m/mx2.join --out %/mx2"), EXIT_HEALTHY);
    CHECK(strstr(said, "This host is a spare") != NULL);
    CHECK(file_has("mx2/mailfeed.conf", "hosts = sh=mx2.test@10.0.0.2\nhosts = bj=mx1.test@10"));
    CHECK(exists("mx2/log.key") && exists("mx2/host.key") && exists("mx2/console.key"));
    CHECK(!exists("mx2/operator.key") && !exists("mx2/ca.key"));
    CHECK_EQ(run("clusterctl join %/m/wit1.join --out %/wit1"), EXIT_HEALTHY);
    CHECK(exists("wit1/node.key"));
    CHECK(!exists("wit1/log.key") && !exists("wit1/host.key") && !exists("wit1/console.key"));
}

static void a_join_keeps_a_log_key_that_was_rotated(void)
{
    char path[300];
    CHECK_EQ(run("clusterctl join %/m/mx1.join --out %/rotated"), EXIT_HEALTHY);
    snprintf(path, sizeof(path), "%s/rotated/log.key", dir);
    FILE *key = fopen(path, "a");
    CHECK(key != NULL && fputs("key-2 is newer\n", key) >= 0 && fclose(key) == 0);
    snprintf(path, sizeof(path), "%s/rotated/node.key", dir);
    CHECK_EQ(unlink(path), 0); /* so it is no repeat */
    CHECK_EQ(run("clusterctl join %/m/mx1.join --out %/rotated"), EXIT_HEALTHY);
    CHECK(file_has("rotated/log.key", "key-2"));
}

static void a_join_can_be_repeated_but_not_with_another_file(void)
{
    char path[300];
    snprintf(path, sizeof(path), "%s/mx2/data", dir);
    CHECK_EQ(mkdir(path, 0700), 0);
    file_put("mx2/data/identity", "x");
    file_put("mx2/mailfeed.conf", "; edited\n");
    file_put("mx2/log.key", "key-2 is newer\n");
    CHECK_EQ(run("clusterctl join %/m/mx2.join --out %/mx2"), EXIT_HEALTHY);
    CHECK(file_has("mx2/mailfeed.conf", "; edited\n") && file_has("mx2/log.key", "key-2"));
    CHECK_EQ(run("clusterctl join %/m/mx1.join --out %/mx2"), EXIT_REFUSED);
    CHECK(strstr(said, "has other keys") != NULL);
    snprintf(path, sizeof(path), "%s/wit1/node.key", dir);
    CHECK_EQ(unlink(path), 0);
    CHECK_EQ(run("clusterctl join %/m/mx1.join --out %/wit1"), EXIT_REFUSED);
    CHECK(strstr(said, "is the node wit1") != NULL);
    snprintf(path, sizeof(path), "[node]\ndata_directory = %s/mx2/data\n", dir);
    file_put("wit1/mailquorumd.conf", path);
    CHECK_EQ(run("clusterctl join %/m/wit1.join --out %/wit1"), EXIT_REFUSED);
    CHECK(strstr(said, "has the data of a node") != NULL);
    CHECK_EQ(run(MACHINES " --witness wit1.test --out %/other"), EXIT_HEALTHY);
    CHECK_EQ(run("clusterctl join %/other/wit1.join --out %/wit1"), EXIT_REFUSED);
    CHECK(strstr(said, "has other keys") != NULL);
    CHECK(run("clusterctl join %/m/bootstrap.pb --out %/wit1") != EXIT_HEALTHY);
}

static void wrong_machines_are_refused_before_the_first_file(void)
{
    CHECK_EQ(run(MACHINES " --out %/no"), EXIT_USAGE);
    CHECK_EQ(run(MACHINES " --witness 10.0.0.2 --out %/no"), EXIT_USAGE);
    CHECK_EQ(run(MACHINES " --witness w\n[node --out %/no"), EXIT_USAGE);
    CHECK_EQ(run("clusterctl init --host localhost --host b@10.0.0.2 --witness w --out %/no"),
             EXIT_USAGE); /* no other machine could dial its address */
    CHECK_EQ(run("clusterctl init --host s=a@10.0.0.1 --host s=b@10.0.0.2 --witness w --out %/no"),
             EXIT_USAGE);
    CHECK(!exists("no"));
}

static void hosts_with_one_certificate_name_get_two_names(void)
{
    CHECK_EQ(
        run("clusterctl init --host mail.test@10.0.0.1 --host mail.test@10.0.0.2 --witness ::3 "
            "--out %/same"),
        EXIT_HEALTHY);
    CHECK(exists("same/mx1.join") && exists("same/mx2.join") && exists("same/witness.join"));
}

CHECK_MAIN
{
    CHECK(mkdtemp(dir) != NULL);
    unsetenv("MAILQUORUM_CONFIG");
    file_put("t.ini",
             "[cluster]\nname = demo\n"
             "[node bj1]\nsite = beijing\naddress = 127.0.0.1:11\n"
             "[node sh1]\nsite = shanghai\naddress = 127.0.0.1:12\n"
             "[node wit1]\nsite = witness\nrole = witness\naddress = 127.0.0.1:13\n"
             "[shard mail-1]\npreference = beijing shanghai\n");
    RUN(init_makes_what_each_node_needs_and_no_more);
    RUN(init_never_writes_over_anything);
    RUN(each_of_three_machines_gets_its_own_keys_and_no_others);
    RUN(a_join_keeps_a_log_key_that_was_rotated);
    RUN(a_join_can_be_repeated_but_not_with_another_file);
    RUN(wrong_machines_are_refused_before_the_first_file);
    RUN(hosts_with_one_certificate_name_get_two_names);
    RUN(no_ca_is_made_where_another_user_may_write);
    RUN(certificates_are_issued_for_whom_they_say);
    RUN(usage_and_configuration_have_their_exit_codes);
    RUN(nobody_there_is_said_as_text_and_as_json);
    free(said);
    remove_tree(dir);
}
