"""A real Prometheus scrapes the console, and takes the rules and the dashboard of the package."""
import json
import re
import shutil
import time
import urllib.parse
import urllib.request
from pathlib import Path

import pytest

from lib.console import Console, start_sites
from lib.lab import Process, run, with_clock
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"
TOP = Path(__file__).parents[3]
RULES = TOP / "packaging/prometheus/mailquorum.rules.yml"
DASHBOARD = json.loads((TOP / "packaging/prometheus/mailquorum.dashboard.json").read_text())


class Prometheus(Process):
    def __init__(self, console):
        super().__init__(console.lab, "prometheus")
        self.port, config = self.lab.port(), self.lab.dir / "prometheus.yml"
        config.write_text(json.dumps({
            "global": {"scrape_interval": "1s"}, "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "mailquorum",
                                "static_configs": [{"targets": [f"127.0.0.1:{console.port}"]}]}]}))
        self.spawn("prometheus", f"--config.file={config}",
                   f"--storage.tsdb.path={self.lab.dir}/tsdb",
                   f"--web.listen-address=127.0.0.1:{self.port}")

    def values(self, query):
        url = f"http://127.0.0.1:{self.port}/api/v1/query?query={urllib.parse.quote(query)}"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as answer:
            return [float(row["value"][1]) for row in json.load(answer)["data"]["result"]]


@pytest.mark.root
@pytest.mark.seconds(110)
def test_prometheus_sees_what_the_clients_see(sites, beijing, shanghai, cluster, ledger, build):
    def has(query, *values):
        __tracebackhide__ = True
        eventually(lambda: prometheus.values(f"mailquorum_{query}"), equals=list(values))

    console = Console(cluster)
    start_sites(sites, ANNA, BO, build=build.release, delay_ms=0)
    prometheus = Prometheus(console.start())
    anna = ledger.client(ANNA)
    letters = anna.appends(at=beijing, count=2)
    sites.wait_until_read_back(ANNA)
    anna.deletes(letters[:1], at=beijing)
    ledger.client(BO).appends(at=shanghai)
    has("users_served", 1, 1)
    has("kept_messages_total{host='mail-shanghai'}", 1)
    has("copy_lag_messages", 0, 0)

    queries = [target["expr"] for panel in DASHBOARD["panels"] for target in panel["targets"]]
    queries += [each["expr"] for each in DASHBOARD["annotations"]["list"]]
    for query in queries:
        query = query.replace("$console", f"127.0.0.1:{console.port}")
        eventually(lambda: prometheus.values(query))
    code, text = console.get("/metrics")
    run("promtool", "check", "metrics", input=text)
    run("promtool", "check", "metrics", input=cluster.ctl("metrics").stdout)
    names = set(re.findall(r"^# TYPE (\w+)", text, re.MULTILINE))
    assert set(re.findall(r"\bmailquorum_\w+", RULES.read_text())) <= names
    documented = re.findall(r"`(\w+)`", (TOP / "docs/monitoring.md").read_text())
    assert {name.removeprefix("mailquorum_") for name in names} <= set(documented)

    print("Mail waits for its copy, and other mail waits in the queue.")
    cluster.change("config set copy.delay_max 5s", confirm="copy.delay_max")
    sites.link.cut("mail-beijing>*")
    anna.appends(at=beijing, count=3, size=10000)
    has("copy_lag_messages{store='beijing'}", 3)
    has("finding_severity{id='MAIL_ONCE'}", 2)
    assert prometheus.values("mailquorum_copy_lag_bytes{store='beijing'} > 30000")
    eventually(lambda: prometheus.values("mailquorum_usage_ratio{kind='copy_lag'} > 1"))
    eventually(lambda: prometheus.values("ALERTS{alertname='MailquorumYellow',id='MAIL_ONCE'}"))
    assert not re.search(r"anna|bo@", console.get("/metrics")[1])

    print("What a lost site holds is not known, and so has no value.")
    beijing.burn()
    anna.gets_mail(at=shanghai, count=2)
    has("queue_messages{host='mail-shanghai'}", 2)
    has("node_up{site='beijing'}", 0)
    has("queue_messages{host='mail-beijing'}")
    has("quorum_margin{shard='directory'}", 0)
    has("incident_open", 1)
    cluster.lab.burn(cluster.nodes.values())
    has("up", 0)
    has("severity")


def minutes(*parts):
    """Makes a series with four samples a minute. Each part is (minutes, from, to)."""
    return " ".join(f"{first + (last - first) * n / (4 * length):.6f}"
                    for length, first, last in parts for n in range(4 * length))


@pytest.mark.root
@pytest.mark.seconds(45)
def test_status_announces_a_disk_that_fills(cluster, build, full):
    """The clock of the only node runs faster. Its disk reaches the limit in 35 of its minutes."""
    def grows_and_is_announced():
        minute = (time.monotonic() - began) * speed / 60
        assert minute < 35
        run("fallocate", "-l", int((0.1 + 0.8 * minute / 35) * disk.total) - disk.used, file)
        assert "the disk of bj1 grows steadily" in cluster.details()
        assert 'forecast_seconds{kind="node_disk",object="bj1"}' in cluster.ctl("metrics").stdout
        return minute

    speed = 20
    cluster.create({"bj1": "beijing"}, shards="[shard mail]\npreference = beijing\n")
    node = cluster.nodes["bj1"]
    cluster.lab.mount_disk(node.dir / "data", "1500m")
    node.spawn(*with_clock(f"+0 x{speed}"), build.gcc / "bin/mailquorumd", "--config",
               node.dir / "mailquorumd.conf")
    cluster.wait_until_whole()
    file, began = node.dir / "data/big", time.monotonic()
    disk = shutil.disk_usage(file.parent)
    minute = eventually(grows_and_is_announced, seconds=35 * 60 / speed)
    print(f"It was announced in minute {minute:.0f} of 35.")
    assert not full or minute <= 35 - 15


@pytest.mark.seconds(5)
def test_a_steady_rise_is_announced_and_a_burst_is_not(lab):
    def case(kind, series, announced_at=(), silent_at=()):
        labels = f'job="mailquorum",kind="{kind}",object="beijing"'
        name = "MailquorumLagGrows" if kind == "copy_lag" else "MailquorumDiskFills"
        return {"interval": "15s",
                "input_series": [{"series": f"mailquorum_usage_ratio{{{labels}}}",
                                  "values": series}],
                "promql_expr_test": [
                    {"expr": f'count(ALERTS{{alertname="{name}",alertstate="firing"}})',
                     "eval_time": f"{int(60 * minute)}s",
                     "exp_samples": [{"labels": "{}", "value": 1}] * (minute in announced_at)}
                    for minute in (*announced_at, *silent_at)]}

    always = [n / 2 for n in range(80)]
    noisy = " ".join(f"{float(value) + lab.random.uniform(0, 0.06):.6f}"
                     for value in minutes((15, 0, 0), (30, 0, 0.97)).split())
    tests = [
        # The limit is reached in minute 45.
        case("copy_lag", minutes((15, 0, 0), (30, 0, 1)), announced_at=(30, 35, 44),
             silent_at=(15, 22)),
        case("copy_lag", noisy, announced_at=(30,), silent_at=(14,)),
        case("mail_disk", minutes((45, 0.9, 1)), announced_at=(30,), silent_at=(20,)),
        case("copy_lag", minutes((15, 0, 0), (3, 0.8, 0.8), (22, 0, 0)), silent_at=always),
        case("copy_lag", minutes((15, 0, 0), (3, 0, 0.9), (22, 0, 0)), silent_at=always),
        case("node_disk", minutes((15, 0, 0), (3, 0, 0.97), (22, 0.97, 0.97)), silent_at=always),
        case("node_disk", minutes((15, 0.5, 0.5), (25, 0.9, 0.9)), silent_at=always)]
    for series, alerts in (["1x40"], 0), (["1x8 stale", "1x40"], 0), (["1x8 stale"], 1), (
            ["1x8 0x32", "1x8 stale"], 1), ([], 1):
        tests.append({"interval": "15s", "promql_expr_test": [
            {"expr": 'count(ALERTS{alertname="MailquorumUnknown",alertstate="firing"})',
             "eval_time": "9m", "exp_samples": [{"labels": "{}", "value": 1}] * alerts}],
            "input_series": [{"series": f'mailquorum_up{{job="mailquorum",instance="{n}"}}',
                              "values": values} for n, values in enumerate(series)]})
    file = lab.dir / "tests.yml"
    file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "15s",
                                "tests": tests}))
    run("promtool", "check", "rules", RULES)
    run("promtool", "test", "rules", file)

    messages = (TOP / "docs/messages.md").read_text()
    for alert in RULES.read_text().split("- alert:")[1:]:
        message, command = re.search(r"message: (.*)\n *next: clusterctl (.*)", alert).groups()
        assert "labels.id" in message or f"### {message} " in messages
        run(lab.build / "bin/clusterctl", *command.split(), "--help")
