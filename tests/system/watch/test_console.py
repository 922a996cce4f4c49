"""A real browser shows each page: when all is well, in a fire, and without a quorum."""
import os
import shlex
import subprocess
import time
from pathlib import Path
from urllib.parse import quote

import pytest
from selenium.webdriver import ActionChains, Keys

from lib.cluster import THREE_NODES
from lib.console import DESK, PHONE, Browser, Console, start_sites
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"
SCRIPT = "<img src=x onerror=hacked=1>"
EVE = "<svg onload=window.hacked=1>'\"&#?%@beijing.test"
PAGES = ("overview", "users", "copies", "queues", "nodes", "incidents", "checks")
PICTURES = os.environ.get("MQ_PICTURES")


def visit_all(browser, moment, **texts):
    """The pictures are for people to look at."""
    for width, size, scheme in ("desk", DESK, "light"), ("phone", PHONE, "dark"):
        for page in PAGES:
            browser.use(size, scheme)
            browser.shows(page, *texts.get(page, ()))
            assert browser.js("document.documentElement.scrollWidth") <= size[0], page
            if PICTURES:
                browser.photograph(Path(PICTURES) / f"console-{moment}-{page}-{width}.png")
    browser.use(DESK)
    assert browser.errors() == []


def tab_to(browser, key, value):
    """Presses the tab key until the element in focus has this property."""
    eventually(lambda: ActionChains(browser.driver).send_keys(Keys.TAB).perform()
               or browser.js(f"document.activeElement.{key}"), equals=value)


def follows_status(browser, cluster, severity, words, full):
    """The page has the verdict at most 5 s after `status` has it."""
    def in_status():
        status = cluster.answer("status")
        return status["severity"] in severity and words in status["summary"]

    def in_browser():
        return (browser.text("#verdict .word").lower() in severity
                and words.lower() in browser.text("#verdict h1").lower())

    eventually(in_status)
    began = time.monotonic()
    eventually(in_browser)
    print(f"{words}: the page has it {time.monotonic() - began:.1f} s after status.")
    assert not full or time.monotonic() - began <= 5


@pytest.mark.root
@pytest.mark.seconds(150)
def test_each_page_is_true_in_each_situation(sites, beijing, shanghai, cluster, ledger, build,
                                             full):
    console = Console(cluster)
    start_sites(sites, ANNA, BO, build=build.release, delay_ms=15)
    browser = Browser(console.start())
    cluster.change("config set incident.steps_0 'Li: call the data centre; Wang: tell the users'",
                   confirm="incident.steps_0")
    cluster.change("config set incident.steps_2h 'Li: order a server'", confirm="incident.steps_2h")
    ledger.client(ANNA).appends(at=beijing)
    ledger.client(ANNA).gets_mail(at=beijing, count=2)
    ledger.client(BO).gets_mail(at=shanghai)
    beijing.dovecot.adm(f"mailbox create -u {ANNA} '{SCRIPT}'")
    cluster.ctl(f"user assign {shlex.quote(EVE)} mail-beijing")
    eventually(lambda: SCRIPT in cluster.screen(f"mailbox list {ANNA} -o wide"))
    sites.wait_until_read_back(ANNA)

    print("All is well.")
    follows_status(browser, cluster, ("ok", "blue"), "2 users are served", full)
    visit_all(browser, "well", overview=["beijing up 1 user", "witness up", "Users served 2"],
              users=[ANNA, EVE], copies=["armed"], queues=["mail-beijing"], nodes=["wit1"],
              checks=["site-loss"])
    browser.shows(f"users/{quote(EVE, safe='')}", "has no home yet")
    browser.shows("queues/mail-beijing", "The first 100 messages")

    print("The keyboard alone leads to a user.")
    browser.driver.get(browser.url)
    tab_to(browser, "hash", "#/users")
    ActionChains(browser.driver).send_keys(Keys.ENTER).perform()
    eventually(lambda: BO in browser.text())
    tab_to(browser, "id", "name")
    ActionChains(browser.driver).send_keys("a").perform()
    eventually(lambda: ANNA in browser.text() and BO not in browser.text())
    tab_to(browser, "hash", f"#/users/{quote(ANNA)}")
    ActionChains(browser.driver).send_keys(Keys.ENTER).perform()
    eventually(lambda: "has the home beijing" in browser.text() and SCRIPT in browser.text()
               or browser.text(), equals=True)
    assert browser.js("document.querySelector('#page img, #page svg') ?? window.hacked") is None

    print("Beijing burns.")
    browser.shows("overview")
    beijing.burn()
    follows_status(browser, cluster, ["orange"], "FAILED_OVER", full)
    eventually(lambda: "clusterctl failback beijing" == browser.text("#verdict code"))
    visit_all(browser, "fire", nodes=["bj1 beijing data not heard"],
              overview=["beijing not heard 0 users ? not copied", "shanghai up 2 users", "cut",
                        "All were served again", "Li call the data centre"],
              incidents=["Li order a server", "decision"])

    print("The witness is lost as well.")
    cluster.nodes["wit1"].kill()
    follows_status(browser, cluster, ["red"], "NO_QUORUM", full)
    eventually(lambda: "No quorum on this side" in browser.text("#verdict"))
    visit_all(browser, "alone", overview=["as sh1 knows it"], users=[ANNA, "as sh1 knows it"],
              incidents=["decision", "as sh1 knows it"])

    print("Without news the page turns grey.")
    console.freeze()
    eventually(lambda: browser.text("#verdict .word"), equals="UNKNOWN")
    console.thaw()
    eventually(lambda: browser.text("#verdict .word"), equals="RED")
    assert browser.js("window.hacked") is None


@pytest.mark.seconds(20, full=400)
def test_each_page_is_quick_with_many_users(cluster, full):
    def seconds(page, *texts):
        began = time.monotonic()
        browser.shows(page, *texts)
        return time.monotonic() - began

    users, files = 100000 if full else 300, cluster.dir / "operator"
    cluster.start(THREE_NODES)
    subprocess.run([cluster.lab.build / "bin/clusterctl", "--config", files / "clusterctl.conf",
                    "-q", "--timeout", "2m", "user", "assign", "-", "mail-beijing"], check=True,
                   text=True, input="".join(f"u{n}\n" for n in range(users)))
    subprocess.run([cluster.lab.build / "fill_record", f"127.0.0.1:{cluster.nodes['bj1'].port}",
                    files / "ca.crt", files / "operator.crt", files / "operator.key", str(users),
                    "1"], check=True)
    console = Console(cluster).start()
    browser = Browser(console)
    for name in "doctor", "copies":
        eventually(lambda: console.ask(name))
    times = {page: seconds(page) for page in PAGES}
    times["a user"] = seconds(f"users/u{users - 1}", "has the home beijing", "folder0")
    browser.shows("users")
    began = time.monotonic()
    browser.driver.find_element("id", "name").send_keys("u29")
    eventually(lambda: "u299 " in browser.text() or "u2901 " in browser.text())
    times["a search"] = time.monotonic() - began
    assert "u28" not in browser.text() and "u3" not in browser.text()
    print(", ".join(f"{page} {took:.2f} s" for page, took in times.items()))
    assert browser.errors() == [] and (not full or max(times.values()) <= 1)
