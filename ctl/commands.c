/* The table of commands, in the order in which `help all` shows them. */
#include "ctl/cli/commands.h"

#define PLANS_MAIL \
    .marks = LEADER | DANGER, .timeout_ms = 600000, .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED}
#define PLANS_LAYOUT \
    .marks = LEADER | DANGER, .timeout_ms = 30000, .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED}
#define MOVES \
    .marks = LEADER | DANGER, .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED, EXIT_DEGRADED}
#define MOVE_TEXT                                                                                \
    "The command shows its progress, and gives up after two minutes without any. The move goes " \
    "on without it."
#define LEADER  COMMAND_NEEDS_LEADER
#define DANGER  COMMAND_DANGEROUS
#define OFFLINE COMMAND_OFFLINE
#define VIEW    COMMAND_VIEW
#define HIDDEN  COMMAND_HIDDEN
#define TABLE   COMMAND_TABLE

const struct noun nouns[] = {
    {"entry", "one entry of a shard's log",
     "A shard records its changes in a log. Every replica of the shard applies the entries of this "
     "log in the same order."},
    {"member", "replace, add and remove nodes",
     "The cluster goes on meanwhile. The nodes finish a change by themselves, also after a "
     "failure."},
    {"site", "a site that is away for a time",
     "A site is a data centre. Each node and each mail host belongs to one."},
    {"shard", "add, change and remove shards, and choose their leaders",
     "A shard is a group of users whose record is kept together. One node leads it."},
    {"user", "which shard serves a user",
     "A shard is a group of users whose record is kept together. Each user belongs to one shard. "
     "It keeps the record of the user's mailboxes and dictionary entries."},
    {"mailbox", "what the cluster has recorded of a user's mailboxes",
     "Name a mailbox as its user sees it, or give its GUID (32 hex digits). The commands show what "
     "the feeds of all sites have reported. They do not ask the mail servers."},
    {"feed", "the feeds on the mail hosts",
     "A feed (mailfeed) runs beside a mail server and reports what the server holds. Every few "
     "seconds it also reports its own state. Any node can show this state, even when the feed or "
     "its site is gone."},
    {"store", "the mail stores, and what each one holds",
     "A mail store is the mail of one mail server, or of several servers of one site that share "
     "it. The commands show what the feed of the store has reported."},
    {"home", "the mail store where a user's mail is delivered and read",
     "Other stores have copies of the user's mail. The record follows the home. The first store "
     "at the user's site that reports any mail of the user becomes the home by itself."},
    {"copy", "the copying of mail between two mail stores",
     "The feeds copy the mail itself (docs/copying.md). Each store has one partner at "
     "another site, and may also copy to a third site."},
    {"held", "deleted mail that the record keeps until you have looked",
     "When a mail store loses much mail at once, this may be a changed configuration, a volume "
     "that is not mounted or a wrong script. The record then keeps what is missing."},
    {"report", "what you would lose with a site", "Reports ask every shard. They change nothing."},
    {"queue", "mail that waits in the Postfix queue of a host",
     "Feeds report the mail queues of their hosts, and what became of each message according to "
     "the log. With [postfix] shadow, the other site also has each message, and can take the queue "
     "over. Without that, you only know which messages a lost host had."},
    {"emergency", "take mail only from users and partners, for a time",
     "During an outage one site may have to carry all mail. Strangers then get a 451, and send "
     "their mail later. This needs [postfix] shadow on the mail hosts."},
    {"dict", "replicated dictionary entries",
     "An entry is shared by all users or, with --user, belongs to one. If the outcome of a write "
     "is unknown, clusterctl repeats the write until it is known. The write is carried out only "
     "once."},
    {"incident", "times when the status was orange or red",
     "The nodes open an incident when the status has been orange or red for 5 seconds. It is over "
     "when all is well again, and then a person closes it. The cluster keeps each one for 400 "
     "days."},
    {"op", "long-running operations of the nodes",
     "The nodes begin and end these operations by themselves."},
    {"config", "settings of the whole cluster",
     "All nodes use these settings. A setting of the cluster overrides what the configuration file "
     "of a node says. Names, paths, addresses and certificates belong to one node and are only in "
     "its file."},
    {"snapshot", "a file with the state of every shard",
     "A snapshot is one file with a consistent checkpoint of each shard. The log key of the "
     "cluster encrypts it, and shows any change to it. The checkpoints are not of the same moment. "
     "Each confirmed one has every write that was acknowledged before the command started."},
    {"cert", "certificates of nodes, mail hosts and operators",
     "All connections use TLS 1.3 with certificates of the cluster's own CA. A certificate has the "
     "kind, the name and the role of its owner. Only the commands about revocations ask a node."},
};
const size_t nouns_n = sizeof(nouns) / sizeof(nouns[0]);

const struct group daily[] = {
    {"look",
     {"status", "home show", "copy status", "explain", "incident show", "report lost-site",
      "doctor"}},
    {"move users", {"switchover", "failover", "failback", "pause", "resume"}},
    {"get mail back", {"held list", "undelete", "repair"}},
    {"set up", {"init", "join", "copy pair", "member replace", "config set"}},
};
const size_t daily_n = sizeof(daily) / sizeof(daily[0]);

const struct command commands[] = {
    {.words = "status",
     .summary = "whether users are served and mail is safe, and what to do",
     .text =
         "The first line says whether your users are served, and whether their mail is safe. OK "
         "means that all mail older than a minute (copy.delay_max) exists at two sites, and that "
         "the cluster is well. After a fault the next lines say which mail is at risk, what to do "
         "next, and what not to do. The table has the mail hosts of each site. USERS counts those "
         "whose home is there, and LAST REPORT says how old the counts are.\n\n"
         "This screen shows only the worst finding. With -v or -o wide you see all findings, each "
         "with its next step, and the nodes of each site. JSON always has them.\n\n"
         "A majority of the nodes confirms what you see. Without a majority the first line "
         "says NO QUORUM and the exit code is 12. You then see what one node knows, and ? "
         "stands for what it does not know now.\n\n"
         "--nagios prints one line and ends like a check of Nagios: with 0 (ok, blue), 1 "
         "(yellow, orange), 2 (red, no quorum, or no node answers) or 3 (the check itself "
         "failed: usage, configuration, certificate, version).\n\n"
         "--watch looks again each --interval and prints each look; with -o json each look is "
         "one line. --exit-when-healthy ends when the cluster has been well for a second. It and "
         "its exit code ignore the findings about mail and mail hosts. --timeout ends both. The "
         "exit code is that of the last look.",
     .flags = {"nagios", "watch", "exit-when-healthy", "interval"},
     .marks = VIEW | TABLE,
     .examples = {{"status -v", "all findings, and the nodes of each site"},
                  {"status --exit-when-healthy --timeout 10m",
                   "wait until the cluster is well again"},
                  {"status --node bj1 --local",
                   "what bj1 knows by itself; exit code 12 if it hears no majority"}},
     .run = run_status},
    {.words = "members",
     .summary = "the nodes and their state",
     .text = "Shows for each node when it was last heard, its version, which shards it leads, how "
             "much space its disk has left, how long a sync of this disk takes, and how long its "
             "certificate is still valid. A node that is not heard is DOWN. What it reported "
             "before is not shown.",
     .marks = VIEW | TABLE,
     .examples = {{"members", "all nodes"}},
     .run = run_members},
    {.words = "shards",
     .summary = "the shards, and which node and site leads each one",
     .text = "A shard is a group of users whose record is kept together. One node leads it and "
             "accepts its changes. The table shows for each shard its leader, the site of the "
             "leader (\"away\" when the shard prefers another site), its term (the number of the "
             "election), how many of its voters are up, and the sites that it prefers, the best "
             "one first.",
     .marks = VIEW | TABLE,
     .examples = {{"shards", "all shards"}},
     .run = run_shards},
    {.words = "lag",
     .summary = "how far each replica of each shard is behind",
     .text = "The table has a row for each shard and a column for each node. It says how long ago "
             "the replica had what the leader has now. A dash marks the leader, and ? stands for "
             "what is not known. --eta adds a column: which replica will be too far behind first, "
             "and when, judged by its trend. A replica that is down comes before all that are only "
             "behind. Below the table stands how much mail of each site is not copied yet.",
     .flags = {"max", "eta"},
     .marks = VIEW | TABLE,
     .examples = {{"lag", "every replica"},
                  {"lag --max 5s", "exit code 10 if a replica is further behind"},
                  {"lag --eta", "which replica will be too far behind, and when"}},
     .run = run_lag},
    {.words = "explain",
     .summary = "why users move by themselves or not, or why a node leads",
     .text = "Shows each pair of mail stores, with every condition of an automatic failover and "
             "whether it holds.\n\n"
             "With a shard it shows since when and why the shard has its leader. Then it lists "
             "every candidate, "
             "with every condition and whether it holds. If the shard prefers another site, it "
             "says why no node there leads. The cluster uses the same conditions when it moves a "
             "shard by itself.",
     .args = "[SHARD]",
     .marks = VIEW | TABLE,
     .examples = {{"explain", "would users move if a site were lost?"},
                  {"explain mail-beijing", "who leads it, why, and who else could"}},
     .run = run_explain},
    {.words = "events",
     .summary = "what happened lately on all nodes, in order of time",
     .text =
         "Each node remembers its last 1,024 events until it stops: new leaders and the "
         "reasons, nodes lost and heard again, snapshots, checkpoints, disk space, feeds, starts "
         "and stops. If several nodes saw the same event, it is shown once, as the first of "
         "them saw it. The times are those of the nodes' clocks. mailquorum-messages(7) "
         "explains the names. Without --since you see the last 24 hours.\n\n"
         "--follow goes on until you stop it. With -o json it prints one event on each line.",
     .flags = {"since", "limit", "follow"},
     .exits = {EXIT_DEGRADED},
     .examples = {{"events --since 10m", "the last ten minutes"},
                  {"events --follow -o ndjson", "for a program that watches"}},
     .run = run_events},
    {.words = "doctor",
     .summary = "check the whole set-up, and say how to correct it",
     .text = "Checks what a failover will need: the cluster, its machines, the mail hosts, whether "
             "two stores are alike, the DNS, and your habits such as backups. Each check has a "
             "value, a limit and a cure. Name groups or single checks to see only these. The "
             "groups are cluster, machines, mail, stores, dns and habits. The exit code is 10 if a "
             "check fails or cannot be made.\n\n"
             "--accept takes the present findings as meant. They no longer count, until they "
             "change. A timer runs doctor --event daily.\n\n"
             "Run doctor stores before you switch copying on. The feeds look at the settings of "
             "Dovecot after each look at all mailboxes, so a change shows some seconds later. With "
             "-o json, doctor settings lists each setting of a node that is not the default.",
     .args = "[CHECK...]",
     .flags = {"accept", "event"},
     .marks = TABLE,
     .timeout_ms = 600000,
     .exits = {EXIT_DEGRADED, EXIT_NO_QUORUM},
     .examples = {{"doctor", "all checks"},
                  {"doctor stores", "what a copy would lose"},
                  {"doctor pager --accept", "Prometheus pages us, so the nodes need not"}},
     .run = run_doctor},
    {.words = "incident list",
     .summary = "the incidents, the newest one first",
     .text = "USERS counts those who had no mail. Without --limit you see the last 50.",
     .flags = {"limit"},
     .marks = TABLE,
     .examples = {{"incident list", "what has happened"}},
     .run = run_incident_list},
    {.words = "incident show",
     .summary = "one incident: its timeline, who had no mail, what was lost",
     .text = "The timeline has the events of all nodes, the decisions of the cluster, and the "
             "commands of operators. While the incident is open you also see the steps that are "
             "due, from the settings incident.steps_0 and the following ones. Without NUMBER you "
             "see the newest incident.",
     .args = "[NUMBER]",
     .examples = {{"incident show", "the newest one"}},
     .run = run_incident_show},
    {.words = "incident close",
     .summary = "check that mail works again, sign, and write the report",
     .text = "It is refused unless the incident is over, and five checks pass. Postfix greets "
             "within 200 ms. The MX and SPF records cover each site. Each mail host takes a burst "
             "of 50 logins of its probe user. The stores are equal. And --name says who signs.\n\n"
             "The cluster keeps the report, and incident show prints it again. With --out it also "
             "goes into a file in that directory.",
     .args = "[NUMBER]",
     .flags = {"name", "out"},
     .marks = LEADER,
     .timeout_ms = 600000,
     .exits = {EXIT_PARTLY},
     .examples = {{"incident close --name Li --out reports", "the newest one"}},
     .run = run_incident_close},
    {.words = "metrics",
     .summary = "the status as metrics for Prometheus",
     .text = "Prints once what clusterctl serve has at /metrics. A value that is not known is left "
             "out.",
     .examples = {{"metrics", "each metric with its meaning"}},
     .run = run_metrics},
    {.words = "serve",
     .summary = "serve the console for browsers, and metrics for Prometheus",
     .text =
         "It polls the cluster, and answers from memory: the console at /, metrics at /metrics, "
         "and JSON below /v1/. It changes nothing, and runs only with the certificate of a "
         "viewer. It listens at 127.0.0.1:7480, and its password there is the sha256sum of its key "
         "file. The metrics need none. Any other address needs TLS, and a password or "
         "certificates for its clients: see [serve] in clusterctl.conf(5). The unit "
         "mailquorum-console runs it.",
     .examples = {{"serve --config /etc/mailquorum/console.conf", "as the unit does"}},
     .run = run_serve},
    {.words = "poll",
     .summary = "several screens of one view, again and again",
     .text = "For serve: it prints a line of JSON for each screen, once a second.",
     .marks = HIDDEN,
     .run = run_poll},
    {.words = "verify",
     .summary = "check that all replicas of each shard are equal",
     .text = "Every replica of a shard reports its digest (a check sum of its state) at the same "
             "point of the log. With --deep each replica also computes the digest anew from "
             "everything in its database, which finds damage on a disk. A replica that does not "
             "answer is shown as not verified. This does not mean that it is good.",
     .flags = {"deep"},
     .marks = LEADER | TABLE,
     .timeout_ms = 600000,
     .exits = {EXIT_DEGRADED, EXIT_CRITICAL, EXIT_NO_QUORUM},
     .examples = {{"verify", "takes a moment"}, {"verify --deep", "reads every database whole"}},
     .run = run_verify},
    {.words = "entry skip",
     .summary = "skip a log entry that no replica of the shard can apply",
     .text =
         "A shard stops before an entry that no replica can apply. You can still read everything "
         "from before the entry, but writes are refused. First look for a release that can "
         "apply the entry, because then nothing is lost.\n\n"
         "A skip loses the commands of this one entry. Their senders were told that the "
         "outcome is unknown. The plan names each command and its sender. Stop a sender that "
         "repeats its command, or the shard stops again.\n\n"
         "The skip is refused unless the leader has stopped before exactly this entry, a "
         "majority answers, and no replica that answers is past the entry.",
     .args = "SHARD INDEX",
     .marks = LEADER | DANGER,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"entry skip mail-beijing 4711 --plan",
                   "what the entry is, and what would be lost"},
                  {"entry skip mail-beijing 4711 --apply 7c1e --reason INC-12",
                   "carry out this plan"}},
     .run = run_entry_skip},
    {.words = "member add",
     .summary = "add a node",
     .text =
         "Run this where the CA is. It writes NAME.join, with the address, certificate and keys "
         "of the node. Run clusterctl join NAME.join on the new machine. The node then fetches "
         "each shard, and votes when it has caught up. A standby does not vote.",
     .args = "NAME",
     .flags = {"site", "address", "role", "ca", "out", "log-key"},
     PLANS_LAYOUT,
     .examples = {{"member add bj2 --site beijing --address bj2.example.org:7410 --ca ca --plan",
                   "what would happen"}},
     .run = run_member_add},
    {.words = "member replace",
     .summary = "replace a node that has lost its disk or its machine",
     .text = "A node that runs with an empty data directory needs nothing else. It keeps its "
             "certificate, and fetches all data again.\n\nFor a new machine give --ca. The command "
             "then revokes the old certificate and writes a file for clusterctl join. With --name "
             "the new node gets another name, and the old one works until the new one votes.",
     .args = "NODE",
     .flags = {"ca", "out", "address", "name", "log-key", "no-wait"},
     PLANS_LAYOUT,
     .examples = {{"member replace bj1 --confirm bj1 --reason disk",
                   "bj1 is back with an empty disk"},
                  {"member replace wit1 --ca ca --address w2.example.org:7410 --plan",
                   "the witness gets another machine"}},
     .run = run_member_replace},
    {.words = "member promote",
     .summary = "make a standby a data node that votes",
     .text = "The node gets its vote in each shard when it has caught up there.",
     .args = "NODE",
     .flags = {"no-wait"},
     PLANS_LAYOUT,
     .examples = {{"member promote bj3 --plan", "what would happen"}},
     .run = run_member_promote},
    {.words = "member move",
     .summary = "give a node another address",
     .text = "The node keeps its data and its certificate. Stop it, run this, and start it at the "
             "new address.",
     .args = "NODE",
     .flags = {"address", "no-wait"},
     PLANS_LAYOUT,
     .examples = {{"member move bj1 --address 10.1.0.7:7410 --plan", "what would happen"}},
     .run = run_member_move},
    {.words = "member remove",
     .summary = "remove a node",
     .text =
         "The node hands its shards over, loses its votes, and stops. The others then refuse its"
         " certificate. Its disk is not touched.",
     .args = "NODE",
     .flags = {"no-wait"},
     PLANS_LAYOUT,
     .examples = {{"member remove bj2 --plan", "what would happen"}},
     .run = run_member_remove},
    {.words = "member abort",
     .summary = "take back the change that is under way",
     .text = "A node that is being added leaves again, and a node that is leaving stays.",
     .flags = {"no-wait"},
     .marks = LEADER,
     .examples = {{"member abort", "the new machine will not come"}},
     .run = run_member_abort},
    {.words = "member watch",
     .summary = "follow the change that is under way",
     .text = "It prints each step, and ends when no node is joining or leaving. The change goes on "
             "if you end this command.",
     .marks = LEADER,
     .examples = {{"member watch --timeout 1h", "give up after an hour"}},
     .run = run_member_watch},
    {.words = "join",
     .summary = "set this machine up from its join file",
     .text =
         "FILE comes from init, member add or member replace. Run the command as root. It shows "
         "its plan, writes the files into /etc/mailquorum, and starts the node and the console. "
         "On a mail host it also runs mailfeed configure, and starts the feed and its guard. A "
         "script needs --yes for that.\n\n"
         "A configuration that exists is kept. After a failure you can repeat the command. After a "
         "success it deletes FILE. "
         "With --out it only writes the files there.",
     .args = "FILE",
     .flags = {"out", "yes"},
     .marks = OFFLINE,
     .examples = {{"join mx1.join", "on mx1, after installing the packages"}},
     .run = run_join},
    {.words = "drain",
     .summary = "let a node lead no shard for a time",
     .text = "Use it before work on the machine. The node still votes, and leads only if no other "
             "node can. This ends after 4 hours, or after --for. Status warns half an hour before.",
     .args = "NODE",
     .flags = {"for", "no-wait"},
     .marks = LEADER,
     .examples = {{"drain bj1 --for 2h", "bj1 hands its shards over"}},
     .run = run_drain},
    {.words = "undrain",
     .summary = "let a drained node lead again",
     .text = "Shards that prefer its site go back there by themselves.",
     .args = "NODE",
     .flags = {"no-wait"},
     .marks = LEADER,
     .examples = {{"undrain bj1", "the work is done"}},
     .run = run_undrain},
    {.words = "site suspend",
     .summary = "take the votes from a site for a time",
     .text =
         "Use it for a site that will be away, or is away. Of five voters three are left, so one"
         " more may fail. This ends after 3 days, or after --for. Status warns half an hour "
         "before.",
     .args = "SITE",
     .flags = {"for", "no-wait"},
     PLANS_LAYOUT,
     .examples = {{"site suspend beijing --for 60h --plan", "no power over the weekend"}},
     .run = run_site_suspend},
    {.words = "site resume",
     .summary = "give a suspended site its votes back",
     .text = "Each node votes again when it has caught up.",
     .args = "SITE",
     .flags = {"no-wait"},
     .marks = LEADER,
     .examples = {{"site resume beijing", "the power is back"}},
     .run = run_site_resume},
    {.words = "shard add",
     .summary = "add a shard",
     .text = "All nodes are its members. It gets new users by the setting users.shard, and others "
             "with user move.",
     .args = "NAME",
     .flags = {"site", "durability", "no-wait"},
     PLANS_LAYOUT,
     .examples = {{"shard add mail-2 --site beijing --plan", "what would happen"}},
     .run = run_shard_add},
    {.words = "shard set",
     .summary = "change the preferred site or the durability of a shard",
     .text =
         "With cross-site, the default, the answer to a write waits until two sites have it. If "
         "the second site is silent for 3 seconds, the shard goes on without it, and status says"
         " so.",
     .args = "SHARD",
     .flags = {"site", "durability", "no-wait"},
     PLANS_LAYOUT,
     .examples = {{"shard set mail-beijing --durability majority --plan", "what would happen"}},
     .run = run_shard_set},
    {.words = "shard lead",
     .summary = "let another node lead a shard, without losing a write",
     .text = "The plan shows the effect, how long writes wait, each condition and whether it "
             "holds, how to undo it, and a hash. --apply with this hash carries the plan out. It "
             "is refused if anything in the plan has changed since. You choose the new leader "
             "with --to. --apply without --to takes the one of the plan.",
     .args = "SHARD",
     .flags = {"to"},
     .marks = LEADER | DANGER,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED, EXIT_CRITICAL},
     .examples = {{"shard lead mail-beijing --to sh1 --plan", "what would happen"},
                  {"shard lead mail-beijing --apply 7c1e --reason CHG-88", "carry out this plan"},
                  {"shard lead mail-beijing --to sh1 --confirm mail-beijing --reason CHG-88",
                   "both in one step"}},
     .run = run_shard_lead},
    {.words = "shard remove",
     .summary = "remove a shard without users",
     .text = "Move its users away first. Mail queues get another shard by themselves.",
     .args = "SHARD",
     .flags = {"no-wait"},
     PLANS_LAYOUT,
     .examples = {{"shard remove mail-2 --plan", "what would happen"}},
     .run = run_shard_remove},
    {.words = "user list",
     .summary = "all users, and which shard serves each",
     .text = "With PATTERN only those that match it, as in a shell: * and ? stand for other "
             "characters.",
     .args = "[PATTERN]",
     .flags = {"limit"},
     .marks = TABLE,
     .examples = {{"user list '*@example.org'", "the users of one domain"}},
     .run = run_user_list},
    {.words = "user assign",
     .summary = "give a new user a shard",
     .text =
         "New users get a shard when a mail host first reports them, by the rules in the "
         "cluster's setting users.shard. This command is for users whom no rule matches. A user "
         "stays in the shard that was assigned first. If that was a mistake, remove the user, and "
         "assign the user again. With - for USER the command reads names from standard input, one "
         "on each line.",
     .args = "USER SHARD",
     .flags = {"priority"},
     .marks = LEADER,
     .examples = {{"user assign anna mail-beijing",
                   "the record of anna belongs to Beijing's shard"},
                  {"user assign - mail-beijing", "the users that standard input names"}},
     .run = run_user_assign},
    {.words = "user remove",
     .summary = "remove a user from the record",
     .text = "Use this for a mistyped name, or for an account that has ended. The mailboxes and "
             "dictionary entries of the user go out of the record; the mail itself is not touched. "
             "If a mail host still has the user or the mail, it reports the user again, as a new "
             "one. The home does not move. If it is at another site and Dovecot knows the user, "
             "clusterctl status -v asks you to confirm it.\n\n"
             "The command refuses a moved or ended account until each store has reported since. "
             "It refuses a user whose mail waits for its copy, and for 30 days the old name of a "
             "renamed account. A failover needs these names to replay the last mail.\n\n"
             "A user whose mail was deleted everywhere is removed without this command, after 30 "
             "days. USER may be a pattern, as for user list. With - the command reads names from "
             "standard input, one on each line.",
     .args = "USER",
     .flags = {"uncopied"},
     .marks = LEADER | DANGER,
     .timeout_ms = 600000,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"user remove alcie --plan", "what would go out of the record"},
                  {"user remove '*@old.example' --plan", "the same for all users of a domain"},
                  {"user remove alcie --confirm alcie --reason CHG-93", "remove the user"}},
     .run = run_user_remove},
    {.words = "user move",
     .summary = "move the record of a user to another shard",
     .text = "The mail and its home stay where they are. The old shard forgets the user, and the "
             "feeds report the mailboxes anew. Until then copying of this user pauses, and only "
             "failover --user gives the user another home.\n\n"
             "The move is refused if user remove would be, or if the account has ended. It is "
             "also refused while a store of the user has been silent for two minutes, deletions "
             "are held, or the user has dictionary entries.",
     .args = "USER SHARD",
     .marks = LEADER,
     .timeout_ms = 60000,
     .examples = {{"user move li@example.org mail-2", "the same command moves the user back"}},
     .run = run_user_move},
    {.words = "user rename",
     .summary = "give the record of a user to another name",
     .text = "The feeds follow a renamed account without this command. You need it only to keep "
             "the user's dictionary entries. Give it right before the mail servers know the new "
             "name: afterwards they report that name as a new user, and the command is refused.",
     .args = "USER NAME",
     .marks = LEADER,
     .examples = {{"user rename anna anna.li", "anna is called anna.li now"}},
     .run = run_user_rename},
    {.words = "user show",
     .summary = "which shard serves a user",
     .text = "Shows the user's shard, and whether the shard knows the user already.",
     .args = "USER",
     .examples = {{"user show anna", "the shard of anna"}},
     .run = run_user_show},
    {.words = "mailbox list",
     .summary = "the mailboxes of a user",
     .text = "Shows for each mailbox its messages, how many of them the store furthest behind "
             "lacks, the unseen ones, the size and the IMAP numbers.",
     .args = "USER",
     .flags = {"limit"},
     .marks = TABLE,
     .examples = {{"mailbox list anna", "all mailboxes of anna"}},
     .run = run_mailbox_list},
    {.words = "mailbox show",
     .summary = "one mailbox, by name or GUID",
     .text = "Shows the numbers of the mailbox, and how far each store has reported it. "
             "--messages adds the messages: UID, flags, size, and how many stores hold each one.",
     .args = "USER MAILBOX",
     .flags = {"messages", "limit"},
     .marks = TABLE,
     .examples = {{"mailbox show anna INBOX --messages --limit 20", "its first twenty messages"}},
     .run = run_mailbox_show},
    {.words = "mailbox changes",
     .summary = "what changed in a mailbox, expunged messages included",
     .text = "Shows everything after the change number given with --since, in order. Each message "
             "appears once, as it is now. The answer ends with the number to give next time. "
             "Without --since the list starts as early as the mailbox remembers. Expunged "
             "messages from before that are forgotten, and a number from before that is refused.",
     .args = "USER MAILBOX",
     .flags = {"since", "limit"},
     .marks = TABLE,
     .examples = {{"mailbox changes anna INBOX --since 4711", "what is new since then"}},
     .run = run_mailbox_changes},
    {.words = "mailbox touch",
     .summary = "ask the feeds to look at a user's mail now",
     .text = "This is a hint. It records nothing, and it may get lost. The feeds also look "
             "without it, only later.",
     .args = "USER [MAILBOX]",
     .examples = {{"mailbox touch anna", "all mailboxes of anna"}},
     .run = run_mailbox_touch},
    {.words = "feed list",
     .summary = "the feeds on the mail hosts, and what they last reported",
     .text = "A feed that has been silent for long is marked SILENT. The cluster does not know "
             "what changed on its mail host since then.",
     .marks = TABLE,
     .examples = {{"feed list", "all feeds"}},
     .run = run_feed_list},
    {.words = "feed show",
     .summary = "one feed with its problems",
     .text = "Shows each problem with its name, what it is about, since when it exists, and what "
             "to do.",
     .args = "[HOST]",
     .examples = {{"feed show mail1.beijing", "the feed of that mail host"}},
     .run = run_feed_show},
    {.words = "store list",
     .summary = "the mail stores, and how complete their record is",
     .text = "BEHIND is the time since everything in the store was reported. ONLY HERE counts "
             "messages that no other site has. MISSING counts messages that another store has in "
             "the same mailboxes, and this one has not.",
     .flags = {"all"},
     .marks = TABLE,
     .examples = {{"store list", "all stores"}},
     .run = run_store_list},
    {.words = "store forget",
     .summary = "remove a retired mail store from the record",
     .text = "Use this when you have taken a mail store out of service or renamed it. Until then "
             "its messages count as copies, and its name takes one of the slots that a shard has "
             "for stores. It is refused while the cluster still hears of the store: stop the "
             "feeds of the store, wait 10 minutes, and try again.\n\n"
             "Messages that only this store had are then recorded nowhere. So save the report "
             "first (clusterctl report lost-site). The command waits until everything is removed. "
             "The removal goes on if you end the command.",
     .args = "STORE",
     .marks = LEADER | DANGER,
     .timeout_ms = 600000,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"store forget beijing-old --plan", "what would be removed, in which shards"},
                  {"store forget beijing-old --confirm beijing-old --reason CHG-91", "remove it"}},
     .run = run_store_forget},
    {.words = "home list",
     .summary = "the home of each user",
     .text = "NEXT is the store that is about to become the home. With --store only the users "
             "whose home or next home this store is.",
     .flags = {"store"},
     .marks = TABLE,
     .timeout_ms = 600000,
     .examples = {{"home list --store beijing-store", "who is at home there"}},
     .run = run_home_list},
    {.words = "home show",
     .summary = "the home of a user, and what each store has of the user's mail",
     .text = "LACKS counts messages of the record that the store does not have, and BEHIND says "
             "since when it lacks some. DIFFER counts messages that have the number (UID) of "
             "another message in the record.",
     .args = "USER",
     .marks = TABLE,
     .examples = {{"home show anna", "where anna's mail is"}},
     .run = run_home_show},
    {.words = "switchover",
     .summary = "move users to the other site while both work, and lose nothing",
     .text = "Name a site, a mail store, or users. They go to the store that has their copy, or to "
             "the one behind --to. A few users at a time get temporary failures, until all their "
             "mail is there. That takes some seconds. Senders and mail programs try again by "
             "themselves.\n\n"
             "While failover.mode is observe, nothing keeps users out of their old home. End their "
             "logins and deliveries there first, and say how with --old-host-is-off.\n\n" MOVE_TEXT
             " With the present home behind --to, this command ends a move or a repair.",
     .args = "[SITE_OR_USER...]",
     .flags = {"to", "user", "old-host-is-off", "no-wait"},
     MOVES,
     .examples = {{"switchover beijing --plan", "all users who live there"},
                  {"switchover beijing --confirm beijing --reason CHG-7", "move them"},
                  {"switchover --user anna --to shanghai --plan", "one user"}},
     .run = run_switchover},
    {.words = "failover",
     .summary = "serve the users of a lost site from their copies",
     .text = "Name a site, a mail store, or users. They go to the store that has their copy, or to "
             "the one behind --to. Two homes must never take mail for one user at once. So first "
             "make sure that the old mail server stays off, and say how with --old-host-is-off. A "
             "site or a store is refused while its feed reports a running Dovecot.\n\n"
             "The plan says what the new home lacks, and how old this count is. These messages "
             "stay behind until the old store returns.\n\n" MOVE_TEXT,
     .args = "[SITE_OR_USER...]",
     .flags = {"to", "user", "old-host-is-off", "no-wait"},
     MOVES,
     .examples = {{"failover beijing --plan", "what its users would leave behind"},
                  {"failover beijing --old-host-is-off burnt --apply 7c1e --reason FIRE",
                   "carry out this plan"},
                  {"failover anna --to shanghai --plan", "one user"}},
     .run = run_failover},
    {.words = "failback",
     .summary = "bring the users of a site back there, and lose nothing",
     .text =
         "This is a switchover of all users who belong to this site, and live elsewhere. A user "
         "belongs to the site that the user's shard preferred when the user was new. It also "
         "ends each move away from the site that is still under way.\n\n" MOVE_TEXT,
     .args = "SITE",
     .flags = {"old-host-is-off", "no-wait"},
     MOVES,
     .examples = {{"failback beijing --plan", "who would go home"},
                  {"failback beijing --confirm beijing --reason REBUILT", "move them"}},
     .run = run_failback},
    {.words = "drill",
     .summary = "rehearse a switchover and the way back, and time them",
     .text = "Name test users, or a whole site. They move to the store that has their copy, and "
             "back. Each of them has no mail for some seconds, twice, and loses none. The report "
             "compares the time until the other site has served them with the goal of 45 "
             "minutes. clusterctl doctor reminds you after 90 days.",
     .args = "SITE_OR_USER...",
     .marks = LEADER | DANGER,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED, EXIT_DEGRADED, EXIT_PARTLY},
     .examples = {{"drill test1 test2 --confirm test1 --reason Q1", "two test users"},
                  {"drill beijing --plan", "all users of a site"}},
     .run = run_drill},
    {.words = "pause",
     .summary = "fence no host and move no user by itself, for a time of work",
     .text =
         "In the mode auto, both hosts of each pair are disarmed within seconds. Mail then goes on "
         "without any program of Mailquorum, as in the mode manual. Status is yellow until "
         "clusterctl resume.",
     .marks = LEADER,
     .examples = {{"pause --reason NETWORK", "before work on the links"}},
     .run = run_pause},
    {.words = "resume",
     .summary = "end a pause of the automatic failover",
     .text = "The hosts are armed again when both are well. clusterctl explain shows that.",
     .marks = LEADER,
     .examples = {{"resume", "the work is done"}},
     .run = run_resume},
    {.words = "copy pair",
     .summary = "let two mail stores copy their mail to each other",
     .text =
         "The plan has the findings of doctor stores, and the addresses by which the feeds reach "
         "each other. These are the names of the mail hosts. Write STORE@host:port for another "
         "address. You may leave out the stores if there is only one choice.\n\nThe command "
         "refuses stores whose mail cannot be copied safely, or whose clients would not "
         "survive a failover. The finding says how to change that.\n\nA third store, at a "
         "site for disasters, gets the mail of both. They never wait for it.",
     .args = "[STORE] [STORE] [STORE]",
     PLANS_MAIL,
     .examples = {{"copy pair --plan", "the only two mail stores"},
                  {"copy pair beijing shanghai --confirm beijing --reason SETUP", "begin to copy"},
                  {"copy pair beijing shanghai singapore --plan", "add a third site"}},
     .run = run_copy_pair},
    {.words = "copy off",
     .summary = "stop the copying between two mail stores",
     .text = "The plan says what stays where. No mail is deleted. After copy pair the feeds go on "
             "where they have stopped.",
     .args = "[STORE] [STORE]",
     PLANS_MAIL,
     .examples = {{"copy off beijing --plan", "this store and its partner"},
                  {"copy off singapore --plan", "only the store of the third site"}},
     .run = run_copy_off},
    {.words = "copy status",
     .summary = "how much mail is not copied yet, and when it will be",
     .text =
         "DONE is the part of a store's mail that another site has, too. OLDEST says how long the "
         "oldest other message has waited. AS OF is the age of the store's last complete report; "
         "? means that the record does not know. ETA follows from the bytes of the last half "
         "minute, so many small messages take longer. READ BACK is the age of the oldest check of "
         "any message. Below stand the users who are being repaired.",
     .marks = TABLE,
     .timeout_ms = 600000,
     .exits = {EXIT_DEGRADED},
     .examples = {{"copy status", "each mail store"}},
     .run = run_copy_status},
    {.words = "copy seed",
     .summary = "complete a copy that you have brought with rsync or on a disk",
     .text = "STORE has an older image of the mail of its partner. The feeds add what is new by "
             "themselves. But the image also has messages that users have deleted since. This "
             "command deletes them in STORE, and copies mailboxes again that have gaps. Nothing "
             "changes at home. Run it before copy pair.",
     .args = "STORE",
     PLANS_MAIL,
     .examples = {{"copy seed shanghai --plan", "what only the image has, and what it lacks"}},
     .run = run_copy_seed},
    {.words = "repair",
     .summary = "make home and copy equal again, and lose nothing",
     .text = "Use this when a lost site is back, after a dead disk, for damaged messages, or when "
             "somebody has changed the copy. Name users, or one store for all users who need it "
             "there. The plan says which side lacks what.\n\n"
             "The home gets lost folders back with their UIDs, and single messages with new UIDs. "
             "Mail that a user has deleted stays deleted. A mailbox of the copy that has a gap is "
             "copied again beside the old one, and replaces it when it is complete. Deliveries "
             "may go on. clusterctl copy status shows how far it is.",
     .args = "NAME...",
     .flags = {"good"},
     PLANS_MAIL,
     .examples = {{"repair beijing --plan", "what this store lacks, and what only it has"},
                  {"repair anna --confirm anna --reason DISK", "repair one user"}},
     .run = run_repair},
    {.words = "undelete",
     .summary = "bring deleted mail back",
     .text =
         "A copy keeps deleted mail for 7 days. This command brings back what users have lost "
         "since a moment, with folder, flags and date. Name users, or one store for all users "
         "whose home it is. Each message comes once, and gets a new UID. Nothing is removed.\n\n"
         "The plan also says what was added or moved since then.",
     .args = "NAME...",
     .flags = {"since", "folder", "moved"},
     PLANS_MAIL,
     .examples = {{"undelete anna --since 2h --plan", "what anna has lost in two hours"},
                  {"undelete beijing --since 2026-11-24T14:00Z --moved --confirm beijing --reason "
                   "ATTACK",
                   "all users of a store get back what they had then"}},
     .run = run_undelete},
    {.words = "held list",
     .summary = "the deletions that wait for you",
     .text = "Shows the mailboxes whose messages are missing in their mail store. The store does "
             "not count as having them, in no report.\n\n"
             "If the mail is still on the disk, repair the mail server. Its feed reports the mail "
             "again, and nothing is held any more.",
     .args = "[USER]",
     .flags = {"store"},
     .timeout_ms = 600000,
     .marks = TABLE,
     .examples = {{"held list", "all of them"}},
     .run = run_held_list},
    {.words = "held release",
     .summary = "accept deletions that are held",
     .text = "The messages go out of the record. Name a user, or with --store a mail store whose "
             "users have all lost mail on purpose. The copies then delete this mail, too, and keep "
             "it for 7 days: see clusterctl undelete.\n\n"
             "If the home has lost the INBOX of the named user, the command says that a new person "
             "has this name. The old copy then goes to the kept mail, and no undelete brings it.",
     .args = "[USER]",
     .flags = {"store"},
     .marks = LEADER | DANGER,
     .timeout_ms = 600000,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"held release alice --plan", "what would go out of the record"},
                  {"held release --store beijing-store --confirm beijing-store --reason CHG-92",
                   "accept all that this store has lost"}},
     .run = run_held_release},
    {.words = "report lost-site",
     .summary = "the mail that exists at one site only",
     .text = "Lists what you would lose if this site burned down now: users, whole mailboxes and "
             "messages that no other site has, and the mail in the queues of its hosts, with "
             "totals. The report asks the cluster and not the site, so it is the same after the "
             "site is gone.\n\n"
             "For each store it says up to when everything is reported. What arrived after that "
             "is not known here. Public and shared mailboxes, Sieve scripts, and folders that a "
             "feed leaves out are not covered.\n\n"
             "The report says \"nothing would be lost\" only when this is proved. Then every shard "
             "has answered. Within the last 10 minutes each store and queue of the site, and each "
             "store with copies, was reported completely. At least one queue of the site is "
             "followed, and no queue is without a site. Something is reported of every user. Each "
             "feed of the site has spoken and leaves nothing out. If one of these is missing, the "
             "report says \"nothing that is known\", and the lines \"not proved\" name what is "
             "missing (in JSON: `unproved`).",
     .args = "SITE [SITE]",
     .flags = {"limit"},
     .timeout_ms = 600000,
     .marks = TABLE,
     .examples = {{"report lost-site beijing", "totals and the first 200 rows"},
                  {"report lost-site beijing -o csv", "every row, for a spreadsheet"},
                  {"report lost-site beijing shanghai", "what a third site lacks"}},
     .run = run_report_lost_site},
    {.words = "queue list",
     .summary = "the mail queues, or the messages in the queue of one host",
     .text = "Without HOST it shows for each queue how many messages wait, and in which state, "
             "how many have left, how many of these have no explanation in the log, and when the "
             "queue was last listed completely. With HOST it shows the messages as Postfix lists "
             "them, with the last reply.",
     .args = "[HOST]",
     .flags = {"state", "recipient", "closed", "limit"},
     .marks = TABLE,
     .examples = {{"queue list", "all queues"},
                  {"queue list mx1 --state deferred --recipient @example.org",
                   "what waits for one domain"}},
     .run = run_queue_list},
    {.words = "queue show",
     .summary = "one queued message: recipients, replies, what became of it",
     .text = "Shows all messages with this queue ID. Postfix uses short queue IDs again.",
     .args = "HOST QUEUE-ID",
     .marks = TABLE,
     .examples = {{"queue show mx1 4jYkWb5N1Bz1Sx42", "one message"}},
     .run = run_queue_show},
    {.words = "queue assign",
     .summary = "choose the shard that records the mail queue of a host",
     .text = "The queue stays in the shard that was assigned first. Before that, the feed of the "
             "host does not report the queue.",
     .args = "HOST SHARD",
     .marks = LEADER,
     .examples = {{"queue assign mx1 mail-beijing", "the shard of its site"}},
     .run = run_queue_assign},
    {.words = "queue forget",
     .summary = "remove the mail queues of a retired host from the record",
     .text = "Use this when you have taken a host or a Postfix instance out of service or renamed "
             "it. Until then its messages count as waiting there. It is refused while the feed "
             "reports the queue: stop the feed, and wait up to a minute until its lease ends.\n\n"
             "All messages of the queue are removed, also those that have left it. If the host "
             "was lost, this is the only list of what it had. So save the report first.",
     .args = "HOST [INSTANCE]",
     .marks = LEADER | DANGER,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"queue forget mx1 --plan", "what would be removed, of all its instances"},
                  {"queue forget mx1 postfix-out --confirm mx1 --reason CHG-92", "remove one"}},
     .run = run_queue_forget},
    {.words = "queue takeover",
     .summary = "let the other site deliver the queued mail of a lost host",
     .text =
         "The partner gives its shadows to its own Postfix, important users first. It leaves out "
         "what is delivered already. Each failover of a silent host does this by itself. When the "
         "host returns, it removes these messages before its Postfix starts.\n\n"
         "A host that runs keeps its waiting mail. Then only the mail is replayed that has "
         "vanished from its queue, for example with a disk.",
     .args = "HOST",
     .marks = LEADER | DANGER,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"queue takeover mx1 --plan", "what would be replayed"}},
     .run = run_queue_takeover},
    {.words = "trace",
     .summary = "the way of one message at both sites",
     .text =
         "ID is a Message-ID or a queue ID. The steps are: accepted, shadowed at the other site, "
         "delivered, copied, and after a takeover found or replayed. The mail hosts keep them "
         "for 7 days, if they have [postfix] shadow.",
     .args = "ID",
     .marks = COMMAND_TABLE,
     .timeout_ms = 12000,
     .examples = {{"trace 20270101.4711@example.org", "by its Message-ID"}},
     .run = run_trace},
    {.words = "emergency on",
     .summary = "answer the mail of strangers with 451, for a time",
     .text = "Users who have logged in may still send, and so may the mail host itself. The file "
             "names more senders, one on each line: an IP address, a network, a domain, or a mail "
             "address. Anybody can claim a domain or a mail address, so prefer networks.\n\n"
             "The hosts follow within two seconds. Status is yellow until the time has passed.",
     .flags = {"for", "allow"},
     .marks = LEADER,
     .examples = {{"emergency on --for 2h --allow partners.txt", "it ends by itself"}},
     .run = run_emergency_on},
    {.words = "emergency off",
     .summary = "take the mail of all senders again",
     .text = "Their servers have kept it, and try again by themselves.",
     .marks = LEADER,
     .examples = {{"emergency off", "before its time has passed"}},
     .run = run_emergency_off},
    {.words = "dict get",
     .summary = "read a dictionary entry",
     .text = "Prints the value and nothing else, so that a script can use it.",
     .args = "NAMESPACE KEY",
     .flags = {"user"},
     .marks = HIDDEN,
     .examples = {{"dict get prefs greeting --user anna", "anna's entry"}},
     .run = run_dict_get},
    {.words = "dict set",
     .summary = "write a dictionary entry",
     .text = "Replaces an entry that exists. With --ttl the entry expires. If VALUE is -, the "
             "value is read from standard input, without the line end at its end. Use this for "
             "secrets, because every user of a machine can see the arguments of its commands.",
     .args = "NAMESPACE KEY VALUE",
     .flags = {"user", "ttl"},
     .marks = LEADER | HIDDEN,
     .examples = {{"dict set prefs greeting hello --user anna --ttl 1h", "for an hour"},
                  {"dict set priv token - --user anna", "a secret, from standard input"}},
     .run = run_dict_set},
    {.words = "dict unset",
     .summary = "remove a dictionary entry",
     .text = "Succeeds also when there is no such entry.",
     .args = "NAMESPACE KEY",
     .flags = {"user"},
     .marks = LEADER | HIDDEN,
     .examples = {{"dict unset prefs greeting --user anna", "remove it"}},
     .run = run_dict_unset},
    {.words = "dict inc",
     .summary = "add to a number, exactly once",
     .text = "The entry must exist and have a whole number. The new value is printed. DELTA may "
             "be negative.",
     .args = "NAMESPACE KEY DELTA",
     .flags = {"user"},
     .marks = LEADER | HIDDEN,
     .examples = {{"dict inc quota messages -3 --user anna", "three fewer"}},
     .run = run_dict_inc},
    {.words = "op list",
     .summary = "long-running operations of the nodes",
     .text = "Shows snapshots, checkpoints and verifications: how far each one is, how fast it is, "
             "how long it will still take, and what it waits for. An operation that has not moved "
             "for 30 s is marked STALLED. Operations that have ended stay in the list for a "
             "while.",
     .exits = {EXIT_DEGRADED},
     .examples = {{"op list", "all nodes"}},
     .run = run_op_list},
    {.words = "config get",
     .summary = "the cluster's settings, who changed them and why",
     .text = "Shows all settings, or one. A setting without a value is not set for the cluster: "
             "the file of each node decides.",
     .args = "[SETTING]",
     .marks = TABLE,
     .examples = {{"config get", "all settings"}, {"config get raft.preference", "one setting"}},
     .run = run_config_get},
    {.words = "config set",
     .summary = "change a setting of the cluster",
     .text = "An unknown setting, or a value out of range, is refused before any node is asked. "
             "Every node takes the new value while it runs. A node that is down takes it when it "
             "comes back. The value \"default\" removes the setting.",
     .args = "SETTING VALUE",
     .marks = LEADER | DANGER,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"config set raft.preference no --plan", "what would happen"},
                  {"config set raft.preference no --confirm raft.preference --reason CHG-90",
                   "from now on leaders stay where they are"}},
     .run = run_config_set},
    {.words = "init",
     .summary = "make the keys and the join files of a new cluster",
     .text = "At a terminal the command asks for your two mail hosts and a witness. A script names "
             "them with --host and --witness. For any other cluster, --from reads a topology "
             "file.\n\n"
             "The command makes a CA, unless --ca names one. It then writes a certificate and a "
             "configuration for each node, each mail host, the operator and the console. It starts "
             "nothing: clusterctl join installs the file NAME.join on each machine. The directory "
             "must be new or empty, and by default has the name of the cluster.",
     .flags = {"host", "spare", "witness", "name", "from", "out", "ca"},
     .marks = OFFLINE | TABLE,
     .examples = {{"init", "asks for the three machines"},
                  {"init --from topology.ini --out cluster", "everything into ./cluster"}},
     .run = run_init},
    {.words = "recover",
     .summary = "make a new cluster when the majority is lost for good",
     .text =
         "Run this as root on a data node or a standby that has survived. The plan says what is "
         "kept, what may be lost, and what must stay switched off. If the other nodes can come "
         "back soon, wait for them instead: then nothing is lost.\n\n"
         "The command saves the whole logs of all survivors, and restores them into a new "
         "cluster with this one node. The feeds of its site follow the new cluster, and the old "
         "one can no longer change their mail. At the end it prints the commands that move the "
         "users here and bring the other sites back.",
     .marks = DANGER,
     .timeout_ms = 600000,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"recover --config /etc/mailquorum/mailquorumd.conf --plan",
                   "what would be lost"}},
     .run = run_recover},
    {.words = "snapshot save",
     .summary = "save the state of every shard into a file",
     .text = "For each shard a node sends a checkpoint that has everything acknowledged before "
             "the command started. This may take until the next checkpoint (5 s). The cluster "
             "goes on serving. The file gets its name only when it is complete, checked and on "
             "the disk. No file is overwritten.\n\n"
             "A shard without a quorum comes from the node with the newest checkpoint, and is "
             "unconfirmed. With --local all shards are unconfirmed. If no node gives a shard, the "
             "file lacks it. The exit code is 10 in these cases.\n\n"
             "If FILE is a directory, the command names the file. Then it deletes all but the last "
             "3 files of this cluster there. Files with the exit code 10 are counted apart. "
             "It fails if it would leave less than 1 GB free there.\n\n"
             "You need the log key and an administrator's certificate. On a data node, the files "
             "of the node are enough: --config may name its mailquorumd.conf.",
     .args = "FILE",
     .flags = {"log-key", "ca"},
     .marks = TABLE,
     .exits = {EXIT_DEGRADED},
     .timeout_ms = 600000,
     .examples = {{"snapshot save /backup/mail.mqsnap", "all shards"}},
     .run = run_snapshot_save},
    {.words = "snapshot restore",
     .summary = "make the files of a new cluster that begins with a saved file",
     .text =
         "It works like init. The topology may have other nodes, but must have the same shards. "
         "The new cluster has another id, so no old node can join it. With --ca the certificates"
         " of the mail hosts stay valid. You need the log key of the old cluster. A shard that the "
         "file lacks begins empty.",
     .args = "FILE",
     .flags = {"from", "out", "ca", "log-key"},
     .exits = {EXIT_DEGRADED, EXIT_CRITICAL},
     .marks = OFFLINE | TABLE,
     .examples = {{"snapshot restore mail.snap --from topology.ini --out new --ca ca",
                   "then copy and start as after init"}},
     .run = run_init},
    {.words = "snapshot inspect",
     .summary = "check a snapshot file and show what it has",
     .text = "Reads the whole file and checks every part with the log key. Then it shows the "
             "cluster, and the state, epoch, index and term of each shard. It asks no node.",
     .args = "FILE",
     .flags = {"log-key", "ca"},
     .marks = OFFLINE | TABLE,
     .exits = {EXIT_DEGRADED, EXIT_CRITICAL, EXIT_VERSION},
     .examples = {{"snapshot inspect /backup/mail.mqsnap", "is it complete, and how old is it"}},
     .run = run_snapshot_inspect},
    {.words = "cert ca init",
     .summary = "make a CA",
     .text = "Makes ca.crt and ca.key. Do not keep the key on a node.",
     .flags = {"out", "name"},
     .marks = OFFLINE,
     .examples = {{"cert ca init --out ca --name mail-prod", "into ./ca"}},
     .run = run_cert_ca_init},
    {.words = "cert issue",
     .summary = "issue a certificate",
     .text = "Makes NAME.crt and NAME.key for a node (a witness needs --role witness), for an "
             "operator with a role, or for a mail host with its site and its mail store. A "
             "certificate is good only for what it names: a mail host may report its own store "
             "and its own queue, and no other.",
     .args = "node|host|operator NAME",
     .flags = {"ca", "out", "san", "role", "site", "store"},
     .marks = OFFLINE,
     .examples = {{"cert issue operator li --role operator --ca ca", "li may move leaders"},
                  {"cert issue host mx1 --site beijing --store beijing --ca ca",
                   "mx1 may report what the store beijing holds"}},
     .run = run_cert_issue},
    {.words = "cert renew",
     .summary = "replace certificates by new ones with the same names",
     .text = "PATH is a certificate, or a directory such as the one from init. Each certificate "
             "there gets a successor and a new key, in the same files. Install the new files, and "
             "run systemctl reload. When a node first sees a new certificate, it revokes the older "
             "ones with that name.",
     .args = "PATH",
     .flags = {"ca"},
     .marks = OFFLINE | TABLE,
     .examples = {{"cert renew mail-prod --ca mail-prod/ca", "all certificates of the cluster"},
                  {"cert renew mail-prod/bj1 --ca mail-prod/ca", "that of one node"}},
     .run = run_cert_renew},
    {.words = "cert revoke",
     .summary = "shut out a stolen certificate",
     .text = "Revokes each certificate that was issued with this name until now. Nodes and feeds "
             "close its connections on all ports, and nodes that join later refuse it, too. The "
             "nodes obey even while they have no quorum. To change a key without a gap, run cert "
             "renew, and install the new files. --keep spares that new certificate.",
     .args = "node|host|operator NAME",
     .flags = {"keep"},
     .marks = DANGER,
     .timeout_ms = 30000,
     .exits = {EXIT_PLAN_STALE, EXIT_NOT_CONFIRMED},
     .examples = {{"cert revoke node wit1 --confirm wit1 --reason stolen", "the witness"},
                  {"cert revoke host mx1 --keep mail-prod/mail-mx1/host.crt --plan",
                   "the old keys of a mail host"}},
     .run = run_cert_revoke},
    {.words = "cert revocations",
     .summary = "list the revoked certificates",
     .text = "Each row covers all certificates that were issued with this name before that time. "
             "clusterctl keeps the list in revoked.pb, beside the certificate of the CA. It "
             "refuses these nodes, and gives the list to snapshot restore and to recover.",
     .marks = TABLE,
     .examples = {{"cert revocations", "who is shut out"}},
     .run = run_cert_revocations},
    {.words = "cert log-key",
     .summary = "make a key that encrypts the log of mail shards",
     .text = "Makes log.key. Data and standby nodes name it in [raft] log_key. A witness has no "
             "key, so it cannot read what it keeps. clusterctl init makes the first key.\n\n"
             "To change the key, add the new line at the end of log.key on every data and standby "
             "node, and restart the nodes one by one. Then make it the first line, and restart "
             "them again. Keep the old line, because it opens what was encrypted before. "
             "Also put the new file in place of each log.key in the directory of init, because "
             "member add and member replace take it from there.",
     .flags = {"out"},
     .marks = OFFLINE,
     .examples = {{"cert log-key --out new", "into ./new"}},
     .run = run_cert_log_key},
    {.words = "completion",
     .summary = "print the script that completes clusterctl's words in a shell",
     .text = "The packages install this script. To do it by hand for bash, put \"source "
             "<(clusterctl completion bash)\" into ~/.bashrc. For zsh, put \"source <(clusterctl "
             "completion zsh)\" into ~/.zshrc, after compinit. The script asks the cluster for the "
             "names of nodes, shards and sites, and waits 300 ms at most.",
     .args = "bash|zsh",
     .marks = OFFLINE,
     .examples = {{"completion bash", "for bash"}},
     .run = run_completion},
    {.words = "complete",
     .summary = "what may come next on a line, for the shells",
     .text = "Its arguments are the words of a line. The last one is unfinished. It prints one "
             "candidate on each line: the word, a tab and an explanation. It prints \":files\" or "
             "\":directories\" where the shell knows better.",
     .args = "[WORD]...",
     .marks = OFFLINE | HIDDEN,
     .run = run_complete},
    {.words = "man",
     .summary = "write the manual pages into a directory",
     .text = "For the build: clusterctl.1, one page for each noun, and clusterctl.conf.5.",
     .args = "DIR",
     .marks = OFFLINE | HIDDEN,
     .run = run_man},
};
const size_t commands_n = sizeof(commands) / sizeof(commands[0]);
