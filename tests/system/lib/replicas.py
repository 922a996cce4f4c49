"""For tests of the nodes alone, without mail servers: leaders, followers, and programs of load."""
from lib.wait import eventually

THREE_SITES = {"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"}  # each node keeps mail
ONE_SHARD = "[shard mail]\npreference = beijing shanghai\nshared_dict = yes\n"
DEFAULT_TIMERS = {"raft.heartbeat": "50ms", "raft.election_timeout": "500ms"}


def leader_of(cluster, shard):
    def look():
        return {each["name"]: each["leader"] for each in cluster.ask("shards")["shards"]}[shard]
    return cluster.nodes[eventually(look)]


def others(cluster, node):
    return [each for each in cluster.nodes.values() if each is not node]


def wait_until_all_follow(cluster):
    """Like wait_until_whole(), but a leader may be at any site."""
    def is_followed(shard):
        return (shard["leader"] and shard["voters_up"] == shard["voters"]
                and all(each.get("state") in (None, "ok") for each in shard["replicas"]))
    eventually(lambda: [x for x in cluster.ask("shards")["shards"] if not is_followed(x)],
               equals=[])


def assign(cluster, user, shard):
    eventually(lambda: cluster.ctl(f"user assign {user} {shard}"))


def as_operator(cluster):
    """Returns the options that give a program of tests/tools the operator's certificate."""
    keys = cluster.dir / "operator"
    return ["--ca", keys / "ca.crt", "--cert", keys / "operator.crt",
            "--key", keys / "operator.key"]


def load(cluster, program, names="bj1 bj2 sh1 sh2"):
    """Returns the start of the command line of `writer` or `ledger`, which dials these nodes."""
    addresses = ",".join(f"127.0.0.1:{cluster.nodes[name].port}" for name in names.split())
    return [cluster.lab.build / program, "--nodes", addresses, *as_operator(cluster)]


def broken_musts(cluster):
    """The lab does not see the crash of a node that the test has killed afterwards."""
    return [line for node in cluster.nodes.values() for line in node.log().splitlines()
            if "event=bug.must" in line]
